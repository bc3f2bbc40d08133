/**
 * Counts against a project's gigabytes the data that no size covers. Writes change it, so it is
 * measured every hour, and soon after each deletion and scheduled snapshot:
 *   - What deleted volumes still keep for the project's clones. A clone's size covers its own data
 *     and its share of the deleted volumes' data, and the rest is reserved in addition.
 *   - What scheduled snapshots store (`schedules/stored-quota.ts`).
 */

import { type StepOutcome, startJob } from '#common';
import { updateRows } from '#core/state';
import type { VolumeCore } from './core.ts';
import type { EngineReport } from './engine.ts';
import { countExisting, keptHolderOf } from './quotas.ts';
import { gibOf } from './recovery/comparison.ts';
import { findRow } from './rows.ts';
import { countScheduled } from './schedules/stored-quota.ts';

const roundMs = 3_600_000;
const reportedMax = 100;
const gib = 2 ** 30;

export const keptBytesOf = ({ deletedParents }: Pick<EngineReport, 'deletedParents'>): number =>
  deletedParents.reduce((sum, { keptBytes }) => sum + keptBytes, 0);

export class KeptData {
  private readonly core: VolumeCore;
  private readonly projects = new Set<string>();
  private roundDueMs = 0;

  constructor(core: VolumeCore) {
    this.core = core;
    core.onKeptChange.push((projectId) => this.projects.add(projectId));
  }

  start(opened: AsyncDisposableStack): void {
    const { clock, log, observers, onKeptChange } = this.core;
    const work = { name: 'kept-volume-data', step: () => this.step() };
    const idleMs = () => Math.max(1, this.roundDueMs - clock.monotonicMs());
    const job = startJob(work, { clock, log, observers, restRatio: 3, idleMs });
    onKeptChange.push(job.wake);
    opened.defer(() => job.stop());
  }

  /** Measures one project. */
  async step(): Promise<StepOutcome> {
    const { db, clock } = this.core;
    if (clock.monotonicMs() >= this.roundDueMs) {
      const rows = await db.selectFrom('volume').select('project_id').distinct().execute();
      for (const { project_id } of rows) this.projects.add(project_id);
      this.roundDueMs = clock.monotonicMs() + roundMs;
    }
    const [projectId] = this.projects;
    if (projectId === undefined) return 'idle';
    this.projects.delete(projectId);
    await countProject(this.core, projectId).catch((error: unknown) => {
      this.projects.add(projectId);
      throw error;
    });
    return 'busy';
  }
}

async function countProject(core: VolumeCore, projectId: string): Promise<void> {
  const rows = await core.db
    .selectFrom('volume')
    .select(['id', 'size_gib', 'kept_gib'])
    .where('project_id', '=', projectId)
    .execute();
  const reports = new Map<string, EngineReport>();
  for (let at = 0; at < rows.length; at += reportedMax) {
    const ids = rows.slice(at, at + reportedMax).map(({ id }) => id);
    for (const report of (await core.engine.report(ids)).volumes) reports.set(report.id, report);
  }
  const clones = rows.flatMap(({ id, size_gib }) => {
    const report = reports.get(id);
    return report === undefined ? [] : { ...report, sizeBytes: size_gib * gib };
  });
  const excess = planExcess(projectId, clones);
  for (const { id, kept_gib: counted } of rows) {
    const keptGib = excess.get(id);
    if (keptGib !== undefined && keptGib !== counted) await count(core, projectId, id, keptGib);
  }
  await countScheduled(core, projectId, reports);
}

/**
 * The GiB that each volume holds beyond its size. Clones share a parent by their sizes. Another
 * project's volume may keep any amount for its other clones, so it counts up to the clone's size.
 */
function planExcess(
  projectId: string,
  volumes: readonly Pick<EngineReport, 'id' | 'sizeBytes' | 'space' | 'deletedParents'>[],
): Map<string, number> {
  const sharing = new Map<string, number>();
  for (const { sizeBytes, deletedParents } of volumes)
    for (const { id } of deletedParents) sharing.set(id, (sharing.get(id) ?? 0) + sizeBytes);
  return new Map(
    volumes.map(({ id, sizeBytes, space, deletedParents }) => {
      const shareOf = (isOwn: boolean) =>
        deletedParents
          .filter(({ project }) => (project === projectId) === isOwn)
          .reduce((sum, one) => sum + one.keptBytes * (sizeBytes / (sharing.get(one.id) ?? 1)), 0);
      const shareBytes = shareOf(true) + Math.min(shareOf(false), sizeBytes);
      // Snapshots are counted by themselves, and dead data is left to the cleaner.
      const storedBytes = (space?.storedBytes ?? 0) - (space?.pinnedBytes ?? 0);
      const ownBytes = Math.min(Math.max(storedBytes, 0), space?.liveBytes ?? 0, sizeBytes);
      return [id, gibOf(Math.max(0, Math.floor(shareBytes) + ownBytes - sizeBytes))];
    }),
  );
}

function count(core: VolumeCore, projectId: string, id: string, keptGib: number): Promise<void> {
  return core.changeOf(projectId, async (transaction) => {
    if ((await findRow(transaction, 'volume', id))?.project_id !== projectId) return;
    await updateRows(transaction, 'volume', { id }, { kept_gib: keptGib });
    await countExisting(core, transaction, projectId, keptHolderOf(id), { gigabytes: keptGib });
  });
}
