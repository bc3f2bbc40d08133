/**
 * The one way in which anything changes on a device. Changes that arrive together form a group:
 *
 * 1. each change is decided, encoded into the group's buffer and becomes visible to later decisions (`pending`);
 * 2. the group is written to the log and synced: from here on it cannot be lost;
 * 3. its effects go to the index, which gathers those of several groups into one batch, with the log position they reach;
 * 4. its changes become visible to readers and its callers are answered.
 *
 * The next group goes only after that. When 2 fails, the group and all behind it are refused and forgotten, since
 * they were decided upon it. When 3 fails, the group is kept and goes first next time: the log has it already. While the index
 * cannot write its batches, groups are refused before 2.
 */
import { assert, Failure, isFailure } from '#common';
import type { GatheredIndex } from '../index/gathered-index.ts';
import { chainKey } from '../index/keys.ts';
import { GroupBuffer, leadBytesMax } from '../log/group-buffer.ts';
import type { Log, LogPosition } from '../log/log.ts';
import { type Encoded, encodeRecord, lengthBound, type RecordFields } from '../log/record.ts';
import { type Ledger, writeLink } from './ledger.ts';

/** What a change does once its record is in the log. */
export interface Effect {
  /** The key of the aggregate that `stage` changes. */
  readonly aggregate?: string | undefined;
  /** Puts its entries into the batch; `place` is where its record is. Called in log order. */
  stage(batch: Map<string, string | undefined>, position: LogPosition): void;
  /** The batch is in the index. */
  publish(): void;
  /** The group could not be written. */
  discard(): void;
}

export interface CommitterOptions {
  readonly log: Log;
  readonly index: GatheredIndex;
  readonly ledger: Ledger;
  readonly seed: number;
  /** Bytes of one group; a larger record gets one to itself. */
  readonly groupBytesMax: number;
  /** Bytes that may wait behind the group in flight. */
  readonly waitingBytesMax: number;
  /** The numbers at which the log and the chain of batches go on. */
  readonly nextGroup: number;
  readonly nextBatch: number;
  /** Told of each failure and success of the disk. */
  readonly onOutcome: (failure: Failure | undefined) => void;
}

export interface Replayed {
  readonly effect: Effect;
  readonly place: LogPosition;
}

interface GroupEntry {
  readonly effect: Effect;
  /** Place of the record in the group. */
  readonly at: number;
}

class Group {
  readonly number: number;
  readonly buffer: GroupBuffer;
  records = 0;
  /** It begins a new file, even without records. */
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
    // Each member's caller awaits it; a group of notes alone may have none.
    this.done.catch(() => {});
  }

  get used(): number {
    return this.buffer.length;
  }
}

/** A group that the log has and the index does not. */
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
  /** Of the group in flight, until the log has it. */
  private writingBytes = 0;
  private unapplied: Unapplied | undefined;
  private closed = false;
  /** Log bytes since the last checkpoint. */
  sinceCheckpointBytes = 0;

  constructor(options: CommitterOptions) {
    this.options = options;
    this.nextGroup = options.nextGroup;
    this.nextBatch = options.nextBatch;
  }

  /** The number of the last batch that is in the index. */
  get lastBatch(): number {
    return this.nextBatch - 1;
  }

  /** Throws when too much waits; to be asked before a change is decided. */
  checkSpace(): void {
    if (this.closed)
      throw new Failure(
        'closed',
        'device-closed',
        'The device was closed. Retry after it has reopened',
      );
    if (this.waitingBytes > this.options.waitingBytesMax) {
      const facts = { waitingBytes: this.waitingBytes };
      const message = "The device's write queue is full. Retry later";
      throw new Failure('busy', 'too-many-waiting', message, { facts });
    }
  }

  /** Adds a record to the next group; `done` resolves when it is durable, indexed and visible. */
  append(fields: RecordFields, effectOf: (encoded: Encoded) => Effect): Promise<void> {
    const bound = lengthBound(fields);
    const group = this.groupFor(bound);
    const stamp = { group: group.number, ordinal: group.records, seed: this.options.seed };
    const at = group.buffer.reserve(bound);
    const encoded = encodeRecord(group.buffer.memory, at, stamp, fields);
    // If the effect cannot be made, the next record is written over this one.
    group.members.push({ effect: effectOf(encoded), at: group.used });
    group.records += 1;
    group.buffer.length += encoded.length;
    this.waitingBytes += encoded.length;
    this.start();
    return group.done;
  }

  /** Adds an effect on the index alone, in order with the others. */
  note(effect: Effect): Promise<void> {
    const group = this.groupFor(0);
    group.members.push({ effect, at: group.used });
    this.start();
    return group.done;
  }

  /** Ends the log's last file, so that it can be compacted. */
  roll(): Promise<void> {
    const group = this.groupFor(0);
    group.rolls = true;
    this.start();
    return group.done;
  }

  /** For recovery: the same for records that the log has already. */
  async applyReplayed(replayed: readonly Replayed[], reached: LogPosition, group: number) {
    const { ledger } = this.options;
    await this.loadAggregates(replayed);
    const batch = new Map<string, string | undefined>();
    for (const { effect, place } of replayed) effect.stage(batch, place);
    ledger.reach(reached);
    ledger.write(batch);
    const link = writeLink(reached, group, ledger.counters);
    batch.set(chainKey(this.nextBatch++), link);
    await this.options.index.apply(batch);
    for (const { effect } of replayed) effect.publish();
    this.nextGroup = Math.max(this.nextGroup, group + 1);
  }

  /** False while a batch that the log has could not be given to the index. */
  get isIndexed(): boolean {
    return this.unapplied === undefined;
  }

  /** Resolves when everything added so far is answered, well or not. */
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
    // Let everything that is being asked in this turn join the first group.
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

  /** Before the log is written, so that no lookup delays or fails what is durable. */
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
    const link = writeLink(reached, group.number, ledger.counters);
    // A batch has one link, that of its last group.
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
