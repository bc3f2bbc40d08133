/** Rings over several machines and regions, one of which is down, frozen, slow or distant. */
import { describe, expect, it } from 'vitest';
import { buildClusterRing, JointRing, parseRingSpec, Ring } from '#ring';
import type { BlobOptions, BlobRef, Blobs, ChunkRelease } from './blobs.ts';
import { codeOfId } from './erasure/code.ts';
import { fragmentPlacement } from './erasure/fragment-ring.ts';
import type { ClusterSettings } from './settings.ts';
import { type Faults, TestReplicas, thrownBy } from './testing/world.ts';

const mebibyte = 1_048_576;
const code = { k: 4, m: 2 };
const body = Buffer.alloc(mebibyte, 'the body of a blob');
const value = { meta: Buffer.from('value'), body: Buffer.alloc(0), bytes: 1 };
const refOf = (at: number) => ({ table: 'rows', partition: `p${at}`, sort: 'name' });
const several = [0, 1, 2, 3, 4, 5];

interface Shape {
  /** The region of each machine. */
  readonly regions: readonly number[];
  /** The zone of each machine; by default each disk has its own. */
  readonly zones?: readonly number[];
  readonly disks?: number;
  readonly settings?: Partial<ClusterSettings>;
}

function cloudOf({ regions, zones, disks = 2, settings = {} }: Shape) {
  const devices = Array.from({ length: regions.length * disks }, (_, id) => {
    const port = Math.floor(id / disks);
    return {
      id,
      region: regions[port],
      zone: zones?.[port] ?? id,
      ip: 'host',
      port,
      device: 'd',
      weight: 1,
    };
  });
  const spec = parseRingSpec({ part_power: 4, replicas: 3, devices });
  const ring = buildClusterRing(spec, undefined, { majorityOn: 'host:0' });
  const world = new TestReplicas({ ring, settings, devices: devices.length });
  const disksOf = (machine: number) => world.devices.slice(machine * disks, (machine + 1) * disks);
  const set = (machine: number, faults: Partial<Faults>) => {
    for (const disk of disksOf(machine)) Object.assign(disk.faults, faults);
  };
  const contact = (machine: number, isResponsive: boolean, roundTripMs = 0) => {
    for (const { service } of disksOf(machine))
      service.contact = { isResponsive, roundTripMs, sinceUs: 0 };
  };
  const timed = async (work: () => Promise<unknown>) => {
    const startMs = world.clock.monotonicMs();
    await world.run(work());
    return world.clock.monotonicMs() - startMs;
  };
  return { ...world.cluster(), world, ring, disksOf, set, contact, timed };
}

async function streamed(blobs: Blobs, options: BlobOptions = {}, chunks = 1): Promise<BlobRef> {
  const writer = await blobs.open(options);
  for (let chunk = 0; chunk < chunks; chunk++) await writer.append([body]);
  return writer.commit();
}

/** The distinct outcomes of every kind of write, over several partitions. */
async function outcomes({ world, tables, blobs }: ReturnType<typeof cloudOf>): Promise<string[]> {
  const writes = several.flatMap((at) => [
    tables.put(refOf(at), value),
    tables.put(refOf(at + 10), value),
    blobs.put([body]),
    streamed(blobs),
  ]);
  return [...new Set((await world.run(Promise.allSettled(writes))).map(({ status }) => status))];
}

