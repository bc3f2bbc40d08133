/** A name in a container ACL means the same to S3 and to Swift. */
import { expect, onTestFinished, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { memberOf } from '../authenticator.ts';
import { blueKey, startS3TestServer } from '../s3/testing/s3-test-server.ts';
import { send } from '../s3/testing/signed-client.ts';

const owner = 'a'.repeat(32);
const ann = { ...memberOf('p'), userName: 'ann', projectName: 'shop', domainId: 'default' };
const withoutNames = { namesInAcls: false, projectsInAcls: false };

test.each([
  { where: 'the default domain', domainId: 'default', swift: {}, byName: 200 },
  { where: 'another domain', domainId: 'abroad', swift: {}, byName: 403 },
  { where: 'a deleted project', domainId: undefined, swift: {}, byName: 403 },
  { where: 'a cloud without names', domainId: 'default', swift: withoutNames, byName: 403 },
])('a name gives $byName in $where', async ({ domainId, swift, byName }) => {
  const world = await startS3TestServer({
    swift,
    authenticator: {
      validateToken: async (token) => (token === 'ann' ? ann : memberOf(owner)),
      s3Secret: () => ({ identity: ann, secret: blueKey.secret }),
      findOwner: async ({ id }) => (domainId ? { id, displayName: id, domainId } : undefined),
    },
  });
  onTestFinished(() => world.close());
  const bySwift = async (method: string, path: string, token: string, more = {}) => {
    const headers = { 'x-auth-token': token, ...more };
    return (await fetch(`${world.swift}/AUTH_${path}`, { method, headers })).status;
  };
  const byS3 = async (method: string, path: string, headers = {}) =>
    (await send(world, { method, path, headers })).status;
  await bySwift('PUT', `${owner}/shared`, 'owner');
  await bySwift('PUT', `${owner}/shared/o`, 'owner');
  await bySwift('PUT', 'p/own', 'ann');
  const link = { 'x-symlink-target': 'shared/o', 'x-symlink-target-account': `AUTH_${owner}` };
  await bySwift('PUT', 'p/own/link', 'ann', link);
  for (const entry of ['p:*', 'shop:ann', '*:ann', 'shop']) {
    const acls = { 'x-container-read': entry, 'x-container-write': entry };
    await bySwift('POST', `${owner}/shared`, 'owner', acls);
    const statuses = [
      await bySwift('HEAD', `${owner}/shared/o`, 'ann'),
      await byS3('GET', '/shared/o'),
      await byS3('PUT', '/shared/new'),
      await byS3('GET', '/own/link'),
      await byS3('PUT', '/own/copy', { 'x-amz-copy-source': 'shared/o' }),
    ];
    expect(statuses, entry).toEqual(statuses.map(() => (entry === 'p:*' ? 200 : byName)));
  }
});
