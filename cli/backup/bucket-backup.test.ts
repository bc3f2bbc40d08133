/** Backups against a server that follows the rules of Amazon S3. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeEach, expect, test } from 'vitest';
import { s3Backups } from '#block-gateway/backup-stores/s3-backups';
import { seededRandom, systemClock } from '#common';
import { withCode } from '#common/testing/failures';
import { BucketBackup } from './bucket-backup.ts';

const mib = 2 ** 20;
const objects = new Map<string, Buffer>();
const usual = {
  hasBucket: true,
  mayList: true,
  mayDelete: true,
  putsLeft: 99,
  slowDowns: 0,
  isSkewed: false,
};
let rules = { ...usual };
let pauses: number[] = [];
let warnings: string[] = [];

const server = createServer(async (request, response) => {
  const { method, url = '', headers } = request;
  const refuse = (status: number, code: string, more = {}) =>
    // The worst case of an early refusal: the client sees only the reset.
    Number(headers['content-length']) > 0
      ? request.socket.resetAndDestroy()
      : response.writeHead(status, more).end(`<Error><Code>${code}</Code></Error>`);
  if (rules.slowDowns-- > 0) return refuse(503, 'SlowDown', { 'retry-after': '9' });
  if (rules.isSkewed) return refuse(403, 'RequestTimeTooSkewed');
  if (headers['x-amz-security-token'] !== 'session') return refuse(403, 'InvalidAccessKeyId');
  rules.hasBucket ||= url === '/b' && method === 'PUT';
  if (!rules.hasBucket) return refuse(404, 'NoSuchBucket');
  if (url === '/b') return rules.mayList ? response.end() : refuse(403, 'AccessDenied');
  if (method === 'PUT') {
    if (headers['content-md5'] === undefined) return refuse(400, 'InvalidRequest');
    if (rules.putsLeft-- <= 0) return refuse(403, 'AccessDenied');
    objects.set(url, Buffer.concat(await request.toArray()));
    return response.end();
  }
  if (method === 'DELETE') {
    if (!rules.mayDelete) return refuse(403, 'AccessDenied');
    objects.delete(url);
    return response.end();
  }
  if (objects.has(url)) return response.end(objects.get(url));
  return rules.mayList ? refuse(404, 'NoSuchKey') : refuse(403, 'AccessDenied');
});
await once(server.listen(0, '127.0.0.1'), 'listening');
afterAll(() => server.close());
beforeEach(() => {
  objects.clear();
  [rules, pauses, warnings] = [{ ...usual }, [], []];
});

function backup(): BucketBackup {
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const target = { endpoint, accessKey: 'key', secretKey: 'secret', sessionToken: 'session' };
  const clock = { ...systemClock, sleep: async (ms: number) => void pauses.push(ms) };
  const store = s3Backups({ target, bucket: 'b' }, { clock, random: seededRandom(1) });
  return new BucketBackup(store, 'night', (message) => warnings.push(message));
}

async function* filled(fill: string, mibs: number) {
  for (let at = 0; at < mibs; at++) yield Buffer.alloc(mib, fill);
}
const write = (fill: string, mibs: number) => backup().write(filled(fill, mibs));
const holds = async (fill: string, mibs: number) =>
  (await buffer(backup().read())).equals(Buffer.alloc(mibs * mib, fill));

test('a failed backup keeps the previous one, and a complete one replaces it', async () => {
  rules.mayList = false;
  await write('a', 9);
  const names = [...objects.keys()];
  rules.putsLeft = 1;
  await expect(write('b', 9)).rejects.toThrow(withCode('backup-target-refused', 'AccessDenied'));
  expect([await holds('a', 9), [...objects.keys()]]).toEqual([true, names]);
  rules.putsLeft = 1;
  await write('c', 1);
  expect([await holds('c', 1), objects.size]).toEqual([true, 1]);
});

test.each([9, 16])(
  'reads and replaces a backup of %i MiB from an earlier release',
  async (mibs) => {
    rules.mayList = false;
    objects.set('/b/night.00000', Buffer.alloc(8 * mib, 'a'));
    objects.set('/b/night.00001', Buffer.alloc((mibs - 8) * mib, 'a'));
    expect(await holds('a', mibs)).toBe(true);
    rules.mayDelete = mibs === 9;
    await write('b', 1);
    expect(await holds('b', 1)).toBe(true);
    expect([objects.size, warnings.length]).toEqual(rules.mayDelete ? [1, 0] : [2, 1]);
  },
);

test('reads a manifest as the format page describes it', async () => {
  objects.set('/b/night.00000', Buffer.from('PILEUSCB\x020123456789abcdef 1\n'));
  await expect(holds('a', 1)).rejects.toMatchObject({ code: 'backup-missing' });
  objects.set('/b/night.0123456789abcdef.00000', Buffer.alloc(mib, 'a'));
  expect(await holds('a', 1)).toBe(true);
});

test("honors the store's retry delay, and creates the bucket before the first upload", async () => {
  rules = { ...usual, hasBucket: false, slowDowns: 2 };
  await write('a', 1);
  expect([await holds('a', 1), pauses]).toEqual([true, [9_000, 9_000]]);
});

test("reports the store's error code with a remedy", async () => {
  rules.isSkewed = true;
  await expect(write('a', 1)).rejects.toThrow(
    withCode('backup-target-refused', /RequestTimeTooSkewed.*clock/),
  );
});
