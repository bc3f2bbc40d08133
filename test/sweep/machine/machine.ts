/** The product's storage services in this process, on virtual time, started from an image. */

import { hash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { createVolumes, type VolumesOfGateway } from '#block-gateway';
import {
  createMetrics,
  defaultsOf,
  MemoryDisk,
  noObservers,
  type Random,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { settingsWith } from '#common/testing/settings';
import { createObjectService, type ImportHost, type ObjectService, sourceFailure } from '#objects';
import { proxySettings, s3Settings, swiftSettings } from '#proxy';
import { withBackupSources } from '#replicator/backup/restoring/open-source';
import { feedReplication } from '#replicator/feed/lazy-replication';
import { compressSync, smallSettings } from '../../../block-gateway/testing/engine-fixture.ts';
import { testKeys } from '../../../block-gateway/testing/volumes-fixture.ts';
import { MemorySource } from '../../../objects/testing/memory-source.ts';
import { blobHolds } from '../../../server/data-plane/volumes/blob-holds.ts';
import { Violation } from '../fixture/fixture.ts';
import { Faults } from './faults.ts';
import { type Image, Stores } from './stores.ts';

export interface MachineOptions {
  /** Without it, the machine must expect other API nodes, and takes their precautions. */
  readonly isSole: boolean;
  /** The buckets of the foreign store, which nothing changes. */
  readonly sources: Map<string, Readonly<Record<string, Buffer>>>;
}

export const settings = {
  proxy: settingsWith(proxySettings, {
    inlineBytesMax: 100,
    partBytesMin: 1,
    blobBytesMax: 65_536,
    bodyBufferBytes: 65_536,
    classPolicies: 'GLACIER_IR=ec-2-1',
  }),
  s3: { ...defaultsOf(s3Settings), lifecycleDayS: 300 },
  swift: { ...defaultsOf(swiftSettings), accountManagement: true },
};

/** Several times the longest delay of the deletion queue. */
const drainMs = 300_000;
const answerMsMax = 86_400_000;
/** A machine that makes no call in so many turns of the event loop waits for a timer. */
const quietTurns = 3;
/** With no timer left, only a module or zlib can be awaited. */
const realWaitsMax = 20_000;

const nextTurn = () => new Promise((resolve) => setImmediate(resolve));

export const emptyImage = (): Image => ({
  nowUs: 1_800_000_000_000_000,
  rows: new Map(),
  tombstones: new Map(),
  rowFences: [],
  blobs: new Map(),
  blobFences: new Map(),
  disk: new MemoryDisk(),
  backups: new Map(),
});

export class Machine {
  readonly objects: ObjectService;
  /** What most of the product's components take. */
  readonly parts;
  readonly stores: Stores;
  readonly faults: Faults;
  readonly options: MachineOptions;
  private gateway: Promise<VolumesOfGateway> | undefined;

  static async start(image: Image, options: MachineOptions): Promise<Machine> {
    // Row versions may be a little ahead of the time.
    const clock = new VirtualClock(image.nowUs + 1_000_000);
    const [faults, random] = [new Faults(clock), randomOf(clock)];
    const stores = await Stores.open(image, { faults, clock, random });
    const machine = new Machine({ clock, random, faults, stores }, options);
    // The deletion queue reads its folder.
    await nextTurn();
    return machine;
  }

  private constructor(
    made: { clock: VirtualClock; random: Random; faults: Faults; stores: Stores },
    options: MachineOptions,
  ) {
    const { clock, random, stores } = made;
    [this.stores, this.faults, this.options] = [stores, made.faults, options];
    this.parts = {
      clock,
      random,
      log: silentLogger,
      observers: noObservers,
      secret: Buffer.alloc(32, 5),
    };
    this.objects = createObjectService({
      ...this.parts,
      tables: stores.tables,
      blobs: stores.blobs,
      settings: settings.proxy,
      soleCoordinator: options.isSole,
      deviceCount: () => 3,
      allReadCompressed: () => true,
      deletions: { disk: stores.disk, path: '/deletions' },
      replication: feedReplication({ open: stores.cluster.openFeed, pollMs: 10_000 }),
      importHost: async () => this.importHost(),
      memoryBudget: unlimitedMemory,
    });
  }

  /** Starts at the first use. */
  volumes(): Promise<VolumesOfGateway> {
    const { tables, blobs, disk } = this.stores;
    this.gateway ??= createVolumes({
      ...this.parts,
      tables,
      blobs,
      disk,
      folder: '/log',
      gateway: 'gateway',
      settings: smallSettings,
      metrics: createMetrics(),
      keys: testKeys,
      compress: compressSync,
      holds: blobHolds(this.objects, async () => 'service'),
      memoryBudget: unlimitedMemory,
    });
    return this.gateway;
  }

  /** Moves the time on as far as `work` needs. Undefined if the machine has crashed. */
  async settle<T>(work: Promise<T>): Promise<PromiseSettledResult<T> | undefined> {
    const { clock } = this.parts;
    const { faults } = this;
    const untilMs = clock.monotonicMs() + answerMsMax;
    let result: PromiseSettledResult<T> | undefined;
    void Promise.allSettled([work]).then(([settled]) => {
      result = settled;
    });
    for (let [quiet, realWaits] = [0, 0]; ;) {
      const { activity } = faults;
      await nextTurn();
      const [lost] = this.stores.losses;
      if (lost !== undefined) throw new Violation(`${lost} was deleted`);
      if (faults.hasCrashed) return undefined;
      if (result !== undefined) return result;
      quiet = faults.activity === activity ? quiet + 1 : 0;
      if (quiet < quietTurns) continue;
      quiet = 0;
      if (clock.monotonicMs() > untilMs || realWaits > realWaitsMax)
        throw new Violation('a request never ends');
      if (!clock.step()) await new Promise((resolve) => setTimeout(resolve, ++realWaits && 1));
    }
  }

  /** `settle` without faults. It can be nested. */
  async run<T>(work: Promise<T>): Promise<T> {
    const result = await this.settle(work);
    if (result?.status === 'fulfilled') return result.value;
    throw result?.reason ?? new Error('The machine has crashed');
  }

  /** Waits for the deletion queue and for idle volumes. Runs that differ end at the same time. */
  drain(): Promise<void> {
    const { clock } = this.parts;
    return clock.sleep(2 * drainMs - (Math.floor(clock.nowUs() / 1000) % drainMs));
  }

  private importHost(): ImportHost {
    const failure = () => sourceFailure('The source does not answer');
    const backups = {
      ...this.parts,
      objects: this.objects,
      openStore: () => this.stores.cloudBackups,
    };
    return {
      open: withBackupSources(backups, ({ bucket }) => {
        const source = new MemorySource('off');
        for (const [name, body] of Object.entries(this.options.sources.get(bucket) ?? {}))
          Object.assign(source.put(name, ''), {
            body,
            size: body.length,
            etag: hash('md5', body),
            modifiedUs: 1e15,
          });
        source.before = (name) =>
          this.faults.call({ store: 'foreign', name, writes: false }, { run: () => {}, failure });
        return source;
      }),
      defaultEncryption: () => undefined,
      scheduleExpiry: () => Promise.reject(new Error('No object of the source expires')),
    };
  }
}

/** Starts anew whenever the time moves, so that runs that differ draw the same IDs again later. */
function randomOf(clock: VirtualClock): Random {
  let [seededUs, random] = [0, seededRandom(0)];
  const current = () => {
    const nowUs = clock.nowUs();
    if (nowUs !== seededUs) [seededUs, random] = [nowUs, seededRandom(crc32(String(nowUs)))];
    return random;
  };
  return {
    bytes: (count) => current().bytes(count),
    below: (below) => current().below(below),
    unit: () => current().unit(),
  };
}
