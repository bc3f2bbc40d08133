/** A name in a container ACL means the same to S3 and to Swift. */
import { expect, onTestFinished, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { memberOf } from '../authenticator.ts';
import { blueKey, startS3TestServer } from '../s3/testing/s3-test-server.ts';
import { send } from '../s3/testing/signed-client.ts';

const owner = 'a'.repeat(32);
const ann = { ...memberOf('p'), userName: 'ann', projectName: 'shop', domainId: 'default' };
const withoutNames = { namesInAcls: false, projectsInAcls: false };
const withPrefix = { resellerPrefixes: 'AUTH KEY' };

async function start(domainId: string, swift: object) {
  const world = await startS3TestServer({
    swift,
    authenticator: {
      validateToken: async (token) => (token === 'ann' ? ann : memberOf(owner)),
      s3Secret: () => ({ identity: ann, secret: blueKey.secret }),
      findOwner: async ({ id }) => ({ id, displayName: id, domainId }),
      isProjectOpen: async () => true,
    },
  });
  onTestFinished(() => world.close());
  const bySwift = async (method: string, path: string, token: string, more = {}) => {
    const headers = { 'x-auth-token': token, ...more };
    return (await fetch(`${world.swift}/${path}`, { method, headers })).status;
  };
  const byS3 = async (method: string, path: string, headers = {}) =>
    (await send(world, { method, path, headers })).status;
  return { bySwift, byS3 };
}

test.each([
  { where: 'the default domain', domainId: 'default', swift: {}, byName: 200 },
  { where: 'another domain', domainId: 'abroad', swift: {}, byName: 403 },
  { where: 'a cloud without names', domainId: 'default', swift: withoutNames, byName: 403 },
  { where: 'a second account', domainId: 'default', swift: withPrefix, byName: 200 },
  { where: 'a second account abroad', domainId: 'abroad', swift: withPrefix, byName: 403 },
])('a name gives $byName in $where', async ({ domainId, swift, byName }) => {
  const { bySwift, byS3 } = await start(domainId, swift);
  const account = `${'resellerPrefixes' in swift ? 'KEY' : 'AUTH'}_${owner}`;
  await bySwift('PUT', `${account}/shared`, 'owner');
  await bySwift('PUT', `${account}/shared/o`, 'owner');
  await bySwift('PUT', 'AUTH_p/own', 'ann');
  const link = { 'x-symlink-target': 'shared/o', 'x-symlink-target-account': account };
  await bySwift('PUT', 'AUTH_p/own/link', 'ann', link);
  for (const entry of ['p:*', 'shop:ann', '*:ann', 'shop']) {
    const acls = { 'x-container-read': entry, 'x-container-write': entry };
    await bySwift('POST', `${account}/shared`, 'owner', acls);
    const statuses = [
      await bySwift('HEAD', `${account}/shared/o`, 'ann'),
      await byS3('GET', '/shared/o'),
      await byS3('PUT', '/shared/new'),
      await byS3('GET', '/own/link'),
      await byS3('PUT', '/own/copy', { 'x-amz-copy-source': 'shared/o' }),
    ];
    expect(statuses, entry).toEqual(statuses.map(() => (entry === 'p:*' ? 200 : byName)));
  }
});

test.each([
  { entry: 'shop', projectsInAcls: true, status: 201 },
  { entry: 'shop', projectsInAcls: false, status: 403 },
  { entry: 'shop:ann', projectsInAcls: false, status: 201 },
])('$entry in an account ACL gives $status', async ({ entry, projectsInAcls, status }) => {
  const { bySwift } = await start('default', { projectsInAcls });
  const acl = { 'x-account-access-control': JSON.stringify({ admin: [entry] }) };
  await bySwift('POST', `AUTH_${owner}`, 'owner', acl);
  expect(await bySwift('PUT', `AUTH_${owner}/new`, 'ann')).toBe(status);
});
