/** Volumes, snapshots and attachments as `pileus volume` finds and lists them. */

import { Failure } from '#common';
import { findOnlyMatch } from '#common/input/only-match';
import { inPages } from '#core/operations';
import { findRows, sortedRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import { engineIdOf, isExport, ownAddress } from '../exports/export-rows.ts';
import { findKeptUntilUs } from '../resources/discarded.ts';
import { findRow } from '../rows.ts';
import { withConnections } from '../status/connected.ts';
import { snapshotStatus } from '../status/status.ts';
import type { VolumeRow } from '../tables.ts';
import { isUndoPoint } from '../undo-points.ts';
import { readVolumeDetails } from '../volume-details.ts';
import { commandPinPrefix } from '../workflows/delete-volume.ts';
import { adopt, adoptIfStandalone } from './adoption.ts';
import { type IndexedVolume, indexedVolumes, type Operator } from './parts.ts';

export interface OperatorVolume {
  readonly id: string;
  readonly name: string;
  readonly projectId: string;
  /** Exact in a listing. Otherwise the size of a recorded volume is rounded up to GiB. */
  readonly sizeBytes: number;
  /** Cinder's status. A volume without a row is `root-disk` or `unmanaged`. */
  readonly state: string;
}

const gib = 2 ** 30;
const batchMax = 1000;

/** A volume that can still be restored is only in `listDeleted`. */
const isListed = (row: VolumeRow): boolean =>
  row.operation_id === null || row.operation_kind !== 'volume.discard';

/**
 * Names are looked up in one project, by default the admin's, so no tenant can take over a name.
 */
export async function findVolumes(
  operator: Operator,
  idOrName: string,
  owner?: string,
): Promise<OperatorVolume[]> {
  const { core } = operator;
  const projectId = owner ?? (await operator.adminProject());
  const byId = await findRow(core.db, 'volume', idOrName);
  const named = () => findRows(core.db, 'volume', { project_id: projectId, name: idOrName });
  const rows = (byId === undefined ? await named() : [byId]).filter(isListed);
  if (rows.length > 0) return await recorded(operator, rows);
  const found: OperatorVolume[] = [];
  for await (const one of indexedVolumes(core, projectId))
    if (!one.isRecorded && (one.id === idOrName || one.name === idOrName))
      found.push(...(await unrecorded(operator, one, { projectId, adopts: true })));
  if (found.length > 0 || !(await operator.isServerDisk(idOrName))) return found;
  const { name, project, sizeBytes } = await operator.store.get(idOrName);
  return [{ id: idOrName, name, projectId: project, sizeBytes, state: 'root-disk' }];
}

export interface Listing {
  /** The projects whose root disks are listed too. */
  readonly withDisks: readonly string[];
  /** Absent for all projects. */
  readonly projectId?: string | undefined;
}

/** The admin project comes first. Within a project, volumes are ordered by ID. */
export async function listVolumes(operator: Operator, listing: Listing): Promise<OperatorVolume[]> {
  const { core } = operator;
  const { projectId, withDisks } = listing;
  const admin = await operator.adminProject();
  const rows: VolumeRow[] = [];
  const pages = inPages((afterId, limit) =>
    core.db
      .selectFrom('volume')
      .selectAll()
      .where('id', '>', afterId)
      .$if(projectId !== undefined, (query) => query.where('project_id', '=', projectId ?? ''))
      .orderBy('id')
      .limit(limit)
      .execute(),
  );
  for await (const row of pages) if (isListed(row)) rows.push(row);
  const byProject = Map.groupBy(await viewsOf(core, rows), (one) => one.projectId);
  const projects =
    projectId === undefined ? [admin, ...byProject.keys(), ...withDisks] : [projectId];
  const all: OperatorVolume[][] = [];
  for (const project of new Set(projects)) {
    const own = new Map(byProject.get(project)?.map((one) => [one.id, one]));
    const hasDisks = withDisks.includes(project);
    for await (const one of indexedVolumes(core, project)) {
      const known = own.get(one.id);
      if (known !== undefined) own.set(one.id, { ...known, sizeBytes: one.sizeBytes });
      if (one.isRecorded || (project !== admin && !hasDisks)) continue;
      for (const other of await unrecorded(operator, one, {
        projectId: project,
        adopts: project === admin,
      }))
        if (other.state === 'root-disk' ? hasDisks : project === admin) own.set(one.id, other);
    }
    all.push([...own.values()].sort((a, b) => (a.id < b.id ? -1 : 1)));
  }
  return all.flat();
}

export interface DeletedVolume extends OperatorVolume {
  /** The volume can be undeleted until then. */
  readonly keptUntilUs: number;
}

/** The deleted volumes of all projects that can still be restored. `text` is an ID or a name. */
export async function listDeleted(core: VolumeCore, text?: string): Promise<DeletedVolume[]> {
  const rows = await core.db
    .selectFrom('volume')
    .selectAll()
    .where('operation_kind', '=', 'volume.discard')
    .where('operation_id', 'is not', null)
    .$if(text !== undefined, (query) =>
      query.where((row) => row.or([row('id', '=', text ?? ''), row('name', '=', text ?? '')])),
    )
    .execute();
  const all: DeletedVolume[] = [];
  for (const row of rows) {
    const { id, name, project_id: projectId, size_gib } = row;
    const volume = { id, name: name || id, projectId, sizeBytes: size_gib * gib, state: 'deleted' };
    const keptUntilUs = await findKeptUntilUs(core, row);
    if (keptUntilUs !== undefined) all.push({ ...volume, keptUntilUs });
  }
  return all;
}

/** The adoption at the start may not have reached these volumes yet. */
async function recorded(operator: Operator, rows: readonly VolumeRow[]): Promise<OperatorVolume[]> {
  const { core } = operator;
  const current: VolumeRow[] = [];
  for (const row of rows) {
    const isDue = row.needs_adoption === 1 && !(await core.operations.restore.holdsDeletions());
    if (isDue) await adopt(operator, row.id);
    current.push(...(isDue ? await findRows(core.db, 'volume', { id: row.id }) : [row]));
  }
  return await viewsOf(core, current);
}

async function unrecorded(
  operator: Operator,
  { id, name, sizeBytes }: IndexedVolume,
  { projectId, adopts }: { readonly projectId: string; readonly adopts: boolean },
): Promise<OperatorVolume[]> {
  const { core } = operator;
  const volume = { id, name, sizeBytes, projectId };
  if (await operator.isServerDisk(id)) return [{ ...volume, state: 'root-disk' }];
  if (adopts) await adoptIfStandalone(operator, id);
  const rows = await findRows(core.db, 'volume', { id });
  if (rows.length === 0) return [{ ...volume, state: 'unmanaged' }];
  return (await viewsOf(core, rows)).map((one) => ({ ...one, sizeBytes }));
}

async function viewsOf(core: VolumeCore, rows: readonly VolumeRow[]): Promise<OperatorVolume[]> {
  const views: OperatorVolume[] = [];
  for (let at = 0; at < rows.length; at += batchMax) {
    const details = await readVolumeDetails(core.db, rows.slice(at, at + batchMax));
    for (const { row, status } of await withConnections(core, details)) {
      const { id, project_id: projectId } = row;
      const state = core.operations.restore.awaitedIds?.has(id) ? 'restoring-backup' : status;
      views.push({ id, name: row.name || id, projectId, sizeBytes: row.size_gib * gib, state });
    }
  }
  return views;
}

export interface OperatorSnapshot {
  readonly id: string;
  readonly volume: string;
  readonly name: string;
  readonly sizeBytes: number;
  readonly createdUs: number;
  /**
   * Cinder's status. A snapshot without a row is `undo`, the state before a revert, or `internal`.
   */
  readonly state: string;
  /** When the snapshot is deleted automatically. */
  readonly expiresUs?: number;
  /** The volume's schedule took the snapshot, and will delete it. */
  readonly scheduled?: true;
}

/**
 * Oldest first. Snapshots that Cinder's backups, mirrors and operations keep need `withInternal`.
 */
export async function listSnapshots(
  { core, store }: Operator,
  volume: string,
  withInternal: boolean,
): Promise<OperatorSnapshot[]> {
  const isRecorded = (await findRow(core.db, 'volume', volume)) !== undefined;
  const rows = await findRows(core.db, 'volume_snapshot', { volume_id: volume });
  const stored = new Map((await store.listSnapshots(volume)).map((one) => [one.id, one]));
  const all = rows.map((row): OperatorSnapshot => {
    const { id, name, created_at_us: createdUs } = row;
    const sizeBytes = stored.get(id)?.sizeBytes ?? row.size_gib * gib;
    stored.delete(id);
    const state = {
      state: snapshotStatus(row),
      ...(row.scheduled === 1 && { scheduled: true as const }),
    };
    return { id, volume, name: name ?? '', sizeBytes, createdUs, ...state };
  });
  for (const { id, name, sizeBytes, createdUs, expiresUs } of stored.values()) {
    const state = isUndoPoint(id) ? 'undo' : 'internal';
    if (withInternal || !isRecorded || state === 'undo' || id.startsWith(commandPinPrefix))
      all.push({ id, volume, name, sizeBytes, createdUs, state, ...(expiresUs && { expiresUs }) });
  }
  return all.sort((a, b) => a.createdUs - b.createdUs);
}

export async function getSnapshot(
  operator: Operator,
  volume: string,
  idOrName: string,
): Promise<OperatorSnapshot> {
  const all = await listSnapshots(operator, volume, true);
  const match = findOnlyMatch(all.toReversed(), {
    kind: 'snapshot',
    idOrName,
    describe: ({ createdUs }) => `of ${new Date(createdUs / 1000).toISOString().slice(0, 19)}Z`,
  });
  if (match !== undefined) return match;
  const message = `There is no snapshot ${idOrName}. List the snapshots with pileus volume snapshots ${volume}`;
  throw new Failure('missing', 'snapshot-missing', message);
}

export interface OperatorAttachment {
  /** An export's name, or else the attachment's ID. */
  readonly id: string;
  readonly volume: string;
  readonly mode: 'rw' | 'ro';
  /** `SERVER on HOST`, or one of the two. Empty for an export. */
  readonly note: string;
  readonly createdUs: number;
  /** The attachment's ID in the volume API. */
  readonly attachment_id?: string;
  readonly protocol?: string;
  /** The snapshot that the export serves in place of the volume. */
  readonly snapshot?: string;
}

export async function listAttachments(
  { core, store }: Operator,
  volume: string,
): Promise<OperatorAttachment[]> {
  if ((await findRow(core.db, 'volume', volume)) === undefined) {
    const stored = await store.listAttachments(volume);
    return stored.filter(({ note }) => note !== ownAddress.note).map((one) => ({ ...one, volume }));
  }
  const own = { volume_id: volume };
  return (await sortedRows(core.db, 'volume_attachment', own, ['created_at_us'])).map((row) => ({
    id: engineIdOf(row),
    volume,
    mode: row.mode === 'ro' ? 'ro' : 'rw',
    note: isExport(row) ? '' : [row.server_id, row.host].filter(Boolean).join(' on '),
    createdUs: row.created_at_us,
    attachment_id: row.id,
    ...(isExport(row) && { protocol: row.export_protocol }),
    ...(row.export_snapshot != null && { snapshot: row.export_snapshot }),
  }));
}
