/**
 * `kill -9` under object and volume load, while workers start, take stores and end.
 * `PILEUS_TEST_KILLS` sets how often.
 */
// @covers server/workers storage-node/slices
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '#common';
import { fetch } from '#common/testing/http';
import { ObjectLoad } from '../../cluster/object-load.ts';
import { BlockLoad } from '../../end-to-end/block-load.ts';
import { seed } from '../../end-to-end/test-data.ts';
import { TestCloud } from '../../support/cloud.ts';
import { keepLogs } from '../../support/kept-logs.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';

const kills = Number(process.env.PILEUS_TEST_KILLS ?? 10);
const settings = `
cloud: { workers: 4, workerCycleMs: 1500, workerIdleMs: 0 }
proxy: { httpWorkersMin: 0, shardRequestsPerSecondMax: 2 }`;

test('every acknowledged object and flushed block survives', {
  timeout: kills * 120_000,
}, async () => {
  const [objects, blocks, random] = [
    new ObjectLoad('load', seed),
    new BlockLoad(seed),
    seededRandom(seed),
  ];
  const cloud = await TestCloud.start('worker-crashes', settings, ['--only', 'storage']);
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.log(`logs: ${keepLogs(join(cloud.data, 'log'))}`);
    await cloud.remove();
  });
  const { url, token } = await cloud.session();
  await fetch(`${url}/load`, { method: 'PUT', headers: { 'x-auth-token': token } });
  const machine = new LoopbackMember(cloud);
  await machine.call('volume-create', { name: 'load', size: BlockLoad.sizeBytes });
  const { uri } = await machine.call('volume-export', { volume: 'load' });
  for (let kill = 0; kill < kills; kill++) {
    const stop = new AbortController();
    const loads = [
      objects.run(await cloud.session(), 6, stop.signal),
      blocks.run(uri, stop.signal),
    ];
    await sleep(3000 + random.below(8000));
    cloud.killNine();
    stop.abort();
    await Promise.all(loads);
    await cloud.restart();
    expect(await objects.check(await cloud.session())).toEqual([]);
    expect(await blocks.check(uri)).toEqual([]);
  }
  const log = fs.readFileSync(join(cloud.data, 'log', 'pileus.log'), 'utf8').split('\n');
  const changes = log.filter((line) => line.includes('number of serving workers')).length;
  console.log(`${kills} kills, ${changes} changes of workers, ${objects.acknowledged} objects`);
  expect(changes).toBeGreaterThan(kills);
  expect(log.filter((line) => /"level":[56]0/.test(line))).toEqual([]);
});
