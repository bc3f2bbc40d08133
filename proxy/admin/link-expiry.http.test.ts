/** A share link, and what its bucket's label says, while a clock passes its expiry. */
import { expect, onTestFinished, test } from 'vitest';
import { type Clock, defaultsOf, seededRandom, systemClock } from '#common';
import { fetch } from '#common/testing/http';
import { memberOf } from '../authenticator.ts';
import { startS3TestServer, testAuthenticator } from '../s3/testing/s3-test-server.ts';
import { send } from '../s3/testing/signed-client.ts';
import { swiftSettings } from '../swift/settings.ts';
import { bucketAdmin } from './bucket-admin.ts';
import { linkAdmin } from './link-admin.ts';

test('a share link works until it expires, and its bucket is then private again', async () => {
  let nowUs = systemClock.nowUs();
  const clock: Clock = { ...systemClock, nowUs: () => nowUs };
  const authenticator = { ...testAuthenticator, findUser: async () => memberOf('blue') };
  const world = await startS3TestServer({ clock, authenticator });
  onTestFinished(() => world.close());
  const path = { account: 'AUTH_blue', container: 'shared' };
  await send(world, { method: 'PUT', path: '/shared' });
  await send(world, { method: 'PUT', path: '/shared/a' });
  const parts = {
    objects: world.objects,
    authenticator,
    settings: defaultsOf(swiftSettings),
    secret: Buffer.alloc(32),
    clock,
    random: seededRandom(1),
  };
  const link = { ...path, object: 'a', expiresAtMs: nowUs / 1000 + 3_600_000, token: 'token-blue' };
  const { query } = await linkAdmin(parts, 3).create(link);
  const after = async (seconds: number) => {
    nowUs += seconds * 1e6;
    const { status } = await fetch(`${world.swift}/AUTH_blue/shared/a?${query}`);
    return [status, (await bucketAdmin(world.objects, parts).showPublic(path)).level];
  };
  expect(await after(3_598)).toEqual([200, 'links']);
  expect(await after(4)).toEqual([401, 'off']);
});
