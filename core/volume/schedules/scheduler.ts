/**
 * Takes and prunes scheduled snapshots, through the API's workflows. A visit does the next of these
 * steps, decided from the rows alone, so any controller can continue:
 *   1. Start the snapshot that is due.
 *   2. Wait for the snapshot. If it failed, record why, delete its row and try again later.
 *   3. Advance the due time, and delete the snapshots that the schedule no longer keeps.
 */

import { isFailure, type StepOutcome, startJob } from '#common';
import { findRows, updateRows } from '#core/state';
import { beginSnapshotDelete, takeSnapshots } from '../changes/snapshots.ts';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { findRow } from '../rows.ts';
import type { Requester } from '../status/operations.ts';
import { snapshotStatus } from '../status/status.ts';
import type { ScheduleRow, SnapshotRow, VolumeRow } from '../tables.ts';
import { isMissed, nextDueUs, planPruning } from './schedule.ts';
import {
  checkQuota,
  findScheduleRow,
  scheduledSnapshots,
  scheduleOf,
  scheduleStatus,
  secondOf,
} from './schedule-rows.ts';

const visitsPerStep = 20;
const secondUs = 1_000_000;
const retryUs = { min: 10 * secondUs, max: 900 * secondUs };
/** A visit that is further ahead was planned before the clock went back. */
const pauseUsMax = 3_600 * secondUs;
/** Another API node may have set a schedule. */
const idleMsMax = 60_000;

/** What a transaction has read about one volume. */
interface Scene {
  readonly transaction: Tx;
  readonly row: ScheduleRow;
  readonly volume: VolumeRow;
  readonly snapshots: readonly SnapshotRow[];
  readonly by: Requester;
  readonly nowUs: number;
}

export class Scheduler {
  private readonly core: VolumeCore;
  private idleMs = idleMsMax;

  constructor(core: VolumeCore) {
    this.core = core;
  }

  start(opened: AsyncDisposableStack): void {
    const { clock, log, observers, operations, onScheduled } = this.core;
    const { restore } = operations;
    const isPaused = () => !restore.isChecked || restore.checkResource !== undefined;
    const job = startJob(
      { name: 'snapshot-schedules', step: (signal) => this.step(signal) },
      { clock, log, observers, restRatio: 1, idleMs: () => this.idleMs, isPaused },
    );
    onScheduled.push(job.wake);
    opened.defer(() => job.stop());
  }

  status(): ReturnType<typeof scheduleStatus> {
    return scheduleStatus(this.core);
  }

  async step(signal: AbortSignal): Promise<StepOutcome> {
    const { db, clock } = this.core;
    const nowUs = clock.nowUs();
    const schedules = db.selectFrom('volume_schedule').selectAll().orderBy('visit_at_us');
    const rows = await schedules
      .where((row) =>
        row.or([row('visit_at_us', '<=', nowUs), row('visit_at_us', '>', nowUs + 2 * pauseUsMax)]),
      )
      .limit(visitsPerStep)
      .execute();
    for (const row of rows) {
      signal.throwIfAborted();
      await this.visit(row);
    }
    const next = await schedules.limit(1).executeTakeFirst();
    const waitMs = ((next?.visit_at_us ?? Number.POSITIVE_INFINITY) - clock.nowUs()) / 1000;
    this.idleMs = Math.min(Math.max(Math.ceil(waitMs), 1), idleMsMax);
    return rows.length === visitsPerStep ? 'busy' : 'idle';
  }

  private async visit(row: ScheduleRow): Promise<void> {
    const { core } = this;
    try {
      const surplus = await inScene(core, row.id, (scene) => advance(core, scene));
      if (surplus?.length && !(await core.operations.restore.holdsDeletions()))
        for (const { id } of surplus) await prune(core, row.id, id);
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      const retry = retryOf(row, core.clock.nowUs(), error.message);
      await updateRows(core.db, 'volume_schedule', { id: row.id }, retry);
    }
    const projectId = (await findRow(core.db, 'volume', row.id))?.project_id;
    if (projectId !== undefined) for (const listener of core.onKeptChange) listener(projectId);
  }
}

/** Undefined if the schedule has ended meanwhile. */
async function inScene<T>(core: VolumeCore, id: string, work: (scene: Scene) => Promise<T>) {
  const projectId = (await findRow(core.db, 'volume', id))?.project_id ?? '';
  return await core.changeOf(projectId, async (transaction) => {
    const row = await findScheduleRow(transaction, id);
    const volume = await findRow(transaction, 'volume', id);
    if (row === undefined || volume === undefined) return undefined;
    const snapshots = await scheduledSnapshots(transaction, id);
    const by = { caller: { userId: row.user_id }, requestId: `req-${core.newId()}` };
    return await work({ transaction, row, volume, snapshots, by, nowUs: core.clock.nowUs() });
  });
}

