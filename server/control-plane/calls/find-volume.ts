/** Finds volumes by name or ID for `pileus volume`, and formats them. */

import type { LocalImages } from '#cloud/image';
import type { ProcessContext } from '#common';
import { assert, Failure } from '#common';
import { findOnlyMatch } from '#common/input/only-match';
import type { DeletedVolumeSummary, VolumeSummary } from '#core/control/calls/call-results';
import type { AdminCredentials, Identity } from '#core/identity';
import { unlessMissing } from '#core/operations';
import {
  type DeletedVolume,
  holdingView,
  keptBytesOf,
  type OperatorVolume,
  type OperatorVolumes,
} from '#core/volume';
import type { Endpoints } from '#membership/endpoints';
import type { DataFolder } from '#membership/folder/data-folder';
import type { GatewayCalls, ObjectStore } from '../../interfaces/storage-calls.ts';

/** The command line accepts a name in place of an ID, so names must be unique. */
export async function checkNameFree(
  parts: VolumeCallParts,
  name: string,
  projectId?: string,
): Promise<void> {
  if ((await parts.records.find(name, projectId)).length === 0) return;
  throw new Failure(
    'conflict',
    'volume-exists',
    `A volume named ${name} already exists. Choose another name`,
  );
}

/**
 * Which volumes a name may mean. With `any`, a deleted volume matches only if no present volume has
 * the name.
 */
type Among = 'present' | 'deleted' | 'any';

export async function findVolume(
  parts: VolumeCallParts,
  idOrName: string,
  among: Among = 'present',
): Promise<OperatorVolume> {
  const { found, name } = await findMatches(parts, idOrName, among);
  const ranks = [(one: OperatorVolume) => !('keptUntilUs' in one)];
  const volume = findOnlyMatch(found, { kind: 'volume', idOrName: name, describe, ranks });
  if (volume !== undefined) return volume;
  const [deleted] =
    among === 'present' ? (await findMatches(parts, idOrName, 'deleted')).found : [];
  const [what, option] = among === 'deleted' ? ['deleted volume', ' --deleted'] : ['volume', ''];
  const remedy = deleted
    ? `It was deleted. To bring it back, run: pileus volume undelete ${deleted.id}`
    : `List the ${what}s with pileus volume list${option}, and name those of other projects by ID or as PROJECT:NAME`;
  throw new Failure('missing', 'no-such-volume', `There is no ${what} ${idOrName}. ${remedy}`);
}

const describe = (volume: OperatorVolume | DeletedVolume): string =>
  'keptUntilUs' in volume ? `deleted, kept until ${isoOf(volume.keptUntilUs)}` : volume.state;

export const isoOf = (us: number): string => new Date(Math.floor(us / 1000)).toISOString();

async function findMatches(parts: VolumeCallParts, reference: string, among: Among) {
  const found = await findIn(parts, { idOrName: reference, among });
  const [, project, name = ''] = /^([^:]+):(.+)$/s.exec(reference) ?? [];
  if (found.length > 0 || project === undefined) return { found, name: reference };
  const owner = (await parts.identity.operator.find('project', project))?.id;
  return { found: owner ? await findIn(parts, { idOrName: name, among, owner }) : [], name };
}

async function findIn(
  parts: VolumeCallParts,
  { idOrName, among, owner }: { idOrName: string; among: Among; owner?: string },
): Promise<OperatorVolume[]> {
  const present = among === 'deleted' ? [] : await parts.records.find(idOrName, owner);
  if (among === 'present') return present;
  const projectId = owner ?? (await adminProjectOf(parts));
  const deleted = await parts.records.deleted(idOrName);
  return [
    ...present,
    ...deleted.filter((one) => one.id === idOrName || one.projectId === projectId),
  ];
}

/** The admin project first, then by project and name, with `web2` before `web10`. */
export async function inListOrder<Row extends VolumeSummary>(
  parts: VolumeCallParts,
  rows: readonly Row[],
): Promise<Row[]> {
  const admin = await adminProjectOf(parts);
  const { compare } = new Intl.Collator('en', { numeric: true });
  return rows.toSorted(
    (one, other) =>
      Number(other.project_id === admin) - Number(one.project_id === admin) ||
      compare(one.project, other.project) ||
      compare(one.name, other.name),
  );
}

export async function deletedRowsOf(
  parts: VolumeCallParts,
  volumes: readonly DeletedVolume[],
): Promise<DeletedVolumeSummary[]> {
  const rows = await listRowsOf(parts, volumes);
  return rows.map((row, at) => ({ ...row, kept_until: isoOf(volumes[at]?.keptUntilUs ?? 0) }));
}

