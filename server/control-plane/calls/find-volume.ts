/** Finds volumes by name or ID for `pileus volume`, and formats them. */

import type { VolumeInfo } from '#block-gateway';
import type { AdminCredentials, Identity } from '#cloud/identity';
import type { LocalImages } from '#cloud/image';
import { Failure } from '#common';
import type { Endpoints } from '#membership/endpoints';
import type { DataFolder } from '#membership/folder/data-folder';
import type { GatewayCalls, ObjectStore } from '../../interfaces/storage-calls.ts';
import type { VolumeSummary } from '../../operator/call-results.ts';

/** The command line accepts a name in place of an ID, so names must be unique. */
export async function checkNameFree(parts: VolumeCallParts, name: string): Promise<void> {
  if ((await parts.gateway.volumes.find(await adminProjectOf(parts), name)) === undefined) return;
  throw new Failure(
    'conflict',
    'volume-exists',
    `A volume named ${name} already exists. Choose another name`,
  );
}

export async function findVolume(parts: VolumeCallParts, idOrName: string): Promise<VolumeInfo> {
  const volume = await parts.gateway.volumes.find(await adminProjectOf(parts), idOrName);
  if (volume !== undefined) return volume;
  throw new Failure(
    'missing',
    'no-such-volume',
    `There is no volume ${idOrName}. List the volumes with pileus volume list`,
  );
}

export async function volumeSummaryOf(
  parts: VolumeCallParts,
  info: VolumeInfo,
): Promise<VolumeSummary> {
  const { volumes, socketPath } = parts.gateway;
  const volume = info.id;
  const { exportName } = await volumes.attach({ volume, id: operatorAttachment });
  return {
    id: volume,
    name: info.name,
    size: info.sizeBytes,
    ...(info.shares === true ? { shares: true } : {}),
    created: new Date(Math.floor(info.createdUs / 1000)).toISOString(),
    durability: info.durability,
    ...(info.holder === undefined ? {} : { holder: info.holder }),
    ...((await volumes.connected([volume])).length > 0 && { in_use: true }),
    nbd: `${parts.endpoints.nbd}/${exportName}`,
    nbd_unix: `nbd+unix:///${volume}?socket=${socketPath}`,
  };
}

/** Volumes created on the command line belong to the administrator's project. */
export async function adminProjectOf(parts: VolumeCallParts): Promise<string> {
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
  readonly images: Pick<LocalImages, 'volumeOf'>;
  readonly objects: ObjectStore;
  readonly identity: Identity;
  readonly admin: AdminCredentials;
  readonly folder: DataFolder;
  readonly endpoints: Endpoints;
}

/** The attachment whose export `volume show` and `volume create --export` print. */
export const operatorAttachment = 'operator';
