/** Elects the one process that follows the change feed. The checkpoint row is its lease. */

import { messageOf, reportSuccess } from '#common';
import type { FeedProgress, ObjectContext } from '#objects';
import type { StoredRow } from '#quorum';
import { leaseInRow, type Observation, RowLease, whileLeased } from '../lease/row-lease.ts';
import { type Checkpoint, checkpointRef, checkpointRow } from './feed-rows.ts';
import { checkpointPolls, Follower, type FollowerOptions } from './follower.ts';

const leasePolls = 40;
/** A process without all of the last holder's consumers would drop jobs, so it waits longer. */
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

export class FollowerElection {
  private readonly context: ObjectContext;
  follower: Follower | undefined;
  private readonly lease: RowLease<Checkpoint>;
  private cached: { readonly progress: Promise<FeedProgress>; readonly atMs: number } | undefined;

  constructor(context: ObjectContext) {
    const { tables, clock, processId: holder } = context;
    const codec = { encode: checkpointRow.encode, decode: checkpointOf };
    this.context = context;
    this.lease = new RowLease(leaseInRow<Checkpoint>(tables, checkpointRef, codec), {
      clock,
      holder,
    });
  }

  async progress(): Promise<FeedProgress> {
    if (this.follower !== undefined) return this.follower.progress();
    const { clock, tables } = this.context;
    const atMs = clock.monotonicMs();
    if (this.cached === undefined || atMs - this.cached.atMs > progressLifeMs)
      this.cached = { atMs, progress: tables.get(checkpointRef).then(checkpointOf) };
    return await this.cached.progress;
  }

  /** Follows the feed while this process holds the lease. Returns at once if another does. */
  async run(options: FollowerOptions): Promise<void> {
    const { context, lease } = this;
    const observed = await lease.observe();
    if (!this.mayTake(observed, options)) return;
    const consumers = options.consumers.map(({ name }) => name);
    const last = observed.value;
    const isKnown = consumers.every((name) => last.consumers.includes(name));
    const throughUs = isKnown ? last.throughUs : 0;
    const taken = { ...last, holder: context.processId, consumers, throughUs };
    if (!(await lease.take(observed, taken))) return;
    const reader = await options.open(taken.cursors);
    try {
      await whileLeased(options.signal, (signal) => {
        const follower = new Follower(context, { ...options, signal, reader }, taken);
        this.follower = follower;
        return [follower.run(), this.keepLease(follower, { ...options, signal })];
      });
    } finally {
      const { follower } = this;
      this.follower = undefined;
      if (follower !== undefined) await lease.renew({ ...follower.checkpoint(), holder: '' });
    }
  }

  private mayTake(
    observed: Observation<Checkpoint>,
    { consumers, pollMs }: FollowerOptions,
  ): boolean {
    const { value: last, unchangedMs, isFree } = observed;
    const silentPolls = unchangedMs / pollMs;
    if (last.consumers.some((name) => !consumers.some((ours) => ours.name === name)))
      return silentPolls >= lackingLeasePolls;
    if (isFree || this.context.sole.isActive) return true;
    return consumers.length > last.consumers.length || silentPolls >= leasePolls;
  }

  /** Returns when another process has the lease, and fails when it cannot be renewed. */
  private keepLease(follower: Follower, { pollMs, signal }: FollowerOptions): Promise<void> {
    const { log, observers } = this.context;
    const onFailure = (error: unknown) =>
      log.info({ reason: messageOf(error) }, 'the change feed checkpoint will be retried');
    const limits = { everyMs: pollMs * checkpointPolls, failingMsMax: pollMs * leasePolls };
    return this.lease.keep({ ...limits, signal, onFailure }, async () => {
      const checkpoint = follower.checkpoint();
      if (!(await this.lease.renew(checkpoint))) return false;
      follower.stored(checkpoint);
      reportSuccess(observers, { name: 'change feed' });
      return true;
    });
  }
}

const checkpointOf = (row: StoredRow | undefined): Checkpoint =>
  row === undefined ? empty : checkpointRow.decode(row);
