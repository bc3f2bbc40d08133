/** Sets and shows the snapshot schedules of volumes. */

import { assert, Failure } from '#common';
import { deleteRows, findRows, insertRows, updateRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { refuseMirror } from '../mirrors/mirror-rules.ts';
import { operatorUser } from '../operator/parts.ts';
import { refuseOverQuota } from '../quotas.ts';
import { findRow, type Reader } from '../rows.ts';
import type { ScheduleRow, SnapshotRow, VolumeRow } from '../tables.ts';
import { typeNameOf } from '../workflows/change-volume.ts';
import { formatSchedule, isMissed, parseSchedule, type Schedule } from './schedule.ts';

export interface ScheduleView {
  /** As in `hourly=24,daily=7`. */
  readonly keep: string;
  /** When the next snapshot is due, in ISO 8601. It is in the past while a snapshot is missed. */
  readonly due_at: string;
  readonly missed: boolean;
  /** Why the snapshot is missed, if that is known. */
  readonly failure: string | null;
}

const namedMax = 10;
const dayUs = 86_400_000_000;

export const secondOf = (us: number): string =>
  `${new Date(Math.floor(us / 1000)).toISOString().slice(0, 19)}Z`;

export function scheduleOf({ counts }: Pick<ScheduleRow, 'counts'>): Schedule {
  const schedule = parseSchedule(counts);
  assert(schedule !== undefined, 'a stored schedule keeps something');
  return schedule;
}

export const findScheduleRow = async (db: Reader, id: string): Promise<ScheduleRow | undefined> =>
  (await findRows(db, 'volume_schedule', { id }))[0];

export const scheduledSnapshots = (db: Reader, volumeId: string): Promise<SnapshotRow[]> =>
  findRows(db, 'volume_snapshot', { volume_id: volumeId, scheduled: 1 });

/** Without a schedule, ends the present schedule. No snapshot is deleted in either case. */
export async function setSchedule(
  core: VolumeCore,
  id: string,
  { schedule, userId }: { readonly schedule: Schedule | undefined; readonly userId: string },
): Promise<void> {
  const { project_id: projectId } = await recordedVolume(core.db, id);
  await core.changeOf(projectId, async (transaction) => {
    if (schedule === undefined)
      return void (await deleteRows(transaction, 'volume_schedule', { id }));
    const volume = await recordedVolume(transaction, id);
    refuseMirror(volume);
    const present = await findScheduleRow(transaction, id);
    const counts = formatSchedule(schedule);
    if (present?.counts === counts && present.user_id === userId) return;
    await checkQuota(core, transaction, { volume, userId });
    const nowUs = core.clock.nowUs();
    const times = { set_at_us: nowUs, due_at_us: nowUs, visit_at_us: nowUs };
    const set = { counts, user_id: userId, failure: null, ...times };
    const fresh = { ...set, id, missed_at_us: 0, resumed_at_us: 0 };
    if (present === undefined) await insertRows(transaction, 'volume_schedule', fresh);
    else await updateRows(transaction, 'volume_schedule', { id }, set);
  });
  for (const listener of core.onScheduled) listener();
}

async function recordedVolume(db: Reader, id: string): Promise<VolumeRow> {
  const volume = await findRow(db, 'volume', id);
  if (volume !== undefined) return volume;
  const message = `Volume ${id} is a server's root disk or unmanaged, so it cannot have a snapshot schedule. Take snapshots with pileus volume snapshot`;
  throw new Failure('conflict', 'volume-unmanaged', message);
}

/** The operator's schedules may exceed the quota, like the operator's other snapshots. */
export async function checkQuota(
  core: VolumeCore,
  transaction: Tx,
  { volume, userId }: { readonly volume: VolumeRow; readonly userId: string },
): Promise<void> {
  if (userId === operatorUser) return;
  const typeName = await typeNameOf(transaction, volume.type_id);
  await refuseOverQuota(core, transaction, { projectId: volume.project_id, typeName });
}

export async function findSchedule(
  { db, clock }: VolumeCore,
  id: string,
): Promise<ScheduleView | undefined> {
  const row = await findScheduleRow(db, id);
  if (row === undefined) return undefined;
  const missed = isMissed(scheduleOf(row), row.due_at_us, clock.nowUs());
  const failure = missed ? row.failure : null;
  return { keep: row.counts, due_at: secondOf(row.due_at_us), missed, failure };
}

/** For `pileus status`: schedules that have stopped, and the gaps of the last day. */
export async function scheduleStatus({ db, clock }: VolumeCore) {
  const nowUs = clock.nowUs();
  const rows = await db
    .selectFrom('volume_schedule')
    .innerJoin('volume', 'volume.id', 'volume_schedule.id')
    .select(['volume.id', 'counts', 'due_at_us', 'missed_at_us', 'resumed_at_us'])
    .select(['volume.name', 'volume_schedule.failure'])
    .where((row) =>
      row.or([row('due_at_us', '<', nowUs), row('resumed_at_us', '>', nowUs - dayUs)]),
    )
    .orderBy('due_at_us')
    .execute();
  // A tenant chooses the name, and must not put control characters on the operator's terminal.
  const nameOf = ({ id, name }: (typeof rows)[number]) =>
    name && /^[\w .-]{1,64}$/.test(name) ? `volume ${name} (${id})` : `volume ${id}`;
  const { stopped = [], running = [] } = Object.groupBy(rows, (row) =>
    isMissed(scheduleOf(row), row.due_at_us, nowUs) ? 'stopped' : 'running',
  );
  const problems = stopped.map(
    (row) =>
      `${nameOf(row)} has missed its scheduled snapshot of ${secondOf(row.due_at_us)}${row.failure === null ? '' : `: ${row.failure.replace(/\.$/, '')}`}. It is retried, and the earlier snapshots stay`,
  );
  const notes = running
    .filter((row) => row.resumed_at_us > nowUs - dayUs)
    .map(
      (row) =>
        `${nameOf(row)} missed its scheduled snapshots from ${secondOf(row.missed_at_us)} until ${secondOf(row.resumed_at_us)}`,
    );
  // The volumes that the first lines of `problems` name.
  const named = stopped.length > namedMax + 1 ? stopped.slice(0, namedMax) : stopped;
  const subjects = named.map((row) => nameOf(row).slice('volume '.length));
  return { problems: firstOf(problems), subjects, notes: firstOf(notes) };
}

function firstOf(lines: readonly string[]): string[] {
  const rest = `${lines.length - namedMax} more volumes have missed scheduled snapshots`;
  return lines.length > namedMax + 1 ? [...lines.slice(0, namedMax), rest] : [...lines];
}
