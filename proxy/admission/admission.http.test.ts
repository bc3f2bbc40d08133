// @covers proxy
/** Both APIs take turns and obey rate limits. */
import { hash } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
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
