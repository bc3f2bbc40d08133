/** Compressed objects through the object service, over the real cluster client. */
// @slow
import { hash } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  giveBack,
  noObservers,
  type Random,
  seededRandom,
  silentLogger,
  systemClock,
  unlimitedMemory,
} from '#common';
import { seedsOf } from '#common/testing/cases';
import { noise } from '#common/testing/noise';
import { settingsWith } from '#common/testing/settings';
import { clusterSettings, codeOfId, createCluster } from '#quorum';
import { buildClusterRing, type ClassSurvey, growRing, parseRingSpec } from '#ring';
import { createMemoryDevice } from '#storage-node';
import { readFolderUsage } from '../containers/folder-usage.ts';
import { createObjectService } from '../create-service.ts';
import { findRow } from '../move-object.ts';
import { isCompressed, storedLengthOf } from '../rows/blob-entries.ts';
import { storageClassField } from '../rows/storage-class.ts';
import { objectSettings } from '../settings.ts';
import { frameBytes } from './frames.ts';

const classes = ['STANDARD', 'ONEZONE_IA', 'STANDARD_IA', 'GLACIER_IR'];
const text = Buffer.alloc(300_000, 'level=info message="request completed"\n');

const ids = [...Array(9).keys()];

/** Three SSDs and six hard disks. `ONEZONE_IA` has replicas on the latter. */
function ringOfClasses() {
  const devices = ids.map((id) => {
    return { id, region: 1, zone: id, ip: `10.0.0.${id + 1}`, port: 6200, device: 'd', weight: 1 };
  });
  const spec = parseRingSpec({ part_power: 4, replicas: 3, overload: 0, devices });
  const survey: ClassSurvey = {
    detected: new Map(ids.map((id) => [id, id < 3 ? 'ssd' : 'hdd'])),
    sizes: new Map(ids.map((id) => [id, 100])),
    neededBytes: { ssd: 0, hdd: 0 },
  };
  const growth = { widths: [3, 6], classes: survey };
  return growRing({ spec, old: buildClusterRing(spec), growth }, buildClusterRing);
}

const ring = ringOfClasses();

