/**
 * Fills a disk with objects and a volume, and deletes half, again and again. Each round restarts
 * the cloud, and in some another program first takes the disk's last byte.
 */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { type Random, seededRandom } from '#common';
import { fetch } from '#common/testing/http';
import { noise } from '#common/testing/noise';
import { until } from '#common/testing/until';
import { withNbd } from '../../../bench/nbd-client.ts';
import { seed } from '../../end-to-end/test-data.ts';
import { TestCloud } from '../../support/cloud.ts';
import { keepLogs } from '../../support/kept-logs.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';
import { FilledBucket, mixedSize } from './filled-bucket.ts';
import { SmallDisk } from './small-disk.ts';

export interface FillOptions {
  readonly diskBytes: number;
  readonly workers: number;
  readonly rounds: number;
  readonly report?: (line: string) => void;
}

const mebibyte = 2 ** 20;
const [replicas, reserveBytes] = [3, 512 * mebibyte];
const volumeRegions = 16;

export async function fillRounds({ diskBytes, workers, rounds, report }: FillOptions) {
  const random = seededRandom(seed);
  const disk = await SmallDisk.mount(diskBytes);
  onTestFinished(() => disk.remove());
  const usableBytes = disk.freeBytes - reserveBytes;
  const settings = `{ cloud: { replicas: 3, workers: ${workers} }, proxy: { httpWorkersMin: ${workers - 1} } }`;
  const cloud = await TestCloud.start('full-disk', settings, ['--only', 'storage'], disk.path);
  onTestFinished(async ({ task }) => {
    disk.removeFillers();
    if (task.result?.state === 'fail') console.log(`logs: ${keepLogs(join(cloud.data, 'log'))}`);
    await cloud.remove();
  });
  const bucket = new FilledBucket(cloud.info, random);
  await bucket.create();
  const volume = await Volume.create(cloud, diskBytes / 64, random);
  for (let round = 0; round < rounds; round++) {
    await volume.writeHalf();
    for (const { status, body } of await bucket.fill(mixedSize))
      expect(`${status} ${body}`).toMatch(/^507 .*XMinioStorageFull.*The storage is full/s);
    const [keptBytes, objectBytes] = [await keptBytesOf(cloud), bucket.liveBytes];
    // The rest is the ballast, and what compaction leaves.
    expect(keptBytes / usableBytes).toBeGreaterThan(0.6);
    if (round === 0) await expectSwiftRefusal(cloud);
    if (round % 3 === 0) await disk.fill();
    if (round === 0) await expectWarning(cloud);
    const restart = async () => {
      if (round % 4 < 2) await cloud.down();
      else cloud.killNine();
      if (round % 3 === 0) await disk.fill();
      await cloud.restart();
    };
    // Before the deletions, or during the compaction that follows them.
    if (round % 2 === 0) await restart();
    await bucket.expectReadable(1 / 16);
    const deleted = await bucket.deleteShare(1 / 2);
    await volume.checkAndTrimHalf();
    if (round % 2 === 1) await restart();
    disk.removeFillers();
    // Blobs are deleted after a delay, and a refusal before that would end the next round early.
    const keptBytesMax = keptBytes - 0.8 * replicas * (objectBytes - bucket.liveBytes);
    await until(
      () => keptBytesOf(cloud),
      (bytes) => bytes < keptBytesMax + usableBytes / 16,
    );
    await bucket.untilWritable();
    const percent = (bytes: number) => `${Math.round((100 * bytes) / usableBytes)} %`;
    const filled = `${percent(keptBytes)} filled, ${percent(replicas * objectBytes)} with objects`;
    report?.(`round ${round + 1}: ${filled}; ${deleted} deleted`);
  }
  await bucket.expectReadable();
  await volume.checkAndTrimHalf();
  const stores = fs.globSync('devices/d1/stores/*', { cwd: cloud.data }).length + 1;
  expect(stores).toBe(workers);
}

/** The bytes of all devices that are not deleted. */
async function keptBytesOf(cloud: TestCloud): Promise<number> {
  const text = await (await fetch(cloud.info.endpoints.metrics)).text();
  const samples = [...text.matchAll(/^pileus_device_(used|dead)_bytes\S* (\S+)$/gm)];
  expect(samples).not.toEqual([]);
  return samples.reduce(
    (sum, [, name, value]) => sum + Number(value) * (name === 'used' ? 1 : -1),
    0,
  );
}

async function expectWarning(cloud: TestCloud): Promise<void> {
  const machine = new LoopbackMember(cloud);
  await until(async () => {
    const { fill, largestBuckets } = (await machine.call('status')).capacity;
    expect(fill?.warning).toMatch(/is 100 % full.*pileus disk add/);
    expect(largestBuckets).toMatchObject([{ name: 'filled' }]);
  });
  await until(async () => {
    const metrics = await (await fetch(cloud.info.endpoints.metrics)).text();
    expect(metrics).toMatch(/^pileus_capacity_warning 1$/m);
  });
}

async function expectSwiftRefusal(cloud: TestCloud): Promise<void> {
  const { url, token } = await cloud.session();
  const request = { method: 'PUT', headers: { 'x-auth-token': token } };
  const body = noise(60 * mebibyte, 'large');
  const put = async () => {
    const reply = await fetch(`${url}/filled/large`, { ...request, body });
    return `${reply.status} ${await reply.text()}`;
  };
  // A store that first refuses this write compacts its fullest files, and answers 503 meanwhile.
  const answer = await until(put, (text) => !text.startsWith('503'));
  expect(answer).toMatch(/^507 .*The storage is full/s);
}

/** Each of its regions is filled with one byte, which is 0 after a trim. */
class Volume {
  private readonly uri: string;
  private readonly regionBytes: number;
  private readonly random: Random;
  private readonly fills = new Array<number>(volumeRegions).fill(0);

  private constructor(uri: string, sizeBytes: number, random: Random) {
    this.uri = uri;
    this.regionBytes = sizeBytes / volumeRegions;
    this.random = random;
  }

  static async create(cloud: TestCloud, size: number, random: Random): Promise<Volume> {
    const machine = new LoopbackMember(cloud);
    await machine.call('volume-create', { name: 'filled', size });
    const { uri } = await machine.call('volume-export', { volume: 'filled' });
    return new Volume(uri, size, random);
  }

  writeHalf(): Promise<void> {
    const { fills, random, regionBytes } = this;
    return withNbd(this.uri, async (client) => {
      for (const region of fills.keys()) {
        if (random.below(2) === 0) continue;
        fills[region] = 1 + random.below(255);
        await client.write(region * regionBytes, Buffer.alloc(regionBytes, fills[region]));
      }
      await client.flush();
    });
  }

  checkAndTrimHalf(): Promise<void> {
    const { fills, random, regionBytes } = this;
    return withNbd(this.uri, async (client) => {
      for (const [region, fill] of fills.entries()) {
        const bytes = await client.read(region * regionBytes, regionBytes);
        expect(bytes.equals(Buffer.alloc(regionBytes, fill)), `region ${region}`).toBe(true);
        if (random.below(2) === 0) continue;
        await client.trim(region * regionBytes, regionBytes);
        fills[region] = 0;
      }
      await client.flush();
    });
  }
}
