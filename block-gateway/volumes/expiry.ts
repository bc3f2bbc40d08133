/**
 * The timer that ends pins. It deletes expired snapshots, and purges deleted volumes whose clones
 * have released them. A closed volume with expired history or a deleted parent is only opened,
 * since an open volume releases both itself (`engine/points/releaser.ts`).
 */
import { type BackgroundWork, isFailure } from '#common';
import type { VolumeHead } from '../engine/head/head.ts';
import { findHead } from '../engine/head/head-row.ts';
import { deletedParentsOf } from '../engine/points/deleted-parents.ts';
import {
  type ExpiryRow,
  expiryWakers,
  listExpiries,
  scheduleExpiry,
  settleExpiry,
} from '../engine/points/expiry-rows.ts';
import { historyExpiryUs } from '../engine/points/history.ts';
import { listPins, type Pin } from '../engine/points/pin-rows.ts';
import { findCurrentHead } from './contents/content-row.ts';
import { pageIndex } from './index-rows.ts';
import type { Points, PointsOptions } from './points.ts';

type ExpiryOptions = Pick<PointsOptions, 'context' | 'router' | 'open'>;

/** The volumes that one step of the review reads. */
const reviewedAtOnce = 100;
/** The share of `openVolumesMax` that the job fills before it waits for its volumes to close. */
const openShare = 1 / 64;
/**
 * The job's volumes may stay open for long, as on a full cluster, where the next volume may free
 * the space.
 */
const waitSMax = 60;
/** The pause between two checks of an open clone of a deleted parent. */
const openCloneUs = 600_000_000;

export class Expiry {
  private readonly points: Points;
  private readonly options: ExpiryOptions;
  /** The volumes that the job has visited, until they are closed or have a client. */
  private readonly visited = new Set<string>();

  constructor(points: Points, options: ExpiryOptions) {
    this.points = points;
    this.options = options;
  }

  /** Call after changing the history or retention of a volume that may be closed. */
  async noteHead(head: VolumeHead): Promise<void> {
    const dueUs = historyExpiryUs(head);
    if (dueUs !== undefined) await scheduleExpiry(this.options.context.tables, head.id, dueUs);
  }

  /** Calls `wake` when a clone has released its parent, until the returned function is called. */
  onRelease(wake: () => void): () => void {
    const wakers = expiryWakers(this.options.context.tables).add(wake);
    return () => void wakers.delete(wake);
  }

  /** A round reads the expiry list. A volume that fails is tried again in the next round. */
  work(): BackgroundWork {
    const { tables, clock } = this.options.context;
    let round: AsyncGenerator<ExpiryRow, void> | undefined;
    let failure: unknown;
    const work = {
      name: 'volume-expiry',
      lastError: undefined as unknown,
      step: async (signal: AbortSignal) => {
        round ??= listExpiries(tables);
        for (let next = await round.next(); next.done !== true; next = await round.next()) {
          if (next.value.dueUs > clock.earliestUs()) continue;
          await this.waitForRoom(signal);
          this.visited.add(next.value.volume);
          failure = (await this.attempt(next.value)) ?? failure;
          return 'busy';
        }
        [work.lastError, round, failure] = [failure, undefined, undefined];
        return 'idle';
      },
    } satisfies BackgroundWork;
    return work;
  }

  /** An open volume takes memory and a slot that a guest may need, also while it is idle. */
  private async waitForRoom(signal: AbortSignal): Promise<void> {
    const { context, open } = this.options;
    for (let waitedS = 0; waitedS < waitSMax; waitedS++) {
      for (const id of this.visited)
        if (!open.has(id) || open.clientsOf(id) > 0) this.visited.delete(id);
      if (this.visited.size < openShare * context.settings.openVolumesMax) return;
      await context.clock.sleep(1000, signal);
    }
  }

  /** Returns the attempt's failure. */
  private async attempt(row: ExpiryRow): Promise<unknown> {
    const { tables, log } = this.options.context;
    try {
      const head = await findHead(tables, row.volume);
      if (head?.state === 'ready') await this.expire(head);
      // A purge that fails near its end leaves a closed head in the state `deleting`.
      else if (head?.gateway === '' && head.state !== 'creating') await this.points.purge(head);
      const now = await findHead(tables, row.volume);
      await settleExpiry(tables, row, now && (await this.nextUs(now, head?.gateway !== '')));
      return undefined;
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      log.warn({ err: error, volumeId: row.volume }, "could not release a volume's expired data");
      return error;
    }
  }

  private async expire(head: VolumeHead): Promise<void> {
    const { context, router } = this.options;
    const { tables, clock } = context;
    const isPast = (atUs: number | undefined) => atUs !== undefined && atUs <= clock.earliestUs();
    // The row decides, since the snapshot may have been replaced by another with the same ID.
    const expired = (pin: Pin): Pin =>
      pin.state === 'live' && isPast(pin.expiresUs) ? { ...pin, state: 'hidden' } : pin;
    for (const { id, expiresUs } of await listPins(tables, head.id))
      if (isPast(expiresUs)) await this.points.change(head.id, id, expired);
    if (head.gateway !== '' || head.sealed === true) return;
    if (isPast(historyExpiryUs(head)) || (await deletedParentsOf(tables, head)).length > 0)
      await router().atHolder(head, (holder, now) => holder.stats(now));
  }

  private async nextUs(head: VolumeHead, wasOpen = false): Promise<number | undefined> {
    const { tables, clock } = this.options.context;
    if (head.state !== 'ready') return undefined;
    const times = (await this.points.snapshots(head.id)).map(({ expiresUs }) => expiresUs);
    if (head.sealed !== true) times.push(historyExpiryUs(head));
    // An open clone may be closed before it next checks its parent.
    if (wasOpen && (await deletedParentsOf(tables, head)).length > 0)
      times.push(clock.earliestUs() + openCloneUs);
    const known = times.filter((atUs) => atUs !== undefined);
    return known.length === 0 ? undefined : known.reduce((a, b) => Math.min(a, b));
  }

  /** Adds to the list what an earlier release or a crash has left out. It reads every volume. */
  reviewWork(projectIds: () => Promise<readonly string[]>): BackgroundWork {
    let left: string[] | undefined;
    let marker: string | undefined;
    const step = async () => {
      left ??= [...(await projectIds())];
      const project = left.at(-1);
      if (project === undefined) {
        left = undefined;
        return 'idle';
      }
      const page = await pageIndex(this.options.context.tables, project, marker, reviewedAtOnce);
      // The marker advances first, so that one unreadable volume does not hide the other pages.
      marker = page.next;
      if (marker === undefined) left.pop();
      for (const { id } of page.entries) await this.review(id);
      return 'busy';
    };
    return { name: 'volume-expiry-review', step };
  }

  private async review(id: string): Promise<void> {
    const { tables } = this.options.context;
    const head = await findCurrentHead(tables, id);
    if (head?.state !== 'ready') return;
    const dueUs = await this.nextUs(head);
    if (dueUs !== undefined) await scheduleExpiry(tables, head.id, dueUs);
    for (const parent of await deletedParentsOf(tables, head))
      if (parent.keptBytes === undefined) await scheduleExpiry(tables, parent.id, 0);
  }
}
