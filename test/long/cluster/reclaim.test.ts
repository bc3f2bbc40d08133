/**
 * Garbage collection removes the orphaned blobs of a `kill -9` in bounded time. It keeps those of
 * objects, a volume, its snapshot and a clone until these are deleted.
 */
// @covers replicator/devices/reclaim
// @needs libnbd-bin

import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededRandom } from '#common';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { CloudStatus } from '#membership/status/cloud-status';
import { ObjectLoad } from '../../cluster/object-load.ts';
import { runOk, TestCloud } from '../../support/cloud.ts';
import { cloudStatus } from '../../support/light-clouds.ts';

const settings = `image:
  guest: false
compute:
  hypervisor: fake
network:
  backend: none
proxy:
  bodyDurationMsMax: 5000
  blobDeleteDelayMs: 60000
replicator:
  passEveryMs: 1000
  reclaimEveryMs: 500
  reclaimRestRatio: 0
  orphanGraceMs: 10000
  orphanKeepMs: 0
`;
const mib = 1024 * 1024;
const roundsMax = 20;

let cloud: TestCloud;

beforeAll(async () => {
  cloud = await TestCloud.start('reclaim', settings, ['--replicas', '3']);
});
afterAll(() => cloud.remove());

const status = () => cloudStatus(cloud);

const untilStatus = (holds: (now: CloudStatus) => boolean) => until(status, holds);

async function volume(...args: readonly string[]): Promise<{ nbd: string }> {
  return JSON.parse(await cloud.pileus(['volume', ...args, '--json'])) as { nbd: string };
}

const contentOf = async (uri: string, name: string) => {
  const path = join(cloud.data, '..', name);
  await runOk('nbdcopy', [uri, path]);
  return fs.readFileSync(path);
};

/** Kills the server during object load. */
async function loadAndKill(load: ObjectLoad): Promise<void> {
  const stop = new AbortController();
  const running = load.run(await cloud.session(), 8, stop.signal);
  await sleep(1500);
  cloud.killNine();
  stop.abort();
  await running;
  // Otherwise the deletion queue would free most of what the kill leaves.
  fs.rmSync(join(cloud.data, 'replicator/deletions'), { recursive: true });
  await cloud.restart();
}

/** A volume that was written, snapshotted, cloned and written again. */
async function family(first: Buffer, second: Buffer) {
  const source = join(cloud.data, '..', 'source');
  const disk = await volume('create', '--name', 'disk', '--size', '16MiB', '--export');
  fs.writeFileSync(source, first);
  await runOk('nbdcopy', ['--flush', source, disk.nbd]);
  await cloud.pileus(['volume', 'snapshot', 'disk', '--name', 'then']);
  await cloud.pileus(['volume', 'clone', 'disk', 'copy']);
  fs.writeFileSync(source, second);
  await runOk('nbdcopy', ['--flush', source, disk.nbd]);
}

test('collects the orphans of a kill, and no referenced blob', async () => {
  const { url, token } = await cloud.session();
  await fetch(`${url}/load`, { method: 'PUT', headers: { 'x-auth-token': token } });
  const random = seededRandom(5);
  const [first, second] = [random.bytes(16 * mib), random.bytes(16 * mib)];
  await family(first, second);
  const load = new ObjectLoad('load', 3);
  // Only some kills fall between a body and its row, and few do on a slow machine.
  for (let round = 0, left = false; !left && round < roundsMax; round++) {
    await loadAndKill(load);
    await sleep(2000);
    const { suspects, freedBlobs } = (await status()).copies.reclaim;
    left = suspects + freedBlobs > 0;
  }
  expect(await load.check(await cloud.session())).toEqual([]);
  await untilStatus(({ copies }) => copies.reclaim.freedBlobs > 0);
  const over = await untilStatus(({ copies }) => copies.reclaim.suspects === 0);
  expect(over.copies.reclaim.blocked).toBe(undefined);

  expect(await load.check(await cloud.session())).toEqual([]);
  await cloud.pileus(['volume', 'clone', 'disk', 'past', '--snapshot', 'then']);
  for (const [name, content] of [
    ['disk', second],
    ['copy', first],
    ['past', first],
  ] as const) {
    const { nbd } = await volume('show', name);
    expect((await contentOf(nbd, name)).equals(content), name).toBe(true);
  }
});
