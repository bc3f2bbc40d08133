/**
 * Writes under power losses and a disk replacement, with repair in between. Afterwards the
 * primaries are identical and have every acknowledged write, and the handoff is empty. `./pileus
 * test --kind sim --seed N` replays a seed.
 */
// @slow
import { expect, test } from 'vitest';
import { seedsOf } from '#common/testing/cases';
import { ClusterFixture } from './cluster-fixture.ts';

const lives = 4;
const names = 10;
const fixed = process.env.PILEUS_TEST_SEED;
const seeds = fixed === undefined ? seedsOf({ usual: 8, all: 20 }) : [Number(fixed)];

class Story {
  readonly world: ClusterFixture;
  /** The last acknowledged value, and those that may have taken effect since. */
  readonly rows = new Map<string, { settled: string; possible: string[] }>();
  readonly blobs: string[] = [];
  private written = 0;

  constructor(world: ClusterFixture) {
    this.world = world;
  }

  ref(name: string) {
    return { table: 'object', partition: 'container', sort: name };
  }

  private async write(name: string): Promise<void> {
    const { tables, blobs } = this.world.cluster;
    if (this.world.random.below(4) === 0) {
      this.blobs.push((await blobs.put([Buffer.from(name), Buffer.alloc(5000, 1)])).id);
      return;
    }
    const known = this.rows.get(name) ?? { settled: '', possible: [] };
    this.rows.set(name, known);
    const content = this.world.random.below(5) === 0 ? '' : `${name}#${++this.written}`;
    known.possible.push(content);
    const value = { meta: Buffer.from(content), bytes: 1, body: Buffer.alloc(0) };
    if (content === '') await tables.delete(this.ref(name));
    else await tables.put(this.ref(name), value);
    known.settled = content;
    known.possible = [];
  }

  /** Each key has one writer. The devices in `off` lose power at a random point. */
  async live(off: readonly number[]): Promise<void> {
    const writers = Array.from({ length: names }, async (_, at) => {
      for (let turn = 0; turn < 4; turn++) await this.write(`name-${at}`);
    });
    const ended = Promise.allSettled(writers);
    for (let steps = this.world.random.below(40); steps > 0; steps--)
      await this.world.clock.advance(0.01);
    this.world.powerOff(off);
    await this.world.settle(ended);
  }

  /** `device` alone must have a value that a reader may see. */
  async check(device: number): Promise<string[]> {
    const wrong: string[] = [];
    const service = this.world.deviceAt(device);
    const { hasher } = this.world;
    const hash = hasher.ofPartition('object', 'container');
    for (const [name, { settled, possible }] of this.rows) {
      const read = service.readRow({ ...this.ref(name), hash }, { body: false });
      const row = await this.world.settle(read);
      const found = row === undefined || row.deleted ? '' : row.meta.toString();
      if (found !== settled && !possible.includes(found))
        wrong.push(`${name} on ${device}: ${found}, not ${settled}`);
    }
    for (const id of this.blobs) {
      const read = service.readBlob({ id, hash: hasher.ofBlob(id) }, 0, 10_000);
      const bytes = await this.world.settle(read.catch(() => Buffer.alloc(0)));
      if (bytes.length < 5000) wrong.push(`blob ${id} on ${device}: ${bytes.length} bytes`);
    }
    return wrong;
  }
}

test.each(seeds)(
  'primaries converge, and each has all acknowledged writes, seed %i',
  async (seed) => {
    const world = new ClusterFixture(seed);
    await world.powerOn();
    const story = new Story(world);
    const replicator = world.replicator();
    for (let life = 0; life < lives; life++) {
      const off = world.random.below(4);
      await story.live([off]);
      // A pass while a device is down must not spread or delete data that depends on that device.
      if (world.random.below(2) === 0) await world.settle(replicator.runOnce());
      if (life % 2 === 1) world.replaceDisk(off);
      await world.powerOn();
      await world.settle(replicator.runOnce());
      await world.settle(replicator.runOnce());
      expect(new Set(await world.digests()).size, `seed ${seed}`).toBe(1);
      for (const device of [0, 1, 2]) expect(await story.check(device), `seed ${seed}`).toEqual([]);
      const kept = await world.settle(world.deviceAt(3).listBlobs({ limit: 1000 }));
      expect(kept, `seed ${seed}`).toEqual([]);
      const everything = { what: 'partitions', from: 0, until: 2 ** 32, limit: 10 } as const;
      const left = await world.settle(world.deviceAt(3).survey(everything));
      expect(left.partitions, `seed ${seed}`).toEqual([]);
    }
    expect(replicator.status().irreparable).toEqual([]);
  },
);
