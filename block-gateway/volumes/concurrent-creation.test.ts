/**
 * Two controllers create one volume, and each stalls at any row write. The first may see a write
 * fail although it took effect. Once either reports success, the volume must persist. The same
 * holds when one creates a clone while the other deletes its source.
 */
// @slow
import { expect, it } from 'vitest';
import {
  createMetrics,
  Failure,
  isFailure,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import type { Tables } from '#quorum';
import { casesOf } from '../../common/testing/cases.ts';
import { listPins } from '../engine/points/pin-rows.ts';
import { compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import type { CreateVolume } from './service.ts';
import { createVolumes, type VolumesOfGateway } from './volumes.ts';

const blockBytes = 4096;
const sizeBytes = 2 ** 18;
const id = '6f1c2a52-7d0e-4a57-9a3b-0c5d1e2f3a4b';
const source = '0b7e1c1e-52f4-4d0a-8c55-3f0f6c9d2a11';
const clone = 'c3d9a0f4-6b1e-4f7a-8d25-9e0b4a7c1d36';

async function* stream() {
  yield Buffer.alloc(blockBytes, 0x11);
}

const sources = {
  stream: () => ({ stream: stream() }),
  volume: () => ({ volume: source }),
  snapshot: () => ({ volume: source, snapshot: 's' }),
  'sealed volume': () => ({ volume: source }),
} satisfies Record<string, () => CreateVolume['from']>;
type Kind = keyof typeof sources;

/** Steps are the moments before and after each write. */
class Stall {
  isReached = false;
  private readonly gate = Promise.withResolvers<void>();
  private left: number;
  private readonly fails: boolean;

  constructor(step: number, fails = false) {
    this.left = step;
    this.fails = fails;
  }

  over(tables: Tables): Tables {
    const around = async <T>(write: () => Promise<T>): Promise<T> => {
      await this.step();
      const done = await write();
      await this.step();
      return done;
    };
    return {
      ...tables,
      put: (...args) => around(() => tables.put(...args)),
      update: (...args) => around(() => tables.update(...args)),
      delete: (...args) => around(() => tables.delete(...args)),
    };
  }

  end(): void {
    this.left = -1;
    this.gate.resolve();
  }

  private async step(): Promise<void> {
    if (this.left-- !== 0) return;
    this.isReached = true;
    await this.gate.promise;
    if (this.fails) throw new Failure('unreachable', 'no-quorum', 'Too few devices answered');
  }
}

class Race {
  private readonly store = new MemoryStore();
  private readonly clock = new VirtualClock();
  private readonly kind: Kind;
  private gateways = 0;
  private isUsed = false;

  constructor(kind: Kind) {
    this.kind = kind;
  }

  /** Runs each up to its stall, then both to the end. Each returns whether the volume exists. */
  private async interleave(
    stalls: readonly Stall[],
    works: readonly ((volumes: VolumesOfGateway) => Promise<boolean>)[],
  ) {
    await this.at((volumes) => this.makeSource(volumes));
    const makers = [];
    for (const [at, stall] of stalls.entries()) {
      const volumes = await this.gateway(stall.over(this.store.tables));
      const maker = { stall, volumes, outcome: undefined as boolean | undefined };
      makers.push(maker);
      void works[at]?.(volumes).then((isThere) => {
        maker.outcome = isThere;
      });
      await this.until(() => stall.isReached || maker.outcome !== undefined);
      if (maker.outcome === true) await this.use();
    }
    for (const maker of makers) {
      maker.stall.end();
      await this.until(() => maker.outcome !== undefined);
      if (maker.outcome === true) await this.use();
    }
    return makers;
  }

  async besideDeletion(stalls: readonly Stall[], isFirst: boolean): Promise<void> {
    const remove = (volumes: VolumesOfGateway) =>
      this.kind === 'snapshot'
        ? volumes.deleteSnapshot(source, 's')
        : volumes.delete(source, { cascade: true });
    const works = [
      (volumes: VolumesOfGateway) => this.create(volumes),
      (volumes: VolumesOfGateway) => isDone(remove(volumes)).then(() => false),
    ];
    const makers = await this.interleave(stalls, isFirst ? works : works.toReversed());
    await this.at((volumes) => isDone(volumes.delete(source, { cascade: true })));
    if (this.isUsed) expect(await this.at(firstBytes)).toEqual([0x11, 0x99]);
    await this.at((volumes) => isDone(volumes.delete(id)));
    expect(await listPins(this.store.tables, source)).toEqual([]);
    for (const { volumes } of makers) await volumes.close();
  }

  async twice(stalls: readonly Stall[]): Promise<void> {
    const create = (volumes: VolumesOfGateway) => this.create(volumes);
    const makers = await this.interleave(stalls, [create, create]);
    expect(await this.at((volumes) => this.create(volumes))).toBe(true);
    await this.use();
    await this.at((volumes) => volumes.delete(source, { cascade: true }));
    expect(await this.at(listed)).toEqual([id]);
    expect(await this.at(firstBytes)).toEqual([0x11, 0x99]);
    await this.at((volumes) => volumes.delete(id));
    expect(await listPins(this.store.tables, source)).toEqual([]);
    for (const { volumes } of makers) await volumes.close();
  }

  /** Stalls the deletion of a cloned volume, while another controller deletes and recreates it. */
  async afterStalledDeletion(stall: Stall): Promise<void> {
    const request = { name: 'v', project: 'p', sizeBytes };
    await this.at(async (volumes) => {
      await this.makeSource(volumes);
      await this.create(volumes);
      await volumes.create({ ...request, id: clone, from: { volume: id } });
    });
    const volumes = await this.gateway(stall.over(this.store.tables));
    let isOver = false;
    void isDone(volumes.delete(id, { cascade: true })).then(() => {
      isOver = true;
    });
    await this.until(() => stall.isReached || isOver);
    await this.at(async (other) => {
      await isDone(other.delete(id, { cascade: true }));
      await other.delete(clone);
      expect(await this.create(other)).toBe(true);
      await other.snapshot(id, { id: 'new' });
    });
    await this.use();
    stall.end();
    await this.until(() => isOver);
    await volumes.close();
    expect(await this.at(firstBytes)).toEqual([0x11, 0x99]);
    expect(await listPins(this.store.tables, id)).toMatchObject([{ id: 'new', state: 'live' }]);
    expect(await this.at(listed)).toEqual([source, id]);
  }

  private async gateway(tables = this.store.tables): Promise<VolumesOfGateway> {
    const number = ++this.gateways;
    return await createVolumes({
      tables,
      blobs: this.store.blobs,
      disk: new MemoryDisk(),
      folder: '/log',
      clock: this.clock,
      random: seededRandom(number),
      gateway: `g${number}`,
      settings: smallSettings,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      metrics: createMetrics(),
      compress: compressSync,
    });
  }

  /** Runs `work` at a temporary gateway. */
  private async at<T>(work: (volumes: VolumesOfGateway) => Promise<T>): Promise<T> {
    // Lets the controllers close their idle volumes.
    await this.clock.advance(3 * smallSettings.idleCloseMs);
    const volumes = await this.gateway();
    let isOver = false;
    const outcome = work(volumes).finally(() => volumes.close());
    void Promise.allSettled([outcome]).then(() => {
      isOver = true;
    });
    await this.until(() => isOver);
    return await outcome;
  }

  private async until(holds: () => boolean): Promise<void> {
    while (!holds()) await this.clock.advance(100);
  }

  private async makeSource(volumes: VolumesOfGateway): Promise<void> {
    const request = { id: source, name: 'source', project: 'p', sizeBytes };
    const sealed = this.kind === 'sealed volume';
    await volumes.create({ ...request, sealed, from: sources.stream() });
    if (this.kind === 'snapshot') await volumes.snapshot(source, { id: 's' });
  }

  private create(volumes: VolumesOfGateway): Promise<boolean> {
    const from = sources[this.kind]();
    return isDone(volumes.create({ id, name: 'v', project: 'p', sizeBytes, from }));
  }

  private async use(): Promise<void> {
    if (this.isUsed) return;
    this.isUsed = true;
    await this.at(async (volumes) => {
      const { volume, release } = await volumes.open(id);
      await volume.write(blockBytes, Buffer.alloc(blockBytes, 0x99), 0, blockBytes);
      await volume.settle();
      release();
    });
  }
}

async function firstBytes(volumes: VolumesOfGateway): Promise<unknown[]> {
  const { volume, release } = await volumes.open(id);
  const blocks = Buffer.alloc(2 * blockBytes);
  await volume.read(0, blocks.length, blocks, 0);
  release();
  return [blocks[0], blocks[blockBytes]];
}

async function listed(volumes: VolumesOfGateway): Promise<string[]> {
  return (await volumes.list('p')).entries.map((entry) => entry.id);
}

async function isDone(work: Promise<unknown>): Promise<boolean> {
  try {
    await work;
    return true;
  } catch (error) {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    return false;
  }
}

/** The first stalls at every step, and the second at a sample that varies with `shift`. */
async function atAllSteps(
  { fails, shift }: { fails: boolean; shift: number },
  race: (stalls: readonly Stall[]) => Promise<void>,
) {
  const stride = casesOf({ usual: 17, all: 1 });
  let one = 0;
  for (let two = shift % stride; ;) {
    const stalls = [new Stall(one, fails), new Stall(two)] as const;
    await race(stalls).catch((cause: unknown) => {
      throw new Error(`stalled at steps ${one} and ${two}`, { cause });
    });
    if (!stalls[0].isReached) break;
    [one, two] = stalls[1].isReached
      ? [one, two + stride]
      : [one + 1, (5 * (one + 1) + shift) % stride];
  }
  expect(one).toBeGreaterThan(4);
}

const kinds = Object.keys(sources) as Kind[];

it.each(kinds.flatMap((kind) => [false, true].map((fails) => ({ kind, fails }))))(
  'a volume from a $kind persists once it is created (a write fails: $fails)',
  ({ kind, fails }) =>
    atAllSteps({ fails, shift: 2 * kinds.indexOf(kind) + Number(fails) }, (stalls) =>
      new Race(kind).twice(stalls),
    ),
);

it.each(kinds.slice(1).flatMap((kind) => [false, true].map((isFirst) => ({ kind, isFirst }))))(
  'a clone of a $kind that is being deleted is intact or rejected (clone first: $isFirst)',
  ({ kind, isFirst }) =>
    atAllSteps({ fails: false, shift: kinds.indexOf(kind) }, (stalls) =>
      new Race(kind).besideDeletion(stalls, isFirst),
    ),
);

it('a stalled deletion does not affect a new volume with the same ID', async () => {
  let step = 0;
  for (let isReached = true; isReached; step++) {
    const stall = new Stall(step);
    await new Race('volume').afterStalledDeletion(stall).catch((cause: unknown) => {
      throw new Error(`stalled at step ${step}`, { cause });
    });
    isReached = stall.isReached;
  }
  expect(step).toBeGreaterThan(4);
});
