/** A test fixture: a gateway on virtual time that can crash at any disk or cluster operation. */
import { zstdCompressSync } from 'node:zlib';
import {
  defaultsOf,
  Failure,
  MemoryDisk,
  MemoryKept,
  noObservers,
  type Random,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
  type WorkObservers,
} from '#common';
import { createEngine, type Engine } from '../engine/engine.ts';
import { encodeHead, headRef } from '../engine/head/head.ts';
import type { Compress } from '../engine/segments/compression.ts';
import { type BlockGatewaySettings, blockGatewaySettings } from '../settings.ts';
import { MemoryStore } from './memory-store.ts';

/** Small segments, so that few writes reach every path. */
export const smallSettings: BlockGatewaySettings = {
  ...defaultsOf(blockGatewaySettings),
  segmentBytes: 32 * 1024,
  segmentBuffersMax: 6,
  segmentBuffersKept: 4,
  volumeSegmentsMax: 4,
  cacheBytes: 512 * 1024,
  readAheadBytes: 128 * 1024,
  // Prefetching would add background reads to the replayed sequence of events.
  bootSetBytes: 0,
  checkpointSegments: 5,
  idleSealMs: 1000,
  writeBackMs: 2500,
  reclaimDeadShare: 0.3,
  reclaimRestRatio: 0,
};

export const volumeId = '6f1c2a52-7d0e-4a57-9a3b-0c5d1e2f3a4b';

/** Synchronous, because the thread pool's timing is not deterministic. */
export const compressSync: Compress = async (block) => zstdCompressSync(block);

/** Advances the clock until `work` settles, by at most 100 seconds. */
export async function advanceUntilSettled<T>(clock: VirtualClock, work: Promise<T>): Promise<T> {
  let isOver = false;
  const end = () => {
    isOver = true;
  };
  work.then(end, end);
  for (let turns = 0; !isOver && turns < 1000; turns++) await clock.advance(100);
  return await work;
}

export async function putVolume(store: MemoryStore, sizeBytes: number, id = volumeId) {
  const meta = encodeHead({
    id,
    name: 'v',
    project: 'p',
    sizeBytes,
    createdUs: 0,
    state: 'ready',
    durability: 'replicated',
    epoch: 0,
    gateway: '',
    tail: [],
  });
  await store.tables.put(headRef(id), { meta, bytes: 0, body: Buffer.alloc(0) });
}

interface Survivors {
  readonly disk: MemoryDisk;
  readonly store: MemoryStore;
  readonly memory?: MemoryKept;
}

export class EngineFixture {
  readonly disk: MemoryDisk;
  readonly store: MemoryStore;
  readonly memory: MemoryKept;
  readonly clock = new VirtualClock();
  readonly settings: BlockGatewaySettings;
  readonly observers: WorkObservers;
  events = 0;
  compressed = 0;
  /** The number of the operation at which the power fails. */
  crashAt = Number.POSITIVE_INFINITY;
  private random: Random | undefined;
  /** If set, uploads take random times and so complete out of order. */
  delays: Random | undefined;
  /** The state that survived the crash. */
  after: Survivors | undefined;
  /** Crashes only the process, so unsynced writes and shared memory survive. */
  kills = false;

  constructor(
    options: {
      readonly disk?: MemoryDisk;
      readonly store?: MemoryStore;
      readonly memory?: MemoryKept | undefined;
      readonly settings?: BlockGatewaySettings;
      readonly observers?: WorkObservers;
    } = {},
  ) {
    this.disk = options.disk ?? new MemoryDisk();
    this.store = options.store ?? new MemoryStore();
    this.memory = options.memory ?? new MemoryKept();
    this.settings = options.settings ?? smallSettings;
    this.observers = options.observers ?? noObservers;
    this.disk.faults.before = () => {
      if (this.tick()) throw new Failure('closed', 'power-lost', 'The power is off');
    };
    this.store.hook = async (operation) => {
      if (operation === 'put-blob' && this.delays !== undefined)
        await this.clock.sleep(this.delays.below(1500));
      if (this.tick()) await new Promise(() => {});
    };
  }

  crashOn(event: number, random: Random): void {
    this.crashAt = event;
    this.random = random;
  }

  engine(gateway = 'gateway-1'): Promise<Engine> {
    const { disk, store, memory, clock, settings, observers } = this;
    const { tables, blobs } = store;
    const folder = '/log';
    const compress = (block: Buffer) => {
      this.compressed++;
      return compressSync(block);
    };
    return createEngine({
      tables,
      blobs,
      disk,
      memory,
      folder,
      clock,
      settings,
      log: silentLogger,
      observers,
      memoryBudget: unlimitedMemory,
      gateway,
      compress,
    });
  }

  addVolume(sizeBytes: number, id = volumeId): Promise<void> {
    return putVolume(this.store, sizeBytes, id);
  }

  /** Advances the clock until `work` settles. Resolves with its error, or `done`. */
  outcomeOf(work: Promise<void>): Promise<unknown> {
    return advanceUntilSettled(this.clock, work).then(
      () => 'done',
      (error: unknown) => error,
    );
  }

  /** Counts an operation. True once the crash has happened. */
  private tick(): boolean {
    if (this.after !== undefined) return true;
    if (++this.events < this.crashAt || this.random === undefined) return false;
    const store = this.store.survivors();
    this.after = this.kills
      ? { disk: this.disk.survivors(), store, memory: this.memory.survivors() }
      : { disk: this.disk.crash(this.random), store };
    return true;
  }
}
