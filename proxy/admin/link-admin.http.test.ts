import { afterAll, beforeAll, expect, test } from 'vitest';
import { defaultsOf, seededRandom, systemClock } from '#common';
import { withCode } from '#common/testing/failures';
import { memberOf } from '../authenticator.ts';
import {
  type S3TestServer,
  startS3TestServer,
  testAuthenticator,
} from '../s3/testing/s3-test-server.ts';
import { send } from '../s3/testing/signed-client.ts';
import { swiftSettings } from '../swift/settings.ts';
import { bucketAdmin } from './bucket-admin.ts';
import { linkAdmin } from './link-admin.ts';

let world: S3TestServer;
beforeAll(async () => {
  world = await startS3TestServer();
});
afterAll(() => world.close());

test('links that have ended do not count against the limit', async () => {
  const account = 'AUTH_blue';
  const parts = {
    objects: world.objects,
    authenticator: { ...testAuthenticator, findUser: async () => memberOf('blue') },
    settings: defaultsOf(swiftSettings),
    secret: Buffer.alloc(32),
    clock: systemClock,
    random: seededRandom(1),
  };
  const links = linkAdmin(parts, 3);
  const share = (container: string) =>
    links.create({ account, container, object: 'a', expiresAtMs: 4e12, token: 'token-blue' });
  for (const bucket of ['kept', 'ended', 'deleted']) {
    await send(world, { method: 'PUT', path: `/${bucket}` });
    await share(bucket);
  }
  await expect(share('kept')).rejects.toThrow(withCode('too-many-links'));
  await bucketAdmin(world.objects, parts).endLinks({ account, container: 'ended' });
  await send(world, { method: 'DELETE', path: '/deleted' });
  await share('ended');
  await share('kept');
  await expect(share('kept')).rejects.toThrow(withCode('too-many-links'));
  expect((await links.list(account)).map(({ bucket }) => bucket)).toEqual([
    'ended',
    'kept',
    'kept',
  ]);
});
