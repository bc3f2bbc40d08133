/**
 * Starts the syncs of blob files together, and lets them end together. On a hard disk they then
 * share the cache flushes, the file system's journal commit, and the group of their log records.
 */

/** Each sync takes a thread of the pool. */
export const roundSyncsMax = 8;

interface Round {
  readonly syncs: (() => Promise<void>)[];
  readonly ended: Promise<PromiseSettledResult<void>[]>;
}

export class SyncRounds {
  private gathering: Round | undefined;
  private last: Promise<unknown> = Promise.resolve();

  /** Settles like `sync`, when its round has ended. */
  async join(sync: () => Promise<void>): Promise<void> {
    if (this.gathering?.syncs.length === roundSyncsMax) this.gathering = undefined;
    this.gathering ??= this.nextRound();
    const { syncs, ended } = this.gathering;
    const at = syncs.push(sync) - 1;
    const outcome = (await ended)[at];
    if (outcome?.status !== 'fulfilled') throw outcome?.reason;
  }

  private nextRound(): Round {
    const syncs: Round['syncs'] = [];
    const ended = this.last.then(() => {
      if (this.gathering?.syncs === syncs) this.gathering = undefined;
      return Promise.allSettled(syncs.map(async (sync) => sync()));
    });
    this.last = ended;
    return { syncs, ended };
  }
}
