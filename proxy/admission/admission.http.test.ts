// @covers proxy
/** Both APIs bound their requests and obey rate limits. */
import { createHmac, hash } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { rateLimitsOf, withRates } from '#objects';
import { type S3TestServer, startS3TestServer } from '../s3/testing/s3-test-server.ts';

let world: S3TestServer;
const account = 'AUTH_blue';

async function send(method: string, url: string, headers: object = {}, body?: string) {
  const all = { 'x-auth-token': 'token-blue', ...headers };
  const answer = await fetch(url, { method, headers: all, ...(body && { body }) });
  return { status: answer.status, text: await answer.text() };
}

beforeAll(async () => {
  world = await startS3TestServer();
  await send('PUT', `${world.endpoint}/files`);
  await send('PUT', `${world.endpoint}/theirs`, { 'x-auth-token': 'token-red' });
  await world.objects.accounts.update(account, ({ system }) => ({
    system: withRates(withRates(system, { requests: 1e6 }), { bytes: 2e7 }, 'files'),
  }));
  await world.objects.accounts.peek(account);
});
afterAll(() => world.close());

const large = 'x'.repeat(3_000_000);
const keys = (count: number) => '<Object><Key>absent</Key></Object>'.repeat(count);

test.each([
  ['S3', () => `${world.endpoint}/files`],
  ['Swift', () => `${world.swift}/${account}/files`],
])('%s counts each request and byte once', async (_, bucket) => {
  const spent = () => world.objects.quotas.tally(`rate ${account}/files`).admitted;
  const before = spent();
  for (const body of ['small', large]) {
    expect((await send('PUT', `${bucket()}/a`, {}, body)).status).toBeLessThan(300);
    expect((await send('GET', `${bucket()}/a`)).text === body).toBe(true);
  }
  expect(spent().objects - before.objects).toBe(4);
  expect(spent().bytes - before.bytes).toBe(2 * (5 + large.length));
});

test('a bulk deletion counts a request for each key', async () => {
  const spent = () => world.objects.quotas.tally(`rate ${account}`).admitted.objects;
  const before = spent();
  const document = `<Delete>${keys(30)}</Delete>`;
  const md5 = { 'content-md5': hash('md5', document, 'base64') };
  expect((await send('POST', `${world.endpoint}/files?delete`, md5, document)).status).toBe(200);
  const names = 'files/absent\n'.repeat(20);
  const plain = { 'content-type': 'text/plain' };
  await send('POST', `${world.swift}/${account}?bulk-delete`, plain, names);
  expect(spent() - before).toBe(31 + 21);
});

test('strangers spend the limits of a bucket only with permission', async () => {
  const spent = () => ({ ...world.objects.quotas.tally(`rate ${account}/files`).admitted });
  const [s3, swift] = [`${world.endpoint}/files`, `${world.swift}/${account}/files`];
  await send('PUT', `${s3}/open`, { 'x-amz-acl': 'public-read' }, 'small');
  await send('POST', swift, { 'x-container-meta-temp-url-key': 'key' });
  const before = spent();
  const form = { 'content-type': 'multipart/form-data; boundary=x' };
  const document = `<Delete>${keys(1)}</Delete>`;
  const red = { 'x-auth-token': 'token-red', 'content-md5': hash('md5', document, 'base64') };
  const answers = [
    await fetch(`${s3}/a`),
    await fetch(`${s3}/a`, { method: 'PATCH' }),
    await fetch(s3, { method: 'POST', headers: form, body: 'x'.repeat(100_000) }),
    await fetch(`${swift}/a`, { method: 'OPTIONS' }),
    await send('POST', `${s3}?delete`, red, document),
  ];
  expect(answers.map(({ status }) => status)).toEqual([403, 405, 400, 200, 200]);
  expect(spent()).toEqual(before);
  const signed = `GET\n4000000000\n${new URL(swift).pathname}/open`;
  const signature = createHmac('sha256', 'key').update(signed).digest('hex');
  const link = `${swift}/open?temp_url_sig=${signature}&temp_url_expires=4000000000`;
  for (const url of [`${s3}/open`, link]) expect(await (await fetch(url)).text()).toBe('small');
  expect(spent()).toMatchObject({ objects: before.objects + 2, bytes: before.bytes + 10 });
});

