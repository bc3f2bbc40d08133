/** Tells the machines the plan, again and again, since they keep it only in memory. */

import {
  type Clock,
  type Failure,
  isFailure,
  type Logger,
  startJob,
  type WakeableJob,
  type WorkObservers,
} from '#common';
import {
  type PlannedShare,
  type ShareReport,
  type ShareServers,
  unconfirmedTerms,
} from '#common/share-plan';
import type { Db } from '../database.ts';
import {
  isDiscarded,
  isStopped,
  listShareRows,
  resumeShare,
  type ShareRow,
  termsOf,
} from './share-rules.ts';
import { reconcileShare, type ShareStores } from './stored-share.ts';

export interface ShareAccess extends ShareServers {
  readonly smbPort: number;
  readonly nfsPort: number;
}

interface PublisherParts extends ShareStores {
  readonly db: Db;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

/** Each is a mount with two small processes. */
const snapshotsShownMax = 64;
/** A stop lapses unless an operation deletes the share by then, as after a restart. */
const stopUs = 60_000_000;

export class SharePublisher {
  /** The answers to the last plan. */
  reports: readonly ShareReport[] = [];
  readonly access: ShareAccess;
  private readonly core: PublisherParts;
  /** The terms of each share when they last agreed with the storage. */
  private readonly reconciled = new Map<string, string>();
  /** Why the storage has not confirmed a share's terms since the start. */
  private readonly unconfirmed = new Map<string, Failure>();
  private job: WakeableJob | undefined;
  private last: Promise<unknown> = Promise.resolve();
  private planned = 0;
  private isClosed = false;

  constructor(core: PublisherParts, access: ShareAccess) {
    this.core = core;
    this.access = access;
  }

  /** A cloud without shares gets no job. */
  async start(): Promise<void> {
    if ((await listShareRows(this.core.db)).length > 0) this.wake();
  }

  wake(): void {
    if (this.isClosed) return;
    const { clock, log, observers } = this.core;
    this.job?.wake();
    this.job ??= startJob(
      { name: 'share plan', step: () => this.publish().then(() => 'idle') },
      { clock, log, observers, restRatio: 0, idleMs: () => (this.planned > 0 ? 2_000 : 60_000) },
    );
  }

  /** One at a time, so that no plan overtakes a newer one. */
  publish(): Promise<void> {
    const next = this.last.then(() => this.send());
    this.last = Promise.allSettled([next]);
    return next;
  }

  /** Returns when the share's row has any newer terms of the storage. */
  async reconcile(id: string): Promise<void> {
    if (!this.reconciled.has(id)) await this.publish();
    const failure = this.unconfirmed.get(id);
    if (failure !== undefined) throw failure;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await this.job?.stop();
  }

  private async send(): Promise<void> {
    const { db, clock } = this.core;
    const hasLapsed = (row: ShareRow) =>
      row.operation_id === null && clock.nowUs() > (termsOf(row).stoppedUs ?? Infinity) + stopUs;
    const all = (await listShareRows(db)).filter((row) => !isDiscarded(row));
    if (all.some(hasLapsed))
      await this.core.change(async (transaction) => {
        for (const row of await listShareRows(transaction))
          if (hasLapsed(row)) await resumeShare(transaction, row);
      });
    const rows = all.filter((row) => row.made === 1 && !isStopped(row));
    const served = this.reports.flatMap(({ shares }) => shares).filter((one) => one.revision);
    const plan: PlannedShare[] = [];
    for (const row of rows) {
      const isSettled =
        served.some(({ id }) => id === row.id) && this.reconciled.get(row.id) === row.share_json;
      const share = await this.planOf(isSettled ? row : await this.reconciledRow(row));
      plan.push(this.unconfirmed.has(row.id) ? { ...share, ...unconfirmedTerms } : share);
    }
    for (const known of [this.reconciled, this.unconfirmed])
      for (const id of known.keys()) if (!all.some((row) => row.id === id)) known.delete(id);
    this.planned = all.length;
    this.reports = await this.access.serve(plan);
  }

  /** No machine creates the attachment, so one with an old plan cannot take a deleted share. */
  private async reconciledRow(row: ShareRow): Promise<ShareRow> {
    try {
      const present = await reconcileShare(this.core, row);
      this.reconciled.set(row.id, present.share_json);
      this.unconfirmed.delete(row.id);
      return present;
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      if (!this.reconciled.has(row.id)) this.unconfirmed.set(row.id, error);
      // As while it is being restored. Its server reports that, and the other shares go on.
      return row;
    }
  }

  private async planOf(row: ShareRow): Promise<PlannedShare> {
    const { revision, slot, smb, networks } = termsOf(row);
    const snapshots = await this.core.db
      .selectFrom('volume_snapshot')
      .select(['id', 'created_at_us as createdUs'])
      .where('volume_id', '=', row.id)
      .where('made', '=', 1)
      .orderBy('created_at_us', 'desc')
      .limit(snapshotsShownMax)
      .execute();
    const { id, share_name: name, project_id: projectId, size_gib: sizeGib } = row;
    return { id, name, projectId, sizeGib, revision, slot, smb, networks, snapshots };
  }
}