async function start({ compression = true, allRead = true, system = {} } = {}) {
  const shared = {
    clock: systemClock,
    random: seededRandom(4),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const cluster = createCluster({
    ...shared,
    metrics: createMetrics(),
    ring,
    devices: new Map(ids.map((id) => [id, createMemoryDevice()])),
    salt: seededRandom(3).bytes(16),
    coordinator: 1,
    settings: defaultsOf(clusterSettings),
  });
  const settings = settingsWith(objectSettings, {
    ...{ compression, blobBytesMax: 250_000, bodyBufferBytes: 65_536, partBytesMin: 1 },
    spareBodyBytes: 0,
    erasurePolicies: 'narrow=2+1 wide=4+2',
    classPolicies: 'STANDARD_IA=narrow GLACIER_IR=wide',
  });
  const service = createObjectService({
    ...{ ...shared, ...cluster, settings },
    deviceCount: () => ids.length,
    allReadCompressed: () => allRead,
  });
  onTestFinished(async () => {
    await service.close();
    await cluster.close();
  });
  const { container } = await service.containers.create({ account: 'a', name: 'c', system });
  const blobsOf = async (name: string) =>
    (await findRow(service.internals.context, { container, name }, undefined)).blobs;
  const read = async (name: string, offset: number, length: number) => {
    const pieces: Buffer[] = [];
    for await (const piece of (await service.objects.get({ container, name })).read(
      offset,
      length,
    )) {
      pieces.push(Buffer.from(piece));
      giveBack(piece);
    }
    return Buffer.concat(pieces);
  };
  return { ...service, cluster, container, blobsOf, read };
}

type Store = Awaited<ReturnType<typeof start>>;

/** Often at the edge of a frame. */
function drawOffset(random: Random, max: number): number {
  const offset = random.below(max + 1);
  const nearEdge = offset - (offset % frameBytes) + random.below(3) - 1;
  return random.below(2) === 0 ? offset : Math.max(0, Math.min(max, nearEdge));
}

/** Runs of text, zeroes and noise. */
function drawBody(random: Random): Buffer {
  const body = Buffer.alloc(1 + drawOffset(random, 600_000));
  for (let at = 0; at < body.length;) {
    const [length, kind] = [1 + random.below(200_000), random.below(4)];
    const run = noise(length, `${random.below(1e9)}`);
    if (kind >= 2) body.write(run.toString('hex', 0, length / 2), at);
    else if (kind === 1) run.copy(body, at);
    at += length;
  }
  return body;
}

function drawSource(random: Random, bytes: Buffer) {
  async function* chunks(): AsyncGenerator<Buffer> {
    for (let at = 0; at < bytes.length;) {
      const chunk = Buffer.from(bytes.subarray(at, at + 1 + drawOffset(random, 150_000)));
      at += chunk.length;
      yield chunk;
    }
  }
  const body = random.below(4) === 0 ? bytes : chunks();
  return { body, ...(random.below(3) > 0 && { length: bytes.length }) };
}

/** Writes `name` in one of the ways that make blobs or share them, and returns its bytes. */
async function writeSomehow(
  { objects, uploads, container }: Store,
  random: Random,
  { name, source }: { readonly name: string; readonly source: readonly [string, Buffer] },
): Promise<Buffer> {
  const system = { [storageClassField]: classes[random.below(classes.length)] ?? '' };
  const target = { container, name };
  const [from, original] = [await objects.get({ container, name: source[0] }), source[1]];
  const way = random.below(4);
  if (way === 0) {
    const bytes = drawBody(random);
    const { info } = await objects.put({ ...target, ...drawSource(random, bytes), system });
    expect([info.size, info.etag]).toEqual([bytes.length, hash('md5', bytes)]);
    return bytes;
  }
  if (way === 1) {
    const { uploadId } = await uploads.create(target, { system });
    const [own, offset] = [drawBody(random), drawOffset(random, original.length - 1)];
    const upload = { ...target, uploadId };
    const parts = [
      await uploads.putPart({ ...upload, number: 1, ...drawSource(random, own) }),
      await uploads.putPart({
        ...upload,
        number: 2,
        body: from.read(offset, original.length - offset),
      }),
    ];
    const contents = [own, original.subarray(offset)];
    expect(parts.map(({ etag }) => etag)).toEqual(contents.map((part) => hash('md5', part)));
    await uploads.complete({ ...upload, parts });
    return Buffer.concat(contents);
  }
  const { info } = await objects.copy({
    source: from,
    target,
    ...(way === 2 && { fields: { system } }),
  });
  expect(info.etag).toBe(hash('md5', original));
  if (way === 3)
    await objects.move(target, (present) => ({
      ...present,
      system: { ...present.system, ...system },
    }));
  return original;
}

test.each(seedsOf({ usual: 2, all: 100 }))(
  'ranges, parts, copies and transitions equal their originals, with seed %i',
  async (seed) => {
    const random = seededRandom(seed);
    const store = await start({ system: seed % 2 === 0 ? { versioning: 'enabled' } : {} });
    const { container } = store;
    await store.objects.put({ container, name: 'first', body: text });
    const written: (readonly [string, Buffer])[] = [['first', text]];
    const compressedIn = new Set<number | string | undefined>();
    for (let step = 0; step < 30; step++) {
      const [name, source = ['first', text]] = [`${step}`, written[random.below(written.length)]];
      const bytes = await writeSomehow(store, random, { name, source });
      written.push([name, bytes]);
      const ranges = Array.from({ length: 5 }, () => drawOffset(random, bytes.length)).map(
        (offset) => [offset, offset + drawOffset(random, bytes.length - offset)] as const,
      );
      for (const [from, to] of [[0, bytes.length] as const, ...ranges])
        if (!(await store.read(name, from, to - from)).equals(bytes.subarray(from, to)))
          expect.fail(`object ${name} differs between ${from} and ${to}`);
      for (const blob of await store.blobsOf(name)) {
        expect((await store.cluster.blobs.stat(blob.id))?.length).toBe(storedLengthOf(blob));
        const place = codeOfId(blob.id)?.k ?? store.cluster.blobs.classes?.classOf(blob.id);
        if (isCompressed(blob)) compressedIn.add(place);
      }
    }
    expect(compressedIn).not.toContain(undefined);
    expect(compressedIn.size).toBeGreaterThan(2);
    const { bytes } = await store.containers.holdings(container);
    expect(bytes).toBe(written.reduce((sum, [, body]) => sum + body.length, 0));
  },
);

test.each([
  ['noise', { body: noise(300_000, 'video') }],
  ['a raw disk image', { name: 'disks/Debian.RAW' }],
  ['a segment of a raw disk image', { name: 'debian.raw/slo/1700000000.5/600/300/00000001' }],
  ['an encrypted object', { isEncrypted: true }],
  ['an object in a cloud that has switched it off', { compression: false }],
  ['an object while a machine runs an earlier release', { allRead: false }],
])('%s is not compressed', async (_, options) => {
  const { name, body, isEncrypted, ...settings } = {
    name: 'o',
    body: text,
    isEncrypted: false,
    ...options,
  };
  const store = await start(settings);
  const key = isEncrypted && { encryption: await store.encryption.forWrite({ kind: 'AES256' }) };
  await store.objects.put({ container: store.container, name, body, ...key });
  expect((await store.blobsOf(name)).map(isCompressed)).toEqual([false, false]);
});

test('a volume cannot pin a compressed object, and so copies it', async () => {
  const { objects, containers, container } = await start();
  const pins = (await containers.create({ account: 'service', name: 'volumes' })).container;
  const pin = async (name: string) => {
    await objects.put({ container, name, body: text });
    return await objects.hold({
      sources: [{ container, name }],
      target: { container: pins, name },
    });
  };
  expect(await pin('disk')).toBeUndefined();
  expect(await pin('disk.raw')).toHaveLength(2);
});

test('a copy shares compressed blobs, unless it is named as a raw disk', async () => {
  const { objects, container, blobsOf, read } = await start();
  await objects.put({ container, name: 'disk', body: text });
  const source = await objects.get({ container, name: 'disk' });
  for (const name of ['other', 'disk.raw'])
    await objects.copy({ source, target: { container, name } });
  const idsOf = async (name: string) => (await blobsOf(name)).map(({ id }) => id);
  expect(await idsOf('other')).toEqual(await idsOf('disk'));
  expect((await blobsOf('disk.raw')).map(isCompressed)).toEqual([false, false]);
  expect((await read('disk.raw', 0, text.length)).equals(text)).toBe(true);
});

test('the saving is that of the blobs, for a bucket and for its folders', async () => {
  const store = await start();
  const { container } = store;
  await store.objects.put({ container, name: 'logs/a', body: text });
  await store.objects.put({ container, name: 'videos/a', body: noise(100_000, 'video') });
  const blobs = await store.blobsOf('logs/a');
  const saved = blobs.reduce((left, blob) => left - storedLengthOf(blob), text.length);
  expect(saved).toBeGreaterThan(0.99 * text.length);
  expect(await store.countSaving(container)).toEqual({
    objects: 2,
    bytes: 400_000,
    saved_bytes: saved,
    is_complete: true,
  });
  const { folders } = await readFolderUsage(store, container, { prefix: '' });
  expect(folders.map(({ saved_bytes }) => saved_bytes)).toEqual([saved, undefined]);
});
