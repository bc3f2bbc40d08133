/**
 * A guest's database and an S3 client work while the control plane is killed every ten seconds.
 * `PILEUS_CONTROL_KILLS` sets how often.
 */
// @covers server/planes server/process
// @needs root guest postgresql libnbd-bin

import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { casesOf } from '#common/testing/cases';
import { checkDatabase } from '../../cluster/database/check-database.ts';
import { DatabaseFiles, DatabaseGuest } from '../../cluster/database/database-guest.ts';
import { scratchFolder, type TestCloud } from '../../support/cloud.ts';
import { startSimulated } from '../../support/light-clouds.ts';
import { S3Client } from '../../support/s3-client.ts';

const kills = Number(process.env.PILEUS_CONTROL_KILLS ?? casesOf({ usual: 10, all: 30 }));

let folder: string;
let cloud: TestCloud;
let guest: DatabaseGuest | undefined;

beforeAll(async () => {
  folder = scratchFolder('database');
  cloud = await startSimulated('outlives-control');
});
afterAll(async () => {
  await guest?.kill();
  await cloud?.remove();
  fs.rmSync(folder, { recursive: true, force: true });
});

/** Without retries: every error counts. */
async function writeAndRead(endpoint: string, bucket: string, stop: AbortSignal) {
  const client = new S3Client(endpoint, cloud.info.s3, { pooled: true });
  const seen = { requests: 0, longestMs: 0, errors: [] as string[] };
  const send = async (method: string, path: string, body?: Buffer) => {
    const startedMs = performance.now();
    const answer = await client.send({ method, path, ...(body && { body }) });
    seen.longestMs = Math.max(seen.longestMs, performance.now() - startedMs);
    seen.requests++;
    if (answer.status !== 200) seen.errors.push(`${method} ${path}: ${answer.status}`);
    return answer.body;
  };
  await send('PUT', bucket);
  for (let round = 0; !stop.aborted; round++) {
    const [path, body] = [`${bucket}/${round % 100}`, randomBytes(round % 10 ? 4_096 : 200_000)];
    await send('PUT', path, body);
    if (!body.equals(await send('GET', path))) seen.errors.push(`${path} has other bytes`);
    await sleep(10);
  }
  client.close();
  return seen;
}

test('a database and an S3 client see no error while the control plane is killed', {
  timeout: (kills * 10 + 1_800) * 1000,
}, async () => {
  const files = new DatabaseFiles(folder);
  const from = ['--from', files.path('database.raw')];
  const created = await cloud.pileus(['volume', 'create', '--name', 'ledger', ...from, '--json']);
  const { nbd_unix: uri } = JSON.parse(created);
  guest = new DatabaseGuest(files, uri);
  await guest.commitsMore(1);
  const dataPlane = cloud.pidOf('data-plane');
  const stop = new AbortController();
  const { s3, api } = cloud.info.endpoints;
  const clients = Promise.all([
    writeAndRead(s3, '/own-port', stop.signal),
    writeAndRead(api, '/s3/api-port', stop.signal),
  ]);
  for (let at = 0; at < kills; at++) {
    process.kill(cloud.pidOf('control-plane'), 'SIGKILL');
    await Promise.all([sleep(10_000), guest.commitsMore(1)]);
  }
  stop.abort();
  const seen = await clients;
  const committed = await guest.shutDown();
  console.log(`${kills} kills, ${committed} commits, S3 clients: ${JSON.stringify(seen)}`);
  expect(seen.flatMap(({ errors }) => errors)).toEqual([]);
  expect(await checkDatabase(folder, uri, committed)).toEqual([]);
  await cloud.restart();
  const { healthy, processes } = JSON.parse(await cloud.pileus(['status', '--json']));
  expect([healthy, processes[0].pid, processes[1].restarts]).toEqual([true, dataPlane, kills]);
});
