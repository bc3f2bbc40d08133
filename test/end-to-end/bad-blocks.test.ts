/**
 * A stopped cloud on one disk gets zeroed blocks, at seeded places. Each round damages only one of
 * the two copies of what is vital, but several files at once, which saves starts.
 */
// @covers failover/ring-log membership/folder storage-node/store block-gateway/engine/map
// @slow
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededRandom } from '#common';
import { withNbd } from '../../bench/nbd-client.ts';
import { launcher, run, TestCloud } from '../support/cloud.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import { amazonS3, readObject } from './amazon-sdk.ts';
import { bytesOf, md5, mib, seed } from './test-data.ts';

const blockBytes = 4096;
const random = seededRandom(seed);
const objects = Array.from({ length: 16 }, (_, at) => ({
  Bucket: 'papers',
  Key: `object-${at}`,
  Body: bytesOf([100, 5000, 70_000, 2 * mib][at % 4] ?? 0),
}));
const TagSet = Array.from({ length: 40 }, (_, at) => ({ Key: `k${at}`, Value: 'v'.repeat(200) }));
const volume = bytesOf(24 * mib);
let cloud: TestCloud;
let uri: string;
const s3 = () => amazonS3(cloud.info.endpoints.s3, cloud.info.s3);
const intact = () => `${cloud.data}-intact`;
const copy = (from: string, to: string) => run('cp', ['-a', from, to]);

const writeVolume = () =>
  withNbd(uri, async (disk) => {
    for (let at = 0; at < volume.length; at += mib)
      await disk.write(at, volume.subarray(at, at + mib));
    await disk.flush();
  });

beforeAll(async () => {
  cloud = await TestCloud.start('bad-blocks', '', ['--only', 'storage']);
  await s3().createBucket({ Bucket: 'papers' });
  await s3().putBucketTagging({ Bucket: 'papers', Tagging: { TagSet } });
  for (const one of objects) await s3().putObject({ ...one, ServerSideEncryption: 'AES256' });
  await cloud.pileus(['user', 'create', 'shop', '--s3']);
  const machine = new LoopbackMember(cloud);
  await machine.call('volume-create', { name: 'disk', size: volume.length });
  ({ uri } = await machine.call('volume-export', { volume: 'disk' }));
  await writeVolume();
  await cloud.down();
  await copy(cloud.data, intact());
});
afterAll(() => cloud?.remove());

async function stopIntact() {
  await cloud.down();
  fs.rmSync(cloud.data, { recursive: true });
  await copy(intact(), cloud.data);
}

/** `choose` gets a file's content, and returns an offset in the block to fill, or -1. */
async function startDamaged(
  pattern: RegExp,
  choose: (content: Buffer) => number,
  { stop = stopIntact, fill = 0 } = {},
) {
  await stop();
  let count = 0;
  for (const name of fs.readdirSync(cloud.data, { recursive: true, encoding: 'utf8' })) {
    const path = join(cloud.data, name);
    if (!pattern.test(name) || !fs.lstatSync(path).isFile()) continue;
    const content = fs.readFileSync(path);
    const from = Math.floor(choose(content) / blockBytes) * blockBytes;
    if (from < 0) continue;
    fs.writeFileSync(path, content.fill(fill, from, Math.min(from + blockBytes, content.length)));
    count++;
  }
  expect(count).toBeGreaterThan(0);
  await cloud.restart();
}

const anywhere = (content: Buffer) => random.below(content.findLastIndex(Boolean) + 1 || 1);

