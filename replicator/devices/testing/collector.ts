/** The parts of a pass of garbage collection, for tests that run them one by one. */
import { pino } from 'pino';
import { defaultsOf, MemoryDisk, noObservers, VirtualClock } from '#common';
import type { BlobKey, RowKey } from '#wire';
import { type ReplicatorSettings, replicatorSettings } from '../../settings.ts';
import { Layout } from '../layout.ts';
import type { PassParts } from '../reclaim/pass.ts';
import { Scratch } from '../reclaim/scratch.ts';
import { RepairCounters } from '../repair-counters.ts';
import { ReplicatorFixture } from './world.ts';

export const blobIdOf = (n: number): string => n.toString(16).padStart(32, '0');

/** No period has a length, and the metadata of a row in the table `t` is a blob ID. */
export class CollectorFixture extends ReplicatorFixture {
  override clock = new VirtualClock();
  readonly logged: string[] = [];
  rests = 0;
  parts: PassParts;
  private readonly folder = { disk: new MemoryDisk(), path: '/garbage' };

  constructor(settings: Partial<ReplicatorSettings> = {}) {
    super();
    const { ring, devices, clock } = this;
    const log = pino({}, { write: (line) => this.logged.push(JSON.parse(line).msg) });
    const periods = { orphanGraceMs: 0, orphanKeepMs: 0, tombstoneAgeMs: 0, tombstoneSettleMs: 0 };
    this.parts = {
      layout: new Layout({ ring, devices, clock, timeoutMs: 2 ** 30 }),
      clock,
      log,
      observers: noObservers,
      tally: new RepairCounters(),
      settings: { ...defaultsOf(replicatorSettings), ...periods, ...settings },
      referrers: { t: ({ meta }, found) => found(meta.toString()) },
      movingRows: undefined,
      orphanRows: undefined,
      stillNeeded: async () => false,
      scratch: new Scratch(this.folder, { clock, log }),
      rest: async () => {
        this.rests += 1;
      },
    };
  }

  static async start(settings?: Partial<ReplicatorSettings>): Promise<CollectorFixture> {
    const fixture = new CollectorFixture(settings);
    await fixture.parts.scratch.load();
    return fixture;
  }

  change(parts: Partial<PassParts>): void {
    this.parts = { ...this.parts, ...parts };
  }

  /** The state that a restart would find. */
  async saved(): Promise<Scratch['state']> {
    const scratch = new Scratch({ ...this.folder, disk: this.folder.disk.survivors() }, this.parts);
    await scratch.load();
    return scratch.state;
  }

  async store(id: string): Promise<BlobKey> {
    const key = this.blobKey(id);
    for (const device of this.primariesOf(key.hash))
      await this.memory(device).putBlob(key, [Buffer.alloc(1)], {});
    return key;
  }

  /** Without `meta`, a tombstone. `places` index the primaries; 3 is the handoff. */
  async write(partition: string, sort: string, meta?: string, places = [0, 1, 2]): Promise<RowKey> {
    const key = { table: 't', partition, sort, hash: this.hasher.ofPartition('t', partition) };
    const [first = 0] = this.primariesOf(key.hash);
    const version = { timeUs: this.clock.nowUs(), coordinator: 1 };
    const row = { key, version, deleted: meta === undefined, meta: Buffer.from(meta ?? '') };
    for (const place of places)
      await this.memory((first + place) % 4).acceptRow({ ...row, bytes: 0, body: Buffer.alloc(0) });
    return key;
  }

  /** The epoch of this fence on each device. */
  fences(scope: string): Promise<number[]> {
    return Promise.all(this.memories.map((memory) => memory.raiseFence({ scope, epoch: 0 })));
  }
}
