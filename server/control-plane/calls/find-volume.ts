/** Finds volumes by name or ID for `pileus volume`, and formats them. */

import type { LocalImages } from '#cloud/image';
import type { ProcessContext } from '#common';
import { assert, Failure } from '#common';
import { findOnlyMatch } from '#common/input/only-match';
import type { VolumeSummary } from '#core/control/calls/call-results';
import type { AdminCredentials, Identity } from '#core/identity';
import { unlessMissing } from '#core/operations';
import { keptBytesOf, type OperatorVolume, type OperatorVolumes } from '#core/volume';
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

export async function findVolume(
  parts: VolumeCallParts,
  idOrName: string,
): Promise<OperatorVolume> {
  const { found, name } = await findMatches(parts, idOrName);
  const volume = findOnlyMatch(found, {
    kind: 'volume',
    idOrName: name,
    describe: ({ state }) => state,
  });
  if (volume !== undefined) return volume;
  const message = `There is no volume ${idOrName}. List the volumes with pileus volume list, and name those of other projects by ID or as PROJECT:NAME`;
  throw new Failure('missing', 'no-such-volume', message);
}

async function findMatches({ records, identity }: VolumeCallParts, reference: string) {
  const found = await records.find(reference);
  const [, project, name = ''] = /^([^:]+):(.+)$/s.exec(reference) ?? [];
  if (found.length > 0 || project === undefined) return { found, name: reference };
  const owner = await identity.operator.find('project', project);
  return { found: owner === undefined ? [] : await records.find(name, owner.id), name };
}

/** The rows of `volume list`. */
export async function listRowsOf(
  { gateway, identity }: VolumeCallParts,
  volumes: readonly OperatorVolume[],
): Promise<VolumeSummary[]> {
  const reports = await gateway.volumes.report(volumes.map(({ id }) => id));
  const reportOf = new Map(reports.volumes.map((report) => [report.id, report]));
  const names = new Map<string, string | undefined>();
  for (const id of new Set(volumes.map(({ projectId }) => projectId)))
    names.set(id, (await identity.findOwner({ id }))?.name);
  return volumes.map(({ id, name, sizeBytes: size, projectId, state }) => {
    const { space, deletedParents = [] } = reportOf.get(id) ?? {};
    const keptBytes = keptBytesOf({ deletedParents });
    const kept = keptBytes > 0 && { deleted_parent_bytes: keptBytes };
    const used = space && { used: space.liveBytes, snapshot_bytes: space.pinnedBytes };
    const stored = space?.storedBytes === undefined ? {} : { stored: space.storedBytes };
    const project = { project: names.get(projectId) ?? projectId, project_id: projectId };
    return { id, name, size, ...project, state, ...used, ...stored, ...kept };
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
    created: new Date(Math.floor(info.createdUs / 1000)).toISOString(),
    durability: info.durability,
    ...(info.holder === undefined ? {} : { holder: info.holder }),
    ...(isOwn && { nbd: local, ...(await parts.records.addressOf(id)) }),
    nbd_unix: local,
  };
}

/** Records a volume that the engine has just created. After a crash, the next start does. */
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
export const ownerOf = async (parts: VolumeCallParts, project?: string): Promise<string> =>
  project
    ? (await parts.identity.operator.get('project', project)).id
    : await adminProjectOf(parts);

/** By default, volumes created on the command line belong to the administrator's project. */
export async function adminProjectOf(
  parts: Pick<VolumeCallParts, 'identity' | 'admin'>,
): Promise<string> {
  const access = await parts.identity.s3Secret(parts.admin.accessKey);
  if (access?.scope.kind === 'project') return access.scope.id;
  // The first key finds a renamed project, but it may have been deleted.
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
