/** Schedules the work on each mirror: rounds, checks of the primary, and removals. */
import {
  Failure,
  isFailure,
  messageOf,
  pollUntil,
  type RunningJob,
  startJob,
  unlessLate,
} from '#common';
import type { MirrorRow } from '../tables.ts';
import { checkPrimary, failoverCommand } from './check-primary.ts';
import { endMirror } from './end-mirror.ts';
import { findLineage, noLineage } from './lineage.ts';
import { findNewPeer, retarget, whySingle } from './lost-peers.ts';
import type { RegionView } from './mirror-link.ts';
import { keyOf, type ListedMirror, listCurrentMirrors, setsOf } from './mirror-list.ts';
import { findPeer, idsOf, isPassive, isSending } from './mirror-roles.ts';
import type { MirrorStore } from './mirror-store.ts';
import { Sender } from './sender.ts';
import { type Demand, Verifier } from './verifier.ts';

/** The work on one volume, or on the volumes of one group. */
interface Job {
  readonly sender: Sender;
  dueMs: number;
  failure?: { readonly message: string; readonly sinceMs: number } | undefined;
}

/** One run of a job. The rows have one role and one peer. */
interface Run {
  readonly job: Job;
  readonly first: ListedMirror;
  readonly set: readonly ListedMirror[];
  readonly rows: readonly MirrorRow[];
  readonly view: RegionView;
  readonly demands: readonly Demand[];
}

/** When the job is due again. */
type Outcome = 'changed' | 'idle' | 'retry';

const roundsMax = 16;
/** First copies and refills may take hours, and must leave room for the other volumes' rounds. */
const firstCopiesMax = 4;
/** After this many intervals without success, `replication_status` is `error`. */
const failedIntervalsMax = 6;
/** After this many intervals without a call, a secondary asks for its primary. */
const silentIntervalsMax = 2.5;
const closeMsMax = 2_000;

export class MirrorJobs {
  readonly verifier: Verifier;
  readonly tickMs: number;
  private readonly store: MirrorStore;
  private readonly scheduler: RunningJob;
  private readonly jobs = new Map<string, Job>();
  private readonly running = new Map<readonly MirrorRow[], Promise<void>>();

  constructor(store: MirrorStore) {
    const { clock, log, observers, settings } = store.core;
    this.store = store;
    this.verifier = new Verifier(store);
    this.tickMs = Math.min(1_000, settings.mirrorIntervalMs / 10);
    this.scheduler = startJob(
      { name: 'volume mirrors', step: (signal) => this.schedule(signal) },
      { clock, log, observers, restRatio: 0, idleMs: this.tickMs },
    );
  }

  progressOf(mirror: ListedMirror): { pendingBytes: number; error: string | undefined } {
    const job = this.jobs.get(keyOf(mirror));
    const pendingBytes = job?.sender.pendingBytes.get(mirror.row.id) ?? 0;
    return { pendingBytes, error: job?.failure?.message };
  }

  /** A round that waits for a slow link is abandoned, and resumes at the next start. */
  async close(): Promise<void> {
    await this.scheduler.stop();
    await unlessLate(this.store.core.clock, closeMsMax, Promise.all(this.running.values()));
  }

  private async schedule(signal: AbortSignal): Promise<'idle'> {
    const { store, verifier } = this;
    const { clock } = store.core;
    // Read first: the rows of a round that ends during the listing would be stale.
    const busy = new Set(idsOf([...this.running.keys()].flat()));
    const view = await store.link.view();
    const mirrors = await listCurrentMirrors(store, view);
    const sets = setsOf(mirrors.filter(({ row, isWanted }) => row.role !== 'ended' || !isWanted));
    for (const key of this.jobs.keys()) if (!sets.has(key)) this.jobs.delete(key);
    for (const key of sets.keys())
      if (!this.jobs.has(key)) this.jobs.set(key, { sender: new Sender(store, signal), dueMs: 0 });
    const isCopy = (rows: readonly MirrorRow[]) =>
      rows.some(
        (row) =>
          isSending(row) &&
          findPeer(view, row) !== undefined &&
          (row.pin === null || store.faults.find(row.id, ['base']) !== undefined),
      );
    for (const [key, job] of [...this.jobs].sort(([, one], [, other]) => one.dueMs - other.dueMs)) {
      const set = sets.get(key) ?? [];
      const [first] = set;
      const rows = set.map(({ row }) => row);
      if (first === undefined || rows.some(({ id }) => busy.has(id))) continue;
      const isUrgent = job.failure === undefined && verifier.isWaiting(rows);
      if (job.dueMs > clock.monotonicMs() && !isUrgent) continue;
      if (isCopy(rows) && [...this.running.keys()].filter(isCopy).length >= firstCopiesMax)
        continue;
      await pollUntil(
        { clock, everyMs: 20, limitMs: Infinity, signal },
        () => this.running.size < roundsMax,
      );
      const demands = verifier.open(idsOf(rows));
      this.running.set(
        rows,
        this.run({ job, first, set, rows, view, demands }).finally(() => this.running.delete(rows)),
      );
    }
    return 'idle';
  }

