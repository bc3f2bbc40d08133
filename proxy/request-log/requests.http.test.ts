/** What the request log says of real S3 and Swift requests. */
import { createHash, createHmac } from 'node:crypto';
import * as http from 'node:http';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { silentLogger, systemClock } from '#common';
import { withCode } from '#common/testing/failures';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { askIam, createIamUser, signerOf } from '../s3/testing/iam-client.ts';
import {
  blueKey,
  type S3TestServer,
  startS3TestServer,
  testAuthenticator,
} from '../s3/testing/s3-test-server.ts';
import { type Call, send, signCall } from '../s3/testing/signed-client.ts';
import { memoryRequestLog } from '../testing/request-log.ts';
import { addressMatcher } from './addresses.ts';
import { ratesOf } from './rates.ts';

const { recorder, find, log } = memoryRequestLog();
const token = { 'x-auth-token': 'token-blue' };
let world: S3TestServer;

beforeAll(async () => {
  const validateToken = async (given: string) => {
    const identity = await testAuthenticator.validateToken(given.replace('-of-key', ''));
    const accessKeyHash = createHash('sha256').update('TOKENKEY').digest('hex');
    return identity && given.endsWith('-of-key') ? { ...identity, accessKeyHash } : identity;
  };
  world = await startS3TestServer({ requests: recorder, authenticator: { validateToken } });
  await send(world, { method: 'PUT', path: '/papers' });
  await send(world, { method: 'PUT', path: '/papers/a', body: 'text' });
});
afterAll(() => Promise.all([world.close(), log.close()]));

const recordOf = (id: unknown) =>
  until(async () => (await find({ id: String(id) }))[0] ?? expect.unreachable());
const byS3 = async (call: Call) => recordOf((await send(world, call)).headers['x-amz-request-id']);

async function bySwift(path: string, init: Parameters<typeof fetch>[1] = { headers: token }) {
  const answer = await fetch(`${world.swift}/AUTH_blue${path}`, init);
  await answer.arrayBuffer();
  return recordOf(answer.headers.get('x-trans-id'));
}

test('a record has the ID that the client saw, the caller, the object and the sizes', async () => {
  const body = Buffer.alloc(3_000_000, 1);
  const same = { user: 'blue', project: 'blue', account: 'AUTH_blue', address: '127.0.0.1' };
  const object = { ...same, bucket: 'papers', object: 'big one', status: 200 };
  expect(await byS3({ method: 'PUT', path: '/papers/big%20one', body })).toMatchObject({
    ...object,
    api: 's3',
    action: 'PutObject',
    key: blueKey.accessKey,
    received_bytes: body.length,
  });
  const read = { ...object, action: 'GetObject', sent_bytes: body.length };
  expect(await byS3({ path: '/papers/big%20one', presign: true })).toMatchObject(read);
  expect(await bySwift('/papers/big%20one')).toMatchObject({ ...read, api: 'swift', key: '' });
  expect(await byS3({ path: '/papers/a' })).toMatchObject({ sent_bytes: 4 });
  expect(await byS3({ method: 'HEAD', path: '/papers/a' })).toMatchObject({ sent_bytes: 0 });
});

test('copies and bulk deletions name their other objects, and a search finds those', async () => {
  const headers = { 'x-amz-copy-source': '/papers/a' };
  const copy = await byS3({ method: 'PUT', path: '/papers/b', headers });
  expect(copy.others).toEqual([['s3:GetObject', 'papers', 'a']]);
  const body = '<Delete><Object><Key>b</Key></Object><Object><Key>c</Key></Object></Delete>';
  const md5 = { 'content-md5': createHash('md5').update(body).digest('base64') };
  const deletion = await byS3({ method: 'POST', path: '/papers?delete', body, headers: md5 });
  expect(deletion.others?.map(([, , key]) => key)).toEqual(['b', 'c']);
  await send(world, { method: 'PUT', path: '/papers/c', body: 'x' });
  const plain = { ...token, 'content-type': 'text/plain' };
  const bulk = await bySwift('?bulk-delete', { method: 'POST', headers: plain, body: 'papers/c' });
  expect(bulk.action).toBe('BulkDelete');
  const found = await find({ action: 'DeleteObject', bucket: 'papers', prefix: 'c' });
  expect(found.map(({ id }) => id)).toEqual([deletion.id, bulk.id]);
});

