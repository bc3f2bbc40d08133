/**
 * Group commit, the only path by which a store changes.
 *
 * 1. Each change is decided, encoded into the group's buffer, and visible to later decisions
 *    (`pending`).
 * 2. The group is written to the log and synced. It is now durable.
 * 3. Its effects and log position go to the index, which merges several groups into one batch.
 * 4. Its changes become visible to readers, and are acknowledged.
 *
 * Only then does the next group start. If step 2 fails, the group and all later ones are rejected,
 * since they may depend on it. If step 3 fails, the group is already in the log, so it is retried
 * before the next. While the index cannot write, groups are rejected before step 2.
 */

import { assert, Failure, isFailure } from '#common';
import { refusalOf } from '../failures.ts';
import type { BufferedIndex } from '../index/buffered-index.ts';
import { chainKey } from '../index/keys.ts';
import { GroupBuffer, leadBytesMax } from '../log/group-buffer.ts';
import type { Log, LogPosition } from '../log/log.ts';
import { type Encoded, encodeRecord, lengthBound, type RecordFields } from '../log/record.ts';
import { encodeChainEntry, type Ledger } from './ledger.ts';

export interface Effect {
  /** The key of the aggregate that `stage` changes. */
  readonly aggregate?: string | undefined;
  /** Adds the index entries for the record at `position`. Called in log order. */
  stage(batch: Map<string, string | undefined>, position: LogPosition): void;
  /** Called when the batch is in the index. */
  publish(): void;
  /** Called if the group could not be written. */
  discard(): void;
}

export interface CommitterOptions {
  readonly log: Log;
  readonly index: BufferedIndex;
  readonly ledger: Ledger;
  readonly seed: number;
  /** A larger record gets a group to itself. */
  readonly groupBytesMax: number;
  readonly waitingBytesMax: number;
  /** The numbers with which the log and the batch chain continue. */
  readonly nextGroup: number;
  readonly nextBatch: number;
  /** Called after each group, with its failure if it had one. */
  readonly onOutcome: (failure: Failure | undefined) => void;
}

export interface Replayed {
  readonly effect: Effect;
  readonly place: LogPosition;
}

interface GroupEntry {
  readonly effect: Effect;
  readonly at: number;
}

class Group {
  readonly number: number;
  readonly buffer: GroupBuffer;
  records = 0;
  /** The group starts a new log file, even if it has no records. */
  rolls = false;
  readonly members: GroupEntry[] = [];
  readonly done: Promise<void>;
  resolve: () => void = () => {};
  reject: (error: unknown) => void = () => {};

  constructor(number: number, buffer: GroupBuffer) {
    this.number = number;
    this.buffer = buffer;
    this.done = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
    // The callers await this promise, but a group of index-only changes may have no waiter.
    this.done.catch(() => {});
  }

  get used(): number {
    return this.buffer.length;
  }
}

interface Unapplied {
  readonly group: Pick<Group, 'number' | 'used' | 'members'>;
  readonly start: LogPosition;
}

export class Committer {
  private readonly options: CommitterOptions;
  private waiting: Group[] = [];
  private waitingBytes = 0;
  private running: Promise<void> | undefined;
  private nextGroup: number;
  private nextBatch: number;
  private writingBytes = 0;
  private unapplied: Unapplied | undefined;
  private closed = false;
  sinceCheckpointBytes = 0;
  /** Counts the failures that discarded changes. */
  refusals = 0;
  /** Counts the groups that have ended. */
  commits = 0;
  /** Called after each group. */
  onCommit: () => void = () => {};

  constructor(options: CommitterOptions) {
    this.options = options;
    this.nextGroup = options.nextGroup;
    this.nextBatch = options.nextBatch;
  }

  get lastBatch(): number {
    return this.nextBatch - 1;
  }

  /** Throws if the write queue is full or closed. Call before deciding a change. */
  checkSpace(): void {
    if (this.closed) throw refusalOf('closed');
    if (this.waitingBytes > this.options.waitingBytesMax) {
      const facts = { waitingBytes: this.waitingBytes };
      const message = "The device's write queue is full. Retry later";
      throw new Failure('busy', 'too-many-waiting', message, { facts });
    }
  }

  /** Adds a record to the next group. Resolves when it is durable, indexed and visible. */
  append(fields: RecordFields, effectOf: (encoded: Encoded) => Effect): Promise<void> {
    const bound = lengthBound(fields);
    const group = this.groupFor(bound);
    const stamp = { group: group.number, ordinal: group.records, seed: this.options.seed };
    const at = group.buffer.reserve(bound);
    const encoded = encodeRecord(group.buffer.memory, at, stamp, fields);
    // If `effectOf` throws, the next record overwrites this one.
    group.members.push({ effect: effectOf(encoded), at: group.used });
    group.records += 1;
    group.buffer.length += encoded.length;
    this.waitingBytes += encoded.length;
    this.start();
    return group.done;
  }

  /** Adds an index-only change, in order with the logged ones. */
  note(effect: Effect): Promise<void> {
    const group = this.groupFor(0);
    group.members.push({ effect, at: group.used });
    this.start();
    return group.done;
  }

  /** Seals the log's tail, so that it can be compacted. */
  roll(): Promise<void> {
    const group = this.groupFor(0);
    group.rolls = true;
    this.start();
    return group.done;
  }

