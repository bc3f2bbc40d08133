/**
 * Reads the change feed and hands each changed name to the jobs of its container.
 *
 * 1. A job sends most names straight from memory.
 * 2. Each second ends a round. What is left from the round before goes to the job's backlog, one
 *    row for each name.
 * 3. Only then may the checkpoint hold the cursors at which that round ended.
 *
 * So the feed stays short however long a destination is away, and no destination waits for another.
 */

import { isFailure, messageOf, randomHex, reportFailure, reportSuccess } from '#common';
import type { FeedConsumer, FeedProgress, ObjectContext } from '#objects';
import { containerAt, containerTable } from '#objects/for-replicator';
import type { FeedCursors, FeedReader, OpenFeed, RowRef } from '#quorum';
import type { Checkpoint } from './feed-rows.ts';
import { JobSet } from './job-set.ts';

export interface FollowerOptions {
  readonly open: OpenFeed;
  readonly consumers: readonly FeedConsumer[];
  readonly pollMs: number;
  readonly signal: AbortSignal;
}

type Options = FollowerOptions & { readonly reader: FeedReader };

export const checkpointPolls = 5;
/** Reading pauses while this many names are only in memory. */
const unsavedMax = 50_000;
const behindMax = 500;

export class Follower {
  private readonly context: ObjectContext;
  private readonly options: Options;
  private readonly taken: Checkpoint;
  private readonly jobs: JobSet;
  /** Every write that was acknowledged before this time has been handed to its jobs. */
  private throughUs: number;
  private epoch: string;
  private cursors: FeedCursors;
  /**
   * Where the next follower resumes. The changes at these cursors may be as old as this
   * `throughUs`.
   */
  private safe: Pick<Checkpoint, 'cursors' | 'throughUs'>;

  constructor(context: ObjectContext, options: Options, taken: Checkpoint) {
    this.context = context;
    this.options = options;
    this.taken = taken;
    this.throughUs = taken.throughUs;
    this.epoch = taken.epoch;
    this.cursors = taken.cursors;
    this.safe = taken;
    this.jobs = new JobSet(context, options, taken);
  }

  /** Ends with the signal, or when no container has a destination any more. */
  async run(): Promise<void> {
    const { clock } = this.context;
    const { pollMs, signal, reader } = this.options;
    await this.jobs.load();
    const ended = new AbortController();
    const saving = this.saveRounds(AbortSignal.any([signal, ended.signal]));
    try {
      while (!this.jobs.isEmpty) {
        const more = this.jobs.unsaved < unsavedMax && (await this.read());
        for (const job of this.jobs.all()) job.tick(this.epoch, this.throughUs);
        await clock.sleep(more ? 0 : pollMs, signal);
      }
      if (!(await reader.stop()))
        this.context.log.info({}, 'the change feed stays on for a while on unreachable devices');
    } finally {
      ended.abort();
      await Promise.all([saving, this.jobs.close()]);
    }
  }

  progress(): FeedProgress {
    if (!this.jobs.isLoaded) return this.taken;
    const behind = this.jobs.all().flatMap((job) => job.progress(this.throughUs) ?? []);
    const { consumers } = this.taken;
    return { throughUs: this.throughUs, behind, consumers, containers: this.jobs.containers() };
  }

  checkpoint(): Checkpoint {
    const { cursors, throughUs } = this.safe;
    const oldest = this.progress().behind.toSorted((a, b) => a.throughUs - b.throughUs);
    return {
      ...this.taken,
      cursors,
      epoch: this.epoch,
      throughUs: Math.min(throughUs, oldest[behindMax]?.throughUs ?? throughUs),
      behind: oldest.slice(0, behindMax).map((job) => ({ ...job, errors: [...job.errors] })),
    };
  }

  stored({ cursors }: Checkpoint): void {
    this.options.reader.trim(cursors);
  }

  private async read(): Promise<boolean> {
    const { jobs, context } = this;
    const startedUs = context.clock.latestUs();
    const jobsOf = ({ partition }: RowRef) => jobs.of(containerAt(partition));
    const pass = await this.options.reader.read(
      (row) => row.table === containerTable || jobsOf(row).length > 0,
    );
    if (pass.hasGap) this.epoch = randomHex(context.random, 8);
    for (const { table, partition, sort } of pass.changes)
      if (table === containerTable) jobs.markStale({ account: partition, name: sort });
    const isCurrent = await this.attempt('containers', () =>
      jobs.refresh(this.epoch, this.throughUs),
    );
    for (const job of jobs.all()) job.tick(this.epoch, this.throughUs);
    for (const row of pass.changes)
      if (row.table !== containerTable)
        for (const job of jobsOf(row)) job.add(row.sort, this.throughUs);
    if (isCurrent) this.cursors = pass.cursors;
    if (isCurrent && pass.isComplete) this.throughUs = startedUs;
    return pass.more;
  }

  private async saveRounds(signal: AbortSignal): Promise<void> {
    const { clock } = this.context;
    while (!signal.aborted) {
      const { cursors, throughUs } = this;
      const jobs = this.jobs.all();
      for (const job of jobs) job.endRound();
      await this.attempt(
        'backlog',
        async () => {
          await clock.sleep(this.options.pollMs * checkpointPolls, signal);
          for (const job of jobs) await job.save();
          signal.throwIfAborted();
          this.safe = { cursors, throughUs };
        },
        signal,
      );
    }
  }

  /** A failure is reported, and the next pass or round tries again. */
  private async attempt(
    subject: string,
    run: () => Promise<void>,
    signal = this.options.signal,
  ): Promise<boolean> {
    const { log, observers } = this.context;
    const work = { name: 'change feed', subject };
    try {
      await run();
      reportSuccess(observers, work);
      return true;
    } catch (error) {
      if (signal.aborted) return false;
      if (!isFailure(error)) log.error({ err: error, subject }, messageOf(error));
      reportFailure(observers, work, error);
      return false;
    }
  }
}