describe('quorums', () => {
  it('need two machines of three', async () => {
    const cloud = cloudOf({ regions: [1, 1, 1] });
    cloud.set(2, { down: true });
    expect(await outcomes(cloud)).toEqual(['fulfilled']);
    cloud.set(1, { down: true });
    expect(await outcomes(cloud)).toEqual(['rejected']);
  });

  it('need two regions of three', async () => {
    const cloud = cloudOf({ regions: [1, 1, 1, 2, 3] });
    cloud.set(4, { down: true });
    expect(await outcomes(cloud)).toEqual(['fulfilled']);
    cloud.set(3, { down: true });
    expect(await outcomes(cloud)).toEqual(['rejected']);
  });

  it('need two racks of three', async () => {
    const cloud = cloudOf({ regions: [1, 1, 1, 1, 1, 1], zones: [1, 1, 2, 2, 3, 3] });
    for (const machine of [4, 5]) cloud.set(machine, { down: true });
    expect(await outcomes(cloud)).toEqual(['fulfilled']);
    for (const machine of [2, 3]) cloud.set(machine, { down: true });
    expect(await outcomes(cloud)).toEqual(['rejected']);
  });

  it('of fragments leave k outside any rack, although one device is slow', async () => {
    const zones = [1, 1, 2, 2, 3, 3];
    const { world, blobs } = cloudOf({ regions: zones.map(() => 1), zones, disks: 1 });
    world.device(0).faults.delayMsMax = 500;
    await world.run(blobs.put([body.subarray(0, 100_000)], { code }));
    const stored = world.devices.map(({ memory }) => memory.listBlobs({ limit: 10 }));
    expect((await Promise.all(stored)).map(({ length }) => length)).toEqual([1, 1, 1, 1, 1, 1]);
  });

  it.each([
    [1, 'fulfilled'],
    [0, 'rejected'],
  ])('need the first machine and not its spare (machine %i down)', async (machine, outcome) => {
    const cloud = cloudOf({ regions: [1, 1], disks: 3 });
    cloud.set(machine, { down: true });
    expect(await outcomes(cloud)).toEqual([outcome]);
  });

  it.each([[[1]], [[1, 1, 1]]])('of rows use no other disk of a machine (%j)', async (regions) => {
    const { world, tables } = cloudOf({ regions, disks: 4 });
    await world.run(tables.put(refOf(0), value));
    const primaries = world.devices.filter(({ calls }) => calls.has('acceptRow'));
    expect(primaries).toHaveLength(3);
    for (const { faults } of primaries.slice(1)) faults.down = true;
    const put = world.run(tables.put(refOf(0), value));
    await expect(put).rejects.toMatchObject({ code: 'no-quorum' });
  });

  it('replace a failed disk by another of its machine, where reads find the blob', async () => {
    const { world, blobs, set } = cloudOf({ regions: [1, 1, 1], disks: 6 });
    set(1, { down: true });
    world.device(12).faults.down = true;
    const puts = Array.from({ length: 40 }, () => blobs.put([Buffer.from('x')]));
    const stored = await world.run(Promise.all(puts));
    set(0, { down: true });
    for (const { id } of stored) expect(await world.run(blobs.read(id, 0, 1))).toHaveLength(1);
  });

  it('survive a machine between whose disks replicas are moving', async () => {
    const cloud = cloudOf({ regions: [1, 1, 1] });
    const { ring, world, tables } = cloud;
    const rows = ring.rows.map((row) => row.map((id) => (id < 2 ? 1 - id : id)));
    const after = new Ring({ ...ring, rows });
    const devices = new Map(world.devices.map(({ service }, id) => [id, service]));
    await cloud.follow(new JointRing(ring, after), devices);
    cloud.set(0, { down: true });
    cloud.contact(0, false);
    expect(await outcomes(cloud)).toEqual(['fulfilled']);
    cloud.set(0, { down: false });
    cloud.contact(0, true);
    cloud.set(1, { down: true });
    expect(await world.run(tables.get(refOf(10)))).toMatchObject({ meta: value.meta });
  });
});