  async applyReplayed(replayed: readonly Replayed[], reached: LogPosition, group: number) {
    const { ledger } = this.options;
    await this.loadAggregates(replayed);
    const batch = new Map<string, string | undefined>();
    for (const { effect, place } of replayed) effect.stage(batch, place);
    ledger.reach(reached);
    ledger.write(batch);
    const link = encodeChainEntry(reached, group, ledger.counters);
    batch.set(chainKey(this.nextBatch++), link);
    await this.options.index.apply(batch);
    for (const { effect } of replayed) effect.publish();
    this.nextGroup = Math.max(this.nextGroup, group + 1);
  }

  /** False while a logged group could not be applied to the index. */
  get isIndexed(): boolean {
    return this.unapplied === undefined;
  }

  /** Resolves when all changes so far have succeeded or failed. */
  async settled(): Promise<void> {
    while (this.running !== undefined) await this.running;
  }

  async close(): Promise<void> {
    this.closed = true;
    await this.settled();
  }

  private groupFor(bytes: number): Group {
    const last = this.waiting.at(-1);
    const { groupBytesMax, log } = this.options;
    if (last !== undefined && (bytes === 0 || leadBytesMax + last.used + bytes <= groupBytesMax))
      return last;
    const offset = log.position.offset + this.writingBytes + this.waitingBytes;
    const length = Math.max(bytes, Math.min(2 * log.usualGroupBytes, groupBytesMax - leadBytesMax));
    const group = new Group(this.nextGroup++, new GroupBuffer({ offset, length }));
    this.waiting.push(group);
    return group;
  }

  private start(): void {
    this.running ??= this.run();
  }

  private async run(): Promise<void> {
    // Yield, so that all changes submitted in this tick join the first group.
    await undefined;
    for (let group = this.waiting.shift(); group !== undefined; group = this.waiting.shift()) {
      this.waitingBytes -= group.used;
      this.writingBytes = group.used;
      try {
        await this.commit(group);
        this.options.onOutcome(undefined);
        group.resolve();
      } catch (error) {
        this.options.onOutcome(asFailure(error));
        group.reject(error);
      }
      group.buffer.release();
      this.commits += 1;
      this.onCommit();
    }
    this.running = undefined;
  }

  private async commit(group: Group): Promise<void> {
    let start: LogPosition;
    try {
      if (this.options.index.isBehind) await this.options.index.catchUp();
      if (this.unapplied !== undefined) {
        await this.loadAggregates(this.unapplied.group.members);
        this.applyLeftover();
      }
      const loading = this.loadAggregates(group.members);
      if (loading !== undefined) await loading;
      if (group.rolls) await this.options.log.roll();
      start = this.options.log.position;
      if (group.used > 0) start = await this.options.log.append(group.buffer);
    } catch (error) {
      this.refuse(group, error);
      throw error;
    } finally {
      this.writingBytes = 0;
    }
    this.sinceCheckpointBytes += group.used;
    const { number, used, members } = group;
    // Invariant: groups reach the index in log order, and none is skipped.
    assert(this.unapplied === undefined, 'the previous group is indexed');
    this.unapplied = { group: { number, used, members }, start };
    this.applyLeftover();
  }

  /** Runs before the log write, so that no lookup can delay or fail a durable change. */
  private loadAggregates(members: readonly { readonly effect: Effect }[]): Promise<void> | void {
    const { index, ledger } = this.options;
    const names: string[] = [];
    for (const { effect } of members) {
      const { aggregate } = effect;
      if (aggregate !== undefined && aggregate !== names.at(-1)) names.push(aggregate);
    }
    const load = () => {
      for (const name of names) ledger.aggregateOf(name, index);
    };
    return index.decide('commit', () => names, load);
  }

  private stage({ group, start }: Unapplied): Map<string, string | undefined> {
    const { ledger, index } = this.options;
    const batch = new Map<string, string | undefined>();
    try {
      for (const member of group.members)
        member.effect.stage(batch, { file: start.file, offset: start.offset + member.at });
    } catch (error) {
      ledger.undo();
      throw error;
    }
    const reached = { file: start.file, offset: start.offset + group.used };
    if (group.used > 0) ledger.reach(reached);
    ledger.write(batch);
    const link = encodeChainEntry(reached, group.number, ledger.counters);
    // An index batch has one chain entry, that of its last group.
    if (!index.isGathering) this.nextBatch++;
    batch.set(chainKey(this.lastBatch), link);
    return batch;
  }

  private applyLeftover(): void {
    const { unapplied } = this;
    if (unapplied === undefined) return;
    this.options.index.gather(this.stage(unapplied));
    this.unapplied = undefined;
    for (const member of unapplied.group.members) member.effect.publish();
  }

  private refuse(failed: Group, error: unknown): void {
    this.refusals += 1;
    const behind = this.waiting;
    this.waiting = [];
    this.waitingBytes = 0;
    for (const group of [...behind.reverse(), failed]) {
      for (let at = group.members.length - 1; at >= 0; at--) group.members[at]?.effect.discard();
    }
    for (const group of behind) {
      group.buffer.release();
      group.reject(error);
    }
  }
}

function asFailure(error: unknown): Failure {
  if (isFailure(error)) return error;
  return new Failure('bug', 'commit-failed', 'A device log commit failed. Report this as a bug', {
    cause: error,
  });
}