  private async run(run: Run): Promise<void> {
    const { job, rows, demands } = run;
    const { clock, log, settings } = this.store.core;
    const intervalMs = settings.mirrorIntervalMs;
    const startedMs = clock.monotonicMs();
    const volumes = idsOf(rows);
    for (const demand of demands) if (demand.stage === 'new') demand.stage = 'seen';
    let outcome: Outcome = 'retry';
    try {
      outcome = await this.work(run);
      job.failure = undefined;
      for (const id of volumes) await this.store.faults.clear(id, ['updates', 'link']);
    } catch (error) {
      const message = messageOf(error);
      if (job.failure === undefined)
        log.warn({ volumes, reason: message }, 'cannot update a volume mirror; retrying');
      job.failure = { message, sinceMs: job.failure?.sinceMs ?? startedMs };
      this.verifier.noteFailure(demands, error);
      const isLasting = startedMs - job.failure.sinceMs > failedIntervalsMax * intervalMs;
      await this.recordFailure(rows, error, isLasting).catch((cause: unknown) =>
        log.error({ err: cause, volumes }, 'cannot record the failure of a volume mirror'),
      );
    }
    job.dueMs = {
      changed: startedMs + intervalMs,
      // The longer pause lets the gateway close an unused volume, whose rounds then need no pin.
      idle: clock.monotonicMs() + 1.1 * intervalMs,
      retry: clock.monotonicMs() + Math.min(2_000, intervalMs / 5),
    }[outcome];
  }

  private async recordFailure(rows: readonly MirrorRow[], error: unknown, isLasting: boolean) {
    if (!isLasting && !(isFailure(error) && error.code === 'mirror-broken')) return;
    const kind = isFailure(error, 'unreachable') || isFailure(error, 'busy') ? 'link' : 'updates';
    for (const row of rows)
      if (kind === 'updates' || isSending(row))
        await this.store.faults.set(row.id, kind, messageOf(error));
  }

  private async work(run: Run): Promise<Outcome> {
    const { store } = this;
    const { first, rows, view } = run;
    const peer = findPeer(view, first.row);
    if (peer !== undefined) for (const { id } of rows) await store.faults.clear(id, ['peer']);
    if (first.row.role === 'promoting') await this.inRole(run, (found) => store.promote(found));
    else if (!first.isWanted && !isPassive(first.row)) await this.remove(run);
    else if (peer === undefined) await this.replacePeer(run);
    else if (isPassive(first.row) && !this.needsCheck(run, peer.isReachable)) return 'idle';
    // No pin is taken meanwhile, so a range that is written many times crosses the link once.
    else if (!peer.isReachable)
      throw new Failure('unreachable', 'region-unreachable', `Region ${peer.name} is unreachable`);
    else return isPassive(first.row) ? this.check(run) : this.send(run);
    return 'idle';
  }

  /** Runs `work` under the locks, on the rows that still have the run's role. */
  private inRole({ first, rows }: Run, work: (current: MirrorRow[]) => Promise<void>) {
    return this.store.locked(idsOf(rows), (current) =>
      work(current.filter(({ role }) => role === first.row.role)),
    );
  }

  private async send({ job, first, rows, view, demands }: Run): Promise<Outcome> {
    let hasChanged: boolean;
    try {
      hasChanged = await job.sender.round(rows);
    } catch (error) {
      const { core } = this.store;
      if (!isFailure(error, 'missing')) throw error;
      for (const row of rows)
        if ((await findLineage(core, row)) === undefined)
          throw new Failure(
            'missing',
            'mirror-without-data',
            `Volume ${row.id} has no data in region ${view.self}. Delete it there, or use its mirror: ${failoverCommand(view.self, first.row.peer)}`,
            { cause: error },
          );
      throw error;
    }
    await this.verifier.afterRound(job.sender, idsOf(rows), demands);
    return hasChanged || job.sender.repairs.size > 0 ? 'changed' : 'idle';
  }

  private needsCheck({ rows, demands }: Run, isReachable: boolean): boolean {
    const { core, heardMs } = this.store;
    const silentMs = core.clock.monotonicMs() - silentIntervalsMax * core.settings.mirrorIntervalMs;
    const isSilent = rows.some(({ id }) => (heardMs.get(id) ?? -Infinity) < silentMs);
    return demands.length > 0 || (isReachable && isSilent);
  }

  private async check({ rows, view, demands }: Run): Promise<Outcome> {
    if (await checkPrimary(this.store, rows, view)) this.verifier.settle(demands);
    else if (demands.length > 0) return 'retry';
    return 'idle';
  }

  /** After a deletion, a retype to an unreplicated type, or disabling the group. */
  private async remove(run: Run): Promise<void> {
    const { store } = this;
    const { row, specsJson } = run.first;
    if (await store.core.operations.restore.holdsDeletions()) return;
    if (row.role !== 'ended' && findPeer(run.view, row) !== undefined) {
      const isDeleted = specsJson === undefined;
      const lineage = (await findLineage(store.core, row)) ?? (isDeleted ? undefined : noLineage);
      const isRemoved = await store.link.peer(row.peer, true).remove(row.id, row.term, lineage);
      if (!isRemoved && !isDeleted) return;
    }
    await this.inRole(run, async (current) => {
      for (const one of current) await store.forget(one);
    });
  }

  private async replacePeer(run: Run): Promise<void> {
    const { store } = this;
    const { first, set, view } = run;
    const peer =
      first.row.role === 'primary' ? await findNewPeer(store.core, first, view) : undefined;
    if (peer !== undefined) return retarget(store, set, peer);
    for (const mirror of set)
      await store.faults.set(mirror.row.id, 'peer', whySingle(mirror, view));
    // An incomplete first copy from a removed region is of no use.
    const isUseless = ({ role, pin }: MirrorRow) => role === 'secondary' && pin === null;
    if (!run.rows.some(isUseless)) return;
    await this.inRole(run, async (current) => {
      const now = await store.link.view();
      for (const row of current.filter(isUseless))
        if (findPeer(now, row) === undefined) await endMirror(store, row, noLineage);
    });
  }
}