test('a search for deletions finds those of versions in a bulk request', async () => {
  const body = '<Delete><Object><Key>v</Key><VersionId>null</VersionId></Object></Delete>';
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
  const { id } = await byS3({ method: 'POST', path: '/papers?delete', body, headers });
  expect(await find({ action: 'DeleteObject', prefix: 'v' })).toMatchObject([{ id }]);
});

test('a bulk deletion whose client has left is logged with all its objects', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const { objects } = world.objects;
  await bySwift('/held', { method: 'PUT', headers: token });
  const [held, left] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const remove = objects.delete.bind(objects);
  vi.spyOn(objects, 'delete').mockImplementation((...given) =>
    held.promise.then(() => remove(...given)),
  );
  vi.spyOn(silentLogger, 'info').mockImplementation(() => left.resolve());
  // Heartbeats are due at once.
  const after = systemClock.after.bind(systemClock);
  vi.spyOn(systemClock, 'after').mockImplementation((ms, run) =>
    after(ms === 10_000 ? 1 : ms, run),
  );
  const url = `${world.swift}/AUTH_blue?bulk-delete`;
  const request = http.request(url, { method: 'POST', headers: token, agent: false });
  request.end(Array.from({ length: 40 }, (_, at) => `held/${at}`).join('\n'));
  const response = await new Promise<http.IncomingMessage>((got) => request.on('response', got));
  response.destroy();
  await left.promise;
  await find();
  held.resolve();
  const record = await recordOf(response.headers['x-trans-id']);
  expect([record.is_aborted, record.others?.length]).toEqual([true, 40]);
});

test("a search by key finds its tokens' requests in both APIs", async () => {
  const headers = { 'x-auth-token': 'token-blue-of-key' };
  const swift = await bySwift('/papers/a', { headers });
  const s3 = await byS3({ path: '/papers/a', headers, anonymous: true });
  expect(await find({ key: 'TOKENKEY' })).toMatchObject([{ id: swift.id }, { id: s3.id }]);
});

test('a search by key names its IAM calls, and finds its sessions after it has ended', async () => {
  const user = await createIamUser(world, 'leaky');
  const AccessKeyId = user.key?.accessKey ?? '';
  const session = signerOf(await askIam(world, { Action: 'GetSessionToken' }, user));
  const inactive = { UserName: 'leaky', AccessKeyId, Status: 'Inactive' };
  await askIam(world, { Action: 'UpdateAccessKey', ...inactive });
  const { text, headers } = await send(world, { path: '/papers/a', ...session });
  expect(text).not.toContain(AccessKeyId);
  const { id } = await recordOf(headers['x-amz-request-id']);
  const expected = [{ action: 'GetSessionToken' }, { id, status: 403 }];
  expect(await find({ key: AccessKeyId })).toMatchObject(expected);
});

test('no record holds a signature, a token or a key of encryption', async () => {
  const headers = { ...token, 'x-account-meta-temp-url-key': 'signing-key' };
  await bySwift('', { method: 'POST', headers });
  const expires = 4_000_000_000;
  const signed = `GET\n${expires}\n/v1/AUTH_blue/papers/a`;
  const signature = createHmac('sha256', 'signing-key').update(signed).digest('hex');
  const link = `/papers/a?temp_url_expires=${expires}&temp_url_sig=${signature}`;
  expect(await bySwift(link, {})).toMatchObject({ status: 200, is_signed_link: true });
  expect(await bySwift(link, { method: 'DELETE' })).toMatchObject({ status: 401 });
  const sse = Buffer.alloc(32, 7).toString('base64');
  const customer = { 'x-amz-server-side-encryption-customer-key': sse };
  await byS3({ path: '/papers/a', headers: customer });
  await byS3({ path: '/papers/a', presign: true, key: { ...blueKey, secret: 'wrong' } });
  const swapped = { ...blueKey, accessKey: 'theSecretInPlaceOfItsKey' };
  const { id } = await byS3({ path: '/papers/a', key: swapped });
  expect(await find({ key: swapped.accessKey })).toMatchObject([{ id, status: 403 }]);
  const text = JSON.stringify(await find());
  for (const secret of [signature, 'signing-key', 'token-blue', sse, swapped.accessKey, 'X-Amz-'])
    expect(text).not.toContain(secret);
});

