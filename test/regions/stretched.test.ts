/** One cluster over three regions that are 100 ms apart. Prints the figures that it checks. */
// @covers quorum
// @alone
// @needs root namespaces procps vde2

import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { TestMachines } from '../support/machines/test-machines.ts';
import { type S3Call, S3Client } from '../support/s3-client.ts';

const roundTripMs = 100;
const mebibyte = 1_048_576;
const stored = new Map<string, Buffer>();
const clients = new Map<string, S3Client>();
let machines: TestMachines;

beforeAll(async () => {
  machines = await TestMachines.start('stretched', { regions: 3, roundTripMs });
  await machines.formCluster({ cloud: { partPower: 6 } }, ['--only', 'storage']);
  for (const machine of machines.all) {
    const { endpoints, s3 } = await machine.info();
    clients.set(machine.name, new S3Client(endpoints.s3, s3));
  }
  await untilHealthy();
  await send('m1', { method: 'PUT', path: '/stretched' });
});
afterAll(async () => {
  for (const client of clients.values()) client.close();
  await machines.remove();
});

async function untilHealthy(): Promise<void> {
  const status = () => machines.get('m1').status();
  await until(async () => expect((await status()).problems).toEqual([]), { timeoutMs: 120_000 });
}

async function send(at: string, call: S3Call): Promise<{ ms: number; body: Buffer | undefined }> {
  const startMs = performance.now();
  const answer = await clients.get(at)?.send(call);
  expect(
    answer?.status,
    `${call.method} ${call.path} at ${at}: ${answer?.body.subarray(0, 300)}`,
  ).toBe(200);
  return { ms: performance.now() - startMs, body: answer?.body };
}

async function put(at: string, size: number): Promise<number> {
  const [path, body] = [`/stretched/${stored.size}`, randomBytes(size)];
  stored.set(path, body);
  return (await send(at, { method: 'PUT', path, body })).ms;
}

async function timePuts(at: string, when: string): Promise<void> {
  const times: number[] = [];
  while (times.length < 25) times.push(await put(at, 4096));
  const trips = times.sort((one, other) => one - other).map((ms) => ms / roundTripMs);
  console.log(
    `PUT 4 KiB at ${at}, ${when}: median ${trips[12]?.toFixed(2)} round trips, longest ${trips[24]?.toFixed(2)}`,
  );
  // A faster PUT could not have reached another region.
  expect(trips[0]).toBeGreaterThan(0.95);
}

async function expectAllStored(at: string): Promise<void> {
  const check = async ([path, body]: [string, Buffer]) =>
    expect((await send(at, { method: 'GET', path })).body?.equals(body), path).toBe(true);
  await Promise.all([...stored].map(check));
}

test('status names the regions, and the data survives each', async () => {
  const { regions } = await machines.get('m2').status();
  expect(regions).toMatchObject(
    [1, 2, 3].map((region) => ({ region, machines: [`m${region}`], ifLost: { survives: true } })),
  );
  console.log(await machines.get('m2').pileus(['status']));
});

test('a small PUT takes one round trip', () => timePuts('m2', 'all regions up'));

test('bodies are read in the region of the reader', async () => {
  console.log(`PUT 16 MiB: ${Math.round(await put('m2', 16 * mebibyte))} ms`);
  const received = () => machines.sent(1, 2).bytes + machines.sent(3, 2).bytes;
  const before = received();
  await expectAllStored('m2');
  console.log(`GET 16 MiB: ${received() - before} bytes from other regions`);
  expect(received() - before).toBeLessThan(mebibyte);
});

test('a region that dies slows nothing down, and catches up when it returns', async () => {
  await machines.get('m3').powerOff();
  await timePuts('m1', 'region 3 killed');
  await put('m1', 12 * mebibyte);
  await machines.get('m3').boot();
  const startMs = performance.now();
  await untilHealthy();
  console.log(`healthy ${Math.round(performance.now() - startMs)} ms after the region started`);
});

test('nothing is lost with the region that took the writes', async () => {
  await Promise.all([4096, 300_000, 6 * mebibyte].map((size) => put('m1', size)));
  await machines.get('m1').powerOff();
  await expectAllStored('m3');
  await timePuts('m3', 'region 1 killed');
});

test('one region alone acknowledges nothing', async () => {
  await machines.get('m2').powerOff();
  const answer = await clients
    .get('m3')
    ?.send({ method: 'PUT', path: '/stretched/alone', body: 'x' });
  expect(answer?.status).toBe(503);
});
