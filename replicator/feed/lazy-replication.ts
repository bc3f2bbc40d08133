/** Loads the feed's follower once a container has a destination. Until then the feed is off. */

import { KeyedLocks, type RunningJob, type StepOutcome, startJob } from '#common';
import type { OutgoingGate } from '#common/outgoing-gate';
import {
  type ContainerName,
  createWorkIndex,
  type FeedConsumer,
  type FeedProgress,
  type ObjectContext,
  type OpenReplication,
  type Replication,
  replicationWorkKind,
} from '#objects';
import type { OpenFeed } from '#quorum';
import type { FollowerElection } from './follower-election.ts';

export interface FeedOptions {
  readonly open: OpenFeed;
  /** While this gate is closed nobody follows the feed, so the changes wait on the devices. */
  readonly outgoing?: OutgoingGate;
  /** The time between two reads of the feed. The follower's other intervals are multiples of it. */
  readonly pollMs?: number;
}

const defaultPollMs = 200;
const idlePolls = 15;

export function feedReplication(feed: FeedOptions): OpenReplication {
  return (context) => new LazyReplication(context, feed);
}

class LazyReplication implements Replication {
  private readonly context: ObjectContext;
  private readonly feed: FeedOptions;
  private readonly consumers = new Set<FeedConsumer>();
  private readonly restarts = new KeyedLocks();
  private candidate: Promise<FollowerElection> | undefined;
  private job: RunningJob | undefined;
  private isActive = false;

  constructor(context: ObjectContext, feed: FeedOptions) {
    this.context = context;
    this.feed = feed;
  }

  register(consumer: FeedConsumer): () => Promise<void> {
    this.consumers.add(consumer);
    void this.restart();
    return async () => {
      this.consumers.delete(consumer);
      await this.restart();
    };
  }

  async follow(container: ContainerName): Promise<void> {
    await createWorkIndex(this.context).ensure(replicationWorkKind, container);
    if (!this.isActive) void this.restart();
  }

  async progress(): Promise<FeedProgress> {
    return await (await this.load()).progress();
  }

  async localProgress(): Promise<FeedProgress | undefined> {
    return (await this.candidate)?.follower?.progress();
  }

  close(): Promise<void> {
    this.consumers.clear();
    return this.restart();
  }

  private restart(): Promise<void> {
    return this.restarts.within('', async () => {
      await this.job?.stop();
      const { feed, context } = this;
      if (this.consumers.size === 0) return;
      const pollMs = feed.pollMs ?? defaultPollMs;
      this.job = startJob(
        { name: 'change feed', step: (signal) => this.step({ ...feed, pollMs }, signal) },
        { ...context, restRatio: 0, idleMs: pollMs * idlePolls, isPoll: true },
      );
    });
  }

  private async step(
    feed: FeedOptions & { readonly pollMs: number },
    signal: AbortSignal,
  ): Promise<StepOutcome> {
    const { entries } = await createWorkIndex(this.context).list(replicationWorkKind, undefined, 1);
    this.isActive = entries.length > 0;
    if (this.isActive && !signal.aborted && feed.outgoing?.isClosed() !== true)
      await (await this.load()).run({ ...feed, consumers: [...this.consumers], signal });
    return 'idle';
  }

  private load(): Promise<FollowerElection> {
    this.candidate ??= import('./follower-election.ts').then(
      ({ FollowerElection }) => new FollowerElection(this.context),
    );
    return this.candidate;
  }
}