/** The pause grows with the delay, since each failed operation leaves a user message. */
const retryOf = ({ due_at_us: dueUs }: ScheduleRow, nowUs: number, failure: string | null) => ({
  failure,
  visit_at_us:
    nowUs + Math.min(Math.max(Math.floor((nowUs - dueUs) / 2), retryUs.min), retryUs.max),
});

/** A deleted volume that can be restored, and a mirror, change only when they are back in use. */
const isDormant = ({ operation_id, operation_kind, mirror_of }: VolumeRow): boolean =>
  mirror_of != null || (operation_id !== null && operation_kind === 'volume.discard');

const isAvailable = (row: SnapshotRow): boolean => snapshotStatus(row) === 'available';

/** The row is marked as made before its operation ends. */
const isBeingTaken = ({ operation_id, operation_kind }: SnapshotRow): boolean =>
  operation_id !== null && operation_kind === 'snapshot.create';

/** Returns the snapshots to prune. */
async function advance(core: VolumeCore, scene: Scene): Promise<readonly SnapshotRow[]> {
  const { transaction, volume, snapshots, by, nowUs } = scene;
  const row = withDueTime(scene);
  const save = (change: Partial<ScheduleRow>) =>
    updateRows(transaction, 'volume_schedule', { id: row.id }, { ...row, ...change });
  const unmade = snapshots.find((one) => one.made === 0 || isBeingTaken(one));
  if (isDormant(volume)) {
    const us = nowUs + 60 * secondUs;
    await save({ due_at_us: us, visit_at_us: us, failure: null });
  } else if (unmade?.operation_id === null) {
    await beginSnapshotDelete(core, transaction, by, unmade);
    await save(retryOf(row, nowUs, unmade.failure));
  } else if (unmade !== undefined || row.due_at_us <= nowUs) {
    if (unmade === undefined) await beginScheduled(core, scene);
    await save({ visit_at_us: nowUs + secondUs });
  } else {
    await save({ visit_at_us: Math.min(row.due_at_us, nowUs + pauseUsMax), failure: null });
    return surplusOf(scene);
  }
  return [];
}

/** The row, with its due time advanced past the newest snapshot. */
function withDueTime({ row, snapshots, nowUs }: Scene): ScheduleRow {
  const schedule = scheduleOf(row);
  const times = snapshots.filter(isAvailable).map(({ created_at_us }) => created_at_us);
  const newestUs = Math.max(0, ...times.filter((us) => us <= nowUs));
  const hasGoneBack = row.due_at_us > nextDueUs(schedule, nowUs);
  const plannedUs = hasGoneBack ? nowUs : row.due_at_us;
  const gap = isMissed(schedule, plannedUs, newestUs) && {
    missed_at_us: plannedUs,
    resumed_at_us: newestUs,
  };
  const due_at_us = Math.max(plannedUs, nextDueUs(schedule, newestUs));
  return { ...row, ...gap, due_at_us, set_at_us: Math.min(row.set_at_us, nowUs) };
}

/**
 * A changed schedule deletes nothing before its own first snapshot, so a mistake can be corrected.
 */
function surplusOf({ row, snapshots, nowUs }: Scene): SnapshotRow[] {
  const available = snapshots.filter(isAvailable);
  if (!available.some(({ created_at_us }) => created_at_us >= row.set_at_us)) return [];
  return planPruning(scheduleOf(row), available, nowUs);
}

/**
 * The name is the minute, with a number if the clock has gone back or somebody has taken that name.
 */
async function newName({ transaction, volume, nowUs }: Scene): Promise<string> {
  const snapshots = await findRows(transaction, 'volume_snapshot', { volume_id: volume.id });
  const taken = new Set(snapshots.map(({ name }) => name));
  const minute = `auto-${secondOf(nowUs).slice(0, 16).replace('T', '-').replace(':', '')}`;
  let name = minute;
  for (let number = 2; taken.has(name); number++) name = `${minute}-${number}`;
  return name;
}

async function beginScheduled(core: VolumeCore, scene: Scene): Promise<void> {
  const { transaction, row, volume, by } = scene;
  await checkQuota(core, transaction, { volume, userId: row.user_id });
  const fields = { description: null, metadata_json: '{}', group_snapshot_id: null, scheduled: 1 };
  const name = await newName(scene);
  await takeSnapshots(core, transaction, by, { volumes: [volume], fields: { ...fields, name } });
}

/** Decides again in the transaction that deletes. A snapshot in use waits for a later visit. */
async function prune(core: VolumeCore, volumeId: string, id: string): Promise<void> {
  try {
    await inScene(core, volumeId, async (scene) => {
      const snapshot = surplusOf(scene).find((one) => one.id === id);
      if (snapshot !== undefined && !isDormant(scene.volume))
        await beginSnapshotDelete(core, scene.transaction, scene.by, snapshot);
    });
  } catch (error) {
    if (!isFailure(error, 'invalid')) throw error;
    core.log.debug({ err: error, snapshot: id }, 'a scheduled snapshot is in use, and stays');
  }
}