test('the time for which a client holds back its body counts as waiting for it', async () => {
  const call = { method: 'PUT', path: '/papers/slow', presign: true };
  const headers = { 'content-length': 2, expect: '100-continue' };
  const { path } = signCall(world, call);
  const request = http.request({
    host: '127.0.0.1',
    port: world.port,
    method: 'PUT',
    path,
    headers,
    agent: false,
  });
  const answered = new Promise<http.IncomingMessage>((resolve) => request.on('response', resolve));
  // The server asks for the body when it starts to wait for it.
  await new Promise((resolve) => request.on('continue', resolve));
  const beforeMs = systemClock.monotonicMs();
  await send(world, { path: '/papers/a' });
  const heldMs = systemClock.monotonicMs() - beforeMs;
  request.end('ab');
  const record = await recordOf((await answered).resume().headers['x-amz-request-id']);
  expect(record.client_ms).toBeGreaterThanOrEqual(Math.floor(heldMs));
  expect(record.total_ms).toBeGreaterThanOrEqual(record.client_ms);
});

test('health checks are left out, and a bucket with the name of one is not', async () => {
  await send(world, { path: '/minio/health/live', anonymous: true });
  await byS3({ path: '/healthcheck' });
  expect(await find({ action: 'HealthProbe' })).toEqual([]);
});

test('the rates come from the same records', async () => {
  const rates = await until(async () => {
    await byS3({ path: '/papers/a' });
    const found = ratesOf([await log.tally()]);
    expect(found.bucket.map(({ name }) => name)).toContain('papers');
    return found;
  });
  expect(rates.key).toContainEqual(
    expect.objectContaining({ name: blueKey.accessKey, user: 'blue' }),
  );
});

test('a record says whether a deletion can be undone', async () => {
  const versioning = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  await send(world, { method: 'PUT', path: '/ledger' });
  await send(world, { method: 'PUT', path: '/ledger?versioning', body: versioning });
  const ids: string[] = [];
  for (const body of 'abc') {
    const { headers } = await send(world, { method: 'PUT', path: '/ledger/k', body });
    ids.push(String(headers['x-amz-version-id']));
  }
  const hidden = (await byS3({ method: 'DELETE', path: '/ledger/k' })).deletions?.[0];
  expect(hidden?.[0]).toBe('marker-added');
  const named = [hidden?.[3], ids[0]].map(
    (id) => `<Object><Key>k</Key><VersionId>${id}</VersionId></Object>`,
  );
  const body = `<Delete>${named.join('')}</Delete>`;
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
  const records = [
    await byS3({ method: 'POST', path: '/ledger?delete', body, headers }),
    await byS3({ method: 'DELETE', path: `/ledger/k?versionId=${ids[1]}` }),
    await bySwift(`/ledger/k?version-id=${ids[2]}`, { method: 'DELETE', headers: token }),
    await byS3({ method: 'DELETE', path: `/ledger/k?versionId=${ids[1]}` }),
  ];
  expect(records.flatMap(({ deletions = [] }) => deletions).toSorted()).toEqual(
    [
      ...ids.map((id) => ['destroyed', 'ledger', 'k', id]),
      ['marker-removed', 'ledger', 'k', hidden?.[3]],
    ].toSorted(),
  );
  expect(await find({ bucket: 'ledger', action: 'DeleteObjectVersion' })).toHaveLength(3);
});

test('a link that was escaped leaves no signature in the log', async () => {
  const link = '?X-Amz-Expires=60&X-Amz-Signature=abc123&temp_url_sig=abc123&Signature=abc123';
  for (const rest of [encodeURIComponent(link), encodeURIComponent(encodeURIComponent(link))]) {
    const answer = await fetch(`${world.endpoint}/papers/a${rest}`);
    await answer.arrayBuffer();
    const record = JSON.stringify(await recordOf(answer.headers.get('x-amz-request-id')));
    expect([record.includes('abc123'), record.includes('X-Amz-Expires')]).toEqual([false, true]);
  }
});

test('a search takes a network, and any spelling of an address', async () => {
  const { id } = await byS3({ path: '/papers/a' });
  const isFound = async (address: string) => (await find({ id, address })).length > 0;
  const same = ['127.0.0.0/8', '::ffff:127.0.0.1', '[::FFFF:7f00:1]', ' 127.0.0.1'];
  for (const address of [...same, '127.0.0.2', '10.0.0.0/8'])
    expect(await isFound(address), address).toBe(same.includes(address));
  const logged = ['2001:db8::1', '2001:db8::1%eth0', '2001:db8::2', ''];
  expect(logged.filter(addressMatcher('2001:0DB8:0:0:0:0:0:1'))).toEqual(logged.slice(0, 2));
  expect(['::ffff:10.1.2.3'].every(addressMatcher('10.0.0.0/8'))).toBe(true);
  await expect(isFound('127.0.0')).rejects.toThrow(withCode('bad-input'));
});