/** The rows of `volume list`. */
export async function listRowsOf(
  { gateway, identity }: VolumeCallParts,
  volumes: readonly OperatorVolume[],
): Promise<VolumeSummary[]> {
  if (volumes.length === 0) return [];
  const reports = await gateway.volumes.report(volumes.map(({ id }) => id));
  const reportOf = new Map(reports.volumes.map((report) => [report.id, report]));
  const names = new Map<string, string | undefined>();
  for (const id of new Set(volumes.map(({ projectId }) => projectId)))
    names.set(id, (await identity.findOwner({ id }))?.name);
  return volumes.map(({ id, name, sizeBytes: rounded, projectId, state }) => {
    const {
      space,
      deletedParents = [],
      sizeBytes: size = rounded,
      holding,
    } = reportOf.get(id) ?? {};
    const { holders = [], fenced = [] } = holding ? holdingView(holding, true) : {};
    const held = { ...(holders.length > 0 && { holders }), ...(fenced.length > 0 && { fenced }) };
    const keptBytes = keptBytesOf({ deletedParents });
    const kept = keptBytes > 0 && { deleted_parent_bytes: keptBytes };
    const used = space && { used: space.liveBytes, snapshot_bytes: space.pinnedBytes };
    const stored = space?.storedBytes === undefined ? {} : { stored: space.storedBytes };
    const project = { project: names.get(projectId) ?? projectId, project_id: projectId };
    return { id, name, size, ...project, state, ...used, ...stored, ...kept, ...held };
  });
}

export async function volumeSummaryOf(
  parts: VolumeCallParts,
  idOrName: string,
): Promise<VolumeSummary> {
  const { volumes, socketPath } = parts.gateway;
  const volume = await findVolume(parts, idOrName);
  const { id } = volume;
  const [row] = await listRowsOf(parts, [volume]);
  assert(row !== undefined, 'every volume has a row');
  const info = await unlessMissing(volumes.get(id));
  if (info?.state !== 'ready') return row;
  // A tenant's volume gets no credentials that its project cannot see.
  const isOwn = volume.projectId === (await adminProjectOf(parts));
  const schedule = await parts.records.findSchedule(id);
  const local = `nbd+unix:///${id}?socket=${encodeURI(socketPath)}`;
  return {
    ...row,
    ...(schedule && { schedule }),
    size: info.sizeBytes,
    ...(info.shares === true ? { shares: true } : {}),
    created: isoOf(info.createdUs),
    durability: info.durability,
    ...(info.holder === undefined ? {} : { holder: info.holder }),
    ...(isOwn && { nbd: local, ...(await parts.records.addressOf(id)) }),
    nbd_unix: local,
  };
}

/**
 * Records a volume that the engine has just created. After a crash, the next start records the
 * volume.
 */
export async function recordNew(
  parts: VolumeCallParts,
  { id }: { readonly id: string },
  isExported = false,
  configure?: (id: string) => Promise<void>,
): Promise<VolumeSummary> {
  await parts.records.record(id, isExported);
  await configure?.(id);
  return await volumeSummaryOf(parts, id);
}

/** The ID of the project that gets a new volume. */
export const ownerOf = async (
  parts: Pick<VolumeCallParts, 'identity' | 'admin'>,
  project?: string,
): Promise<string> =>
  project
    ? (await parts.identity.operator.get('project', project)).id
    : await adminProjectOf(parts);

/** By default, volumes created on the command line belong to the administrator's project. */
export async function adminProjectOf(
  parts: Pick<VolumeCallParts, 'identity' | 'admin'>,
): Promise<string> {
  const access = await parts.identity.s3Secret(parts.admin.accessKey);
  if (access?.scope.kind === 'project') return access.scope.id;
  // The first key finds a renamed project, but the key may have been deleted.
  const { project } = parts.admin;
  const id = await parts.identity.projectId(project);
  if (id !== undefined) return id;
  const message = `The project ${project}, which owns these volumes, was renamed or deleted. Restore its name`;
  throw new Failure('missing', 'no-admin-project', message);
}

export interface VolumeCallParts {
  readonly gateway: GatewayCalls;
  readonly records: OperatorVolumes;
  readonly images: Pick<LocalImages, 'volumeOf'>;
  readonly objects: ObjectStore;
  readonly identity: Identity;
  readonly admin: AdminCredentials;
  readonly folder: DataFolder;
  readonly endpoints: Endpoints;
  readonly context: Pick<ProcessContext, 'clock' | 'random'>;
}
