/**
 * Elects the one process that follows the feed. The lease is the checkpoint row: its holder rewrites it every second, and another process takes it
 * after seeing it unchanged for a while, by its own monotonic clock. Two followers at once only repeat work.
 */
import type { StoredRow } from '#cluster';
import { isFailure, messageOf, reportSuccess } from '#common';
import type { ObjectContext, Progress } from '#objects';
import { sameVersion, type Version } from '#wire';
import { type Checkpoint, checkpointRef, checkpointRow } from './feed-rows.ts';
import { checkpointPolls, Follower, type FollowerOptions } from './follower.ts';

const leasePolls = 40;
/** A process that lacks one of the last holder's consumers would drop its jobs, so it lets others go first. */
const lackingLeasePolls = 300;
const progressLifeMs = 500;
const empty: Checkpoint = {
  holder: '',
  consumers: [],
  cursors: {},
  epoch: '',
  throughUs: 0,
  behind: [],
};

export class Candidate {
  private readonly context: ObjectContext;
  follower: Follower | undefined;
  private seen: { readonly version: Version; readonly atMs: number } | undefined;
  private cached: { readonly progress: Promise<Progress>; readonly atMs: number } | undefined;

  constructor(context: ObjectContext) {
    this.context = context;
  }

  async progress(): Promise<Progress> {
    if (this.follower !== undefined) return this.follower.progress();
    const { clock, tables } = this.context;
    const atMs = clock.monotonicMs();
    if (this.cached === undefined || atMs - this.cached.atMs > progressLifeMs)
      this.cached = { atMs, progress: tables.get(checkpointRef).then(checkpointOf) };
    return await this.cached.progress;
  }

  /** Follows the feed for as long as this process holds the lease; returns at once if another does. */
  async run(options: FollowerOptions): Promise<void> {
    const { tables, processId: holder } = this.context;
    const found = await tables.get(checkpointRef);
    if (found !== undefined && !this.mayTake(found, options)) return;
    const consumers = options.consumers.map(({ name }) => name);
    const last = checkpointOf(found);
    const isKnown = consumers.every((name) => last.consumers.includes(name));
    const taken = { ...last, holder, consumers, throughUs: isKnown ? last.throughUs : 0 };
    const { changed } = await tables.update(
      checkpointRef,
      (row) => (sameVersion(row?.version, found?.version) ? checkpointRow.encode(taken) : 'keep'),
      { frees: true },
    );
    if (!changed) return;
    const ended = new AbortController();
    const signal = AbortSignal.any([options.signal, ended.signal]);
    const reader = await options.open(taken.cursors);
    const follower = new Follower(this.context, { ...options, signal, reader }, taken);
    this.follower = follower;
    const tasks = [follower.run(), this.renew(follower, { ...options, signal })];
    try {
      await Promise.race(tasks);
    } finally {
      ended.abort();
      await Promise.allSettled(tasks);
      this.follower = undefined;
      await this.store({ ...follower.checkpoint(), holder: '' });
    }
  }

  private mayTake(row: StoredRow, { consumers, pollMs }: FollowerOptions): boolean {
    const { clock, processId, sole } = this.context;
    const last = checkpointRow.decode(row);
    if (this.seen === undefined || !sameVersion(this.seen.version, row.version))
      this.seen = { version: row.version, atMs: clock.monotonicMs() };
    const silentPolls = (clock.monotonicMs() - this.seen.atMs) / pollMs;
    if (last.consumers.some((name) => !consumers.some((ours) => ours.name === name)))
      return silentPolls >= lackingLeasePolls;
    const isFree = last.holder === '' || last.holder === processId || sole.isActive;
    return isFree || consumers.length > last.consumers.length || silentPolls >= leasePolls;
  }

  /** Returns when another process has the lease, and fails when it cannot be renewed. */
  private async renew(follower: Follower, { pollMs, signal }: FollowerOptions): Promise<void> {
    const { clock, log } = this.context;
    for (let renewedMs = clock.monotonicMs(); ; ) {
      await clock.sleep(pollMs * checkpointPolls, signal);
      const checkpoint = follower.checkpoint();
      try {
        if (!(await this.store(checkpoint))) return;
        follower.stored(checkpoint);
        renewedMs = clock.monotonicMs();
        reportSuccess(log, { name: 'change feed' });
      } catch (error) {
        if (!isFailure(error) || clock.monotonicMs() - renewedMs > pollMs * leasePolls) throw error;
        log.info({ reason: messageOf(error) }, 'the change feed checkpoint will be retried');
      }
    }
  }

  private async store(checkpoint: Checkpoint): Promise<boolean> {
    const { tables, processId } = this.context;
    const { changed } = await tables.update(
      checkpointRef,
      (row) => (checkpointOf(row).holder === processId ? checkpointRow.encode(checkpoint) : 'keep'),
      { frees: true, wasRead: true },
    );
    return changed;
  }
}

const checkpointOf = (row: StoredRow | undefined): Checkpoint =>
  row === undefined ? empty : checkpointRow.decode(row);