test('a tenant cannot change its limits', async () => {
  const limits = async () => rateLimitsOf(await world.objects.accounts.get(account));
  const before = await limits();
  for (const name of ['requests-per-second', 'bytes-per-second', 'bucket-rates']) {
    const post = (header: string) => send('POST', `${world.swift}/${account}`, { [header]: '1' });
    expect((await post(`x-account-quota-${name}`)).status).toBe(403);
    expect((await post(`x-remove-account-quota-${name}`)).status).toBe(403);
    await post(`x-account-meta-quota-${name}`);
  }
  expect(await limits()).toEqual(before);
});

test.each([
  ['no bucket', () => ''],
  ['many buckets', (at: number) => `bucket-${at}`],
])('unfinished anonymous forms for %s leave room for projects', async (_, bucketOf) => {
  const busy = await startS3TestServer({ proxy: { requestsInFlightMax: 8 } });
  onTestFinished(() => busy.close());
  for (let at = 0; at < 20; at++) await send('PUT', `${busy.endpoint}/bucket-${at}`);
  let refused = 0;
  for (let at = 0; at < 20; at++) {
    const socket = connect(Number(new URL(busy.endpoint).port), '127.0.0.1');
    onTestFinished(() => void socket.destroy());
    socket.on('error', () => undefined).once('data', () => refused++);
    const form = 'Content-Type: multipart/form-data; boundary=x\r\nContent-Length: 100';
    socket.write(`POST /${bucketOf(at)} HTTP/1.1\r\nHost: 127.0.0.1\r\n${form}\r\n\r\n-`);
  }
  // At most the maximum and an eighth stay open.
  await until(() => expect(refused).toBeGreaterThanOrEqual(11));
  expect((await send('GET', `${busy.endpoint}/bucket-0`)).status).toBe(200);
});

test('stalled forms give way to one that arrives after its head', async () => {
  const busy = await startS3TestServer({ proxy: { requestsInFlightMax: 8 } });
  onTestFinished(() => busy.close());
  const form = 'Action=AssumeRoleWithWebIdentity&Version=2011-06-15';
  const type = 'Content-Type: application/x-www-form-urlencoded';
  const head = `Host: 127.0.0.1\r\n${type}\r\nContent-Length: ${form.length}\r\nExpect: 100-continue`;
  const begin = async () => {
    const socket = connect(busy.port, '127.0.0.1').on('error', () => undefined);
    onTestFinished(() => void socket.destroy());
    socket.write(`POST / HTTP/1.1\r\n${head}\r\n\r\n`);
    expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 100/);
    return socket;
  };
  const displaced = once(await begin(), 'data');
  for (let at = 0; at < 20; at++) await begin();
  expect(String(await displaced)).toMatch(/^HTTP\/1.1 503/);
  const last = await begin();
  last.write(form);
  expect(String(await once(last, 'data'))).toMatch(/^HTTP\/1.1 400/);
});

test('far beyond a limit both APIs answer 503, and other projects are served', async () => {
  await world.objects.accounts.update(account, ({ system }) => ({
    system: withRates(system, { requests: 1 }),
  }));
  const { project } = rateLimitsOf(await world.objects.accounts.peek(account));
  await world.objects.quotas.spend(project ? [project] : [], { requests: 1e6, bytes: 0 }, null);
  expect((await send('GET', `${world.endpoint}/files`)).text).toContain('SlowDown');
  expect((await send('GET', `${world.swift}/${account}`)).status).toBe(503);
  const red = { 'x-auth-token': 'token-red' };
  expect((await send('GET', `${world.endpoint}/theirs`, red)).status).toBe(200);
});
