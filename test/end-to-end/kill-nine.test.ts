/** `kill -9` under object and volume load. */
// @covers storage-node/log storage-node/slices block-gateway/engine/log server/process server/start
// @slow
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { ObjectLoad } from '../cluster/object-load.ts';
import { TestCloud } from '../support/cloud.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import { BlockLoad } from './block-load.ts';
import { seed } from './test-data.ts';

const objects = new ObjectLoad('load', seed);
const blocks = new BlockLoad(seed);
let cloud: TestCloud;
let nbd: string;

beforeAll(async () => {
  cloud = await TestCloud.start('kill-nine', '', ['--only', 'storage']);
  const { url, token } = await cloud.session();
  await fetch(`${url}/load`, { method: 'PUT', headers: { 'x-auth-token': token } });
  const machine = new LoopbackMember(cloud);
  await machine.call('volume-create', { name: 'load', size: BlockLoad.sizeBytes });
  ({ uri: nbd } = await machine.call('volume-export', { volume: 'load' }));
});
afterAll(() => cloud?.remove());

async function killUnderLoad(): Promise<void> {
  const stop = new AbortController();
  const [objectsBefore, blocksBefore] = [objects.acknowledged, blocks.flushed];
  const loads = Promise.all([
    objects.run(await cloud.session(), 6, stop.signal),
    blocks.run(nbd, stop.signal),
  ]);
  const hasWritten = () =>
    objects.acknowledged > objectsBefore + 60 && blocks.flushed > blocksBefore + 100;
  await Promise.race([until(hasWritten), loads]);
  expect(hasWritten()).toBe(true);
  cloud.killNine();
  stop.abort();
  await loads;
}

async function expectNothingLost(): Promise<void> {
  expect(await objects.check(await cloud.session())).toEqual([]);
  expect(await blocks.check(nbd)).toEqual([]);
}

test('every acknowledged object and flushed block survives', async () => {
  await killUnderLoad();
  await cloud.restart();
  await expectNothingLost();
});

test('they also survive when the next start has one worker', async () => {
  await killUnderLoad();
  const file = join(cloud.data, 'settings.yaml');
  const settings = parse(fs.readFileSync(file, 'utf8'));
  fs.writeFileSync(file, stringify({ ...settings, cloud: { ...settings.cloud, workers: 1 } }));
  await cloud.restart();
  await expectNothingLost();
});
