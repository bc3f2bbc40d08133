/** Records the cluster's traffic on every member, filling gaps from the others (../DESIGN.md). */
import { type Clock, type Disk, type Logger, readWhole, replaceWhole } from '#common';
import {
  addCounts,
  decodeHistory,
  emptyHistory,
  encodeHistory,
  type History,
  mergeHistories,
  spans,
  withSample,
} from './history.ts';
import { type MachineLoad, MachineLoads } from './machine-load.ts';

export interface Reading {
  /** Changes when the process restarts, which also resets its counters. */
  readonly run: string;
  readonly counts: readonly number[];
  readonly machine?: { readonly name: string; readonly load: MachineLoad };
}

export interface HistoryPeer {
  reading(): Promise<Reading>;
  history(): Promise<History>;
}

export type CallHistoryPeers = <T>(call: (peer: HistoryPeer) => Promise<T>) => Promise<T[]>;

export interface RecorderParts {
  readonly path: string;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Logger;
  reading(): Promise<Reading>;
  usedBytes(): Promise<number>;
  load(): MachineLoad;
}

const fileBytesMax = 4 * 1024 * 1024;
const everyMs = { load: 30_000, usage: 30_000, merge: 600_000, save: 600_000 } as const;
/** Counts from a longer gap are dropped, since they would appear as one spike. */
const silenceMsMax = 60_000;

export class HistoryRecorder {
  history: History = emptyHistory;
  askPeers: CallHistoryPeers = async () => [];
  readonly loads = new MachineLoads();
  /** A machine that is not a member has this name in the status. */
  private machineName = 'controller';
  private ownLoad: MachineLoad | undefined;
  private readonly parts: RecorderParts;
  private readonly previous = new Map<string, Reading & { readonly atMs: number }>();
  private readonly dueMs = { load: 0, usage: 0, merge: 0, save: 0 };
  private sampledMs: number | undefined;
  private usedBytes = 0;

  constructor(parts: RecorderParts) {
    this.parts = parts;
    this.postpone('save');
  }

  /** The machine keeps its past load when it becomes a member. */
  nameMachine(name: string): void {
    this.loads.rename(this.machineName, name);
    this.machineName = name;
  }

  asPeer(): HistoryPeer {
    return { reading: () => this.reading(), history: async () => this.history };
  }

  /** An unreadable file is only logged, since missing graphs must not prevent a start. */
  async load(): Promise<void> {
    const { disk, path, log } = this.parts;
    try {
      if (await disk.exists(path))
        this.history = decodeHistory(await readWhole(disk, path, fileBytesMax));
    } catch (error) {
      log.warn({ err: error, path }, 'cannot read the metrics history; starting a new one');
    }
  }

  async save(): Promise<void> {
    const { disk, path, log } = this.parts;
    this.postpone('save');
    if (this.history === emptyHistory) return;
    await replaceWhole(disk, path, encodeHistory(this.history)).catch((error: unknown) =>
      log.warn({ err: error, path }, 'cannot save the metrics history; it stays in memory'),
    );
  }

  async sample(): Promise<void> {
    const { clock } = this.parts;
    const [atMs, endS] = [clock.monotonicMs(), Math.floor(clock.latestUs() / 1e6)];
    const passedS = Math.floor(clock.earliestUs() / 1e6);
    const [own, others] = await Promise.all([
      this.reading(),
      this.askPeers((peer) => peer.reading()),
    ]);
    for (const { machine } of [own, ...others])
      if (machine) this.loads.add(machine.name, machine.load, endS);
    const counts = [own, ...others].map((one) => this.increaseOf(one, atMs)).reduce(addCounts);
    for (const [run, last] of this.previous)
      if (atMs - last.atMs > silenceMsMax) this.previous.delete(run);
    const seconds = Math.round(atMs - (this.sampledMs ?? atMs)) / 1_000;
    this.sampledMs = atMs;
    if (seconds === 0) return;
    if (atMs >= this.dueMs.usage) {
      this.usedBytes = await this.parts.usedBytes();
      this.postpone('usage');
    }
    const sample = { endS, seconds, counts, usedBytes: this.usedBytes };
    this.history = withSample(this.history, sample, passedS);
    if (atMs >= this.dueMs.merge && others.length > 0) await this.merge(endS - spans.minutes.stepS);
    if (atMs >= this.dueMs.save) await this.save();
  }

  private async reading(): Promise<Reading> {
    if (this.ownLoad === undefined || this.parts.clock.monotonicMs() >= this.dueMs.load) {
      this.ownLoad = this.parts.load();
      this.postpone('load');
    }
    const machine = { name: this.machineName, load: this.ownLoad };
    return { ...(await this.parts.reading()), machine };
  }

  private increaseOf(reading: Reading, atMs: number): number[] {
    const last = this.previous.get(reading.run);
    this.previous.set(reading.run, { ...reading, atMs });
    return reading.counts.map((count, at) => count - (last?.counts[at] ?? count));
  }

  private async merge(untilS: number): Promise<void> {
    this.postpone('merge');
    for (const other of await this.askPeers((peer) => peer.history()))
      this.history = mergeHistories(this.history, other, untilS);
  }

  private postpone(work: keyof typeof everyMs): void {
    this.dueMs[work] = this.parts.clock.monotonicMs() + everyMs[work];
  }
}