/** Returns the number of lost objects, and of lost MiB of the volume. */
async function countLosses() {
  expect(await cloud.pileus(['user', 'list'])).toContain('shop');
  expect((await s3().getBucketTagging({ Bucket: 'papers' })).TagSet).toEqual(TagSet);
  const { stdout } = await run(launcher, ['verify', '--deep', '--data', cloud.data]);
  const named = objects.filter(({ Key }) => stdout.includes(`papers/${Key} `));
  for (const { Bucket, Key, Body } of objects) {
    const reading = readObject(s3(), { Bucket, Key });
    if (named.some((one) => one.Key === Key))
      await expect(reading).rejects.toThrow(
        /damaged|corrupt|internal error|aborted|socket hang up/i,
      );
    else expect(md5(await reading), Key).toBe(md5(Body));
  }
  let mebibytes = 0;
  await withNbd(uri, async (disk) => {
    for (let at = 0; at < volume.length; at += mib) {
      const bytes = await disk.read(at, mib).catch(() => void mebibytes++);
      if (bytes) expect(md5(bytes)).toBe(md5(volume.subarray(at, at + mib)));
    }
  });
  expect(stdout.includes('lost: volume disk')).toBe(mebibytes > 0);
  return { objects: named.length, mebibytes };
}

test('the database, the keys, the map and the indexes are repaired', async () => {
  await startDamaged(/^(?!kept\/|devices\/)|^devices\/.*(\/index\/|\.json$)/, anywhere);
  expect(await countLosses()).toEqual({ objects: 0, mebibytes: 0 });
});

test("the settings of a bucket and a volume's map have a second copy", async () => {
  const isOriginal = (content: Buffer, at: number) => content.subarray(at - 64, at).some(Boolean);
  const inMapOrTags = (content: Buffer) => {
    const map = content.indexOf('PVCK');
    return map > 0 && isOriginal(content, map) ? map : content.indexOf('v'.repeat(200));
  };
  // Zeroes would leave the start of the map's first spare intact.
  await startDamaged(/^devices\/.*\.log$/, inMapOrTags, { fill: 0xa5 });
  // The block may also hold the end of the segment before it in the log.
  expect((await countLosses()).mebibytes).toBeLessThanOrEqual(4);
});

test('a bad block of data loses only what it hit, and verify names that', async () => {
  let isVolumeHit = false;
  await startDamaged(/^kept\/|^devices\/(?!.*(index\/|\.json))/, (content) => {
    // Two devices could otherwise lose both copies of the volume's map.
    if (content.includes('PVCK')) return -1;
    if (!content.includes('PVSG')) return anywhere(content);
    if (isVolumeHit || content.length < 2 * mib) return -1;
    isVolumeHit = true;
    return mib;
  });
  const lost = await countLosses();
  expect(lost.objects).toBeGreaterThan(0);
  expect(lost.mebibytes).toBeGreaterThan(0);
  expect(lost.mebibytes).toBeLessThan(volume.length / mib / 2);
});

/** The offset of its header, and not of the header's second copy. */
function lastLongSegmentIn(content: Buffer): number {
  let at = content.lastIndexOf('PVSG');
  const isSpare = () => content.toString('latin1', at + blockBytes, at + blockBytes + 4) === 'PVSH';
  while (at > 0 && (isSpare() || content.readUInt32LE(at + 48) < mib))
    at = content.lastIndexOf('PVSG', at - 1);
  return at;
}

test('a volume opens after a crash, whichever block of its newest segments is bad', async () => {
  const crash = async () => {
    await stopIntact();
    await cloud.restart();
    await writeVolume();
    // The snapshot waits for the uploads.
    await cloud.pileus(['volume', 'snapshot', 'disk']);
    cloud.killNine();
  };
  let segments = 0;
  const inHeaderOrData = (content: Buffer) => {
    const header = lastLongSegmentIn(content);
    return header < 0 ? -1 : header + (segments++ % 2 === 0 ? blockBytes - 1 : mib / 2);
  };
  await startDamaged(/\.(blob|log)$/, inHeaderOrData, { stop: crash });
  const lost = await countLosses();
  expect(lost.mebibytes).toBeGreaterThan(0);
  expect(lost.mebibytes).toBeLessThan(volume.length / mib / 2);
  const { findings } = await new LoopbackMember(cloud).call('verify', { name: 'disk' });
  expect(findings.map(({ bytes }) => bytes !== undefined)).toEqual([true, true]);
});