describe('4+2', () => {
  it.each([
    { machines: 3, faults: {}, isCoded: true },
    { machines: 3, faults: { down: true }, isCoded: false },
    { machines: 3, faults: { hanging: true }, isCoded: false },
    { machines: 4, faults: { down: true }, isCoded: true },
  ])('is written and survives another machine: %j', async ({ machines, faults, isCoded }) => {
    const whole = (blobs: Blobs) => blobs.put([body], { code });
    for (const write of [whole, (blobs: Blobs) => streamed(blobs, { code })]) {
      const { world, blobs, set } = cloudOf({ regions: Array(machines).fill(1) });
      set(2, faults);
      const startMs = world.clock.monotonicMs();
      const { id } = await world.run(write(blobs));
      expect(world.clock.monotonicMs() - startMs).toBeLessThan(1500);
      expect(codeOfId(id) !== undefined).toBe(isCoded);
      set(0, { down: true });
      expect((await world.run(blobs.read(id, 0, mebibyte))).equals(body)).toBe(true);
      set(1, { down: true });
      set(2, { down: true, hanging: false });
      expect(await thrownBy(world.run(write(blobs)))).toMatchObject({ code: 'no-quorum' });
    }
  });

  it('has two fragments in each of three regions', () => {
    const { ring } = cloudOf({ regions: [1, 1, 1, 2, 3], disks: 3 });
    const { primariesOf } = fragmentPlacement(ring, 6);
    for (const at of several) {
      const regions = primariesOf(at << 28).map((id) => ring.device(id).region);
      expect(regions.sort()).toEqual([1, 1, 2, 2, 3, 3]);
    }
  });
});

describe('a straggler', () => {
  it.each([
    { faults: { hanging: true }, settings: { blobLagBytesMax: mebibyte } },
    { faults: { hanging: true }, settings: { blobLagTotalBytesMax: mebibyte } },
    { faults: { delayMsMax: 600 }, settings: { blobLagBytesMax: mebibyte } },
  ])('delays streams by one grace period: %j', async ({ faults, settings }) => {
    const { blobs, set, timed } = cloudOf({ regions: [1, 1, 1], disks: 1, settings });
    set(2, faults);
    expect(await timed(() => streamed(blobs, {}, 8))).toBeLessThan(1100);
    expect(await timed(() => streamed(blobs, {}, 8))).toBeLessThan(150);
    expect(await timed(async () => (await blobs.open()).abort())).toBe(0);
  });

  it.each([
    { bytesPerMs: 50_000, isDropped: false },
    { bytesPerMs: 10_000, isDropped: true },
  ])(
    'is distinguished from a busy machine by its throughput: %j',
    async ({ bytesPerMs, isDropped }) => {
      const settings = { blobLagTotalBytesMax: 65_536, inFlightBytesMax: mebibyte };
      const { world, blobs, set, contact } = cloudOf({ regions: [1, 1, 1], disks: 1, settings });
      for (const machine of [1, 2]) contact(machine, true);
      world.device(1).service.uploadBytesPerMs = 100_000;
      world.device(2).service.uploadBytesPerMs = bytesPerMs;
      set(2, { delayMsMax: 900 });
      await world.run(Promise.all([0, 1, 2].map(() => streamed(blobs, {}, 6))));
      expect(world.clock.monotonicMs() < 1100).toBe(isDropped);
      expect((world.device(2).calls.get('append') ?? 0) < 18).toBe(isDropped);
    },
  );

  it.each([
    { delayMsMax: 200, isDropped: false },
    { delayMsMax: 450, isDropped: true },
  ])('is distinguished from a busy local disk by its pauses: %j', async (one) => {
    const settings = { blobLagTotalBytesMax: 65_536 };
    const { world, blobs, set } = cloudOf({ regions: [1, 1, 1], disks: 1, settings });
    set(2, { delayMsMax: one.delayMsMax });
    await world.run(streamed(blobs, {}, 30));
    expect((world.device(2).calls.get('append') ?? 0) < 30).toBe(one.isDropped);
  });

  it('releases the chunks that it was never sent', async () => {
    const settings = { blobLagBytesMax: mebibyte };
    const { world, blobs, set } = cloudOf({ regions: [1, 1, 1], disks: 1, settings });
    set(2, { hanging: true });
    const writer = await world.run(blobs.open());
    let released = 0;
    for (let n = 0; n < 4; n++) await world.run(writer.append([body], () => released++));
    await world.run(writer.commit());
    expect(released).toBe(4);
  });

  it('later receives the blob that it was dropped from', async () => {
    const settings = { blobLagBytesMax: mebibyte };
    const { world, blobs, set, health } = cloudOf({ regions: [1, 1, 1], disks: 1, settings });
    set(2, { delayMsMax: 600 });
    await world.run(streamed(blobs, {}, 8));
    expect(health().repairsPending).toBeGreaterThan(0);
    await world.run(world.clock.sleep(12_000));
    expect(await world.device(2).memory.status()).toMatchObject({ blobs: 1 });
  });

  it("delays neither a conflicting write, nor a missing blob, nor a buffer's release", async () => {
    const { world, tables, blobs, set, contact, timed } = cloudOf({ regions: [1, 1, 1], disks: 1 });
    await world.run(world.cluster(60_000_000).tables.put(refOf(0), value));
    set(2, { hanging: true });
    contact(2, true);
    // The straggler may have accepted the first attempt, which the others then refute.
    expect(await timed(() => tables.put(refOf(0), value))).toBeLessThan(1100);
    expect(await timed(() => tables.put(refOf(0), value))).toBeLessThan(200);
    expect(await timed(() => blobs.stat('ab'.repeat(16)))).toBeLessThan(200);
    const released = Promise.withResolvers<ChunkRelease>();
    await world.run(blobs.put([body], { onReleased: released.resolve }));
    expect(await timed(() => released.promise)).toBeLessThan(200);
    expect(await released.promise).toBe('unknown');
  });
});

it('reads bodies from the nearest replica, also when its disk is busy', async () => {
  const { world, blobs, set, contact, disksOf } = cloudOf({ regions: [1, 2, 3] });
  contact(0, true, 100);
  contact(2, true, 100);
  set(1, { delayMsMax: 40 });
  for (const _ of several) {
    const { id } = await world.run(blobs.put([body]));
    await world.run(world.clock.sleep(100));
    await world.run(blobs.read(id, 0, 10));
  }
  const far = [...disksOf(0), ...disksOf(2)];
  expect(far.filter(({ calls }) => calls.has('readBlob'))).toEqual([]);
});

describe('a full disk', () => {
  const storedOn = async ({ world }: ReturnType<typeof cloudOf>) => {
    await world.run(world.clock.sleep(100));
    const counts = await Promise.all(world.devices.map(({ memory }) => memory.status()));
    return counts.reduce((sum, { blobs }) => sum + blobs, 0);
  };

  it.each([{}, { code }])(
    'leaves no copy on a handoff when the blob is deleted: %o',
    async (how) => {
      const cloud = cloudOf({ regions: [1, 1, 1], disks: 3 });
      const { world, blobs } = cloud;
      world.device(0).memory.setState('full');
      const refs = await world.run(Promise.all(several.map(() => blobs.put([body], how))));
      expect(await storedOn(cloud)).toBe(several.length * ('code' in how ? 6 : 3));
      await world.run(Promise.all(refs.map(({ id }) => blobs.delete(id))));
      expect(await storedOn(cloud)).toBe(0);
    },
  );

  it.each(['put', 'stream'])('costs no fragments when a %s falls back to replicas', async (how) => {
    const cloud = cloudOf({ regions: [1, 1, 1] });
    const { world, blobs } = cloud;
    const write = () =>
      world.run(how === 'put' ? blobs.put([body], { code }) : streamed(blobs, { code }));
    const sent = () =>
      world.devices.reduce(
        (sum, { calls }) => sum + (calls.get('putBlob') ?? 0) + (calls.get('openBlob') ?? 0),
        0,
      );
    world.device(0).memory.setState('full');
    expect(codeOfId((await write()).id)).toBeUndefined();
    expect(await storedOn(cloud)).toBe(3);
    expect(sent()).toBeOneOf([3, 4]);
    world.device(0).memory.setState('ok');
    await world.run(world.clock.sleep(20_000));
    expect(codeOfId((await write()).id)).toEqual(code);
  });
});
