/** Creates, extends and deletes volumes. A volume's name is the key by which a call is repeated. */

import { hash } from 'node:crypto';
import { Failure, isFailure } from '#common/failure';
import {
  gib,
  operationFailed,
  type Snapshot,
  type Volume,
  type VolumeApi,
} from '#common/volume-client/volume-api';
import {
  badRequest,
  type CapacityRange,
  isShared,
  notShared,
  type OfVolume,
  type Pairs,
  required,
  supported,
  type VolumeCapability,
  whyUnsupported,
} from '../protocol/requests.ts';
import { formattingKey, formattingSnapshotName, usedKey } from '../volume-marks.ts';
import { type ClassParameters, fits, givenIn, parseParameters, sizeGibFor } from './parameters.ts';
import { createShare, findShare } from './shares.ts';

export interface CreateVolume {
  readonly name: string;
  readonly capacityRange: CapacityRange | null;
  readonly volumeCapabilities: readonly VolumeCapability[];
  readonly parameters: Pairs;
  readonly volumeContentSource: {
    readonly snapshot: { readonly snapshotId: string } | null;
    readonly volume: OfVolume | null;
  } | null;
}

/** In a volume's metadata: a digest of its parameters and source. */
const requestKey = 'pileus:csi-request';

export async function createVolume(api: VolumeApi, request: CreateVolume) {
  const { name, capacityRange, volumeContentSource: contentSource } = request;
  for (const one of required(request.volumeCapabilities, 'volume_capabilities')) supported(one);
  const parameters = parseParameters(request.parameters);
  if (request.volumeCapabilities.some(isShared)) {
    if (contentSource === null) return await createShare(api, request, parameters);
    throw badRequest(
      'A volume for several nodes starts empty. Remove its dataSource, or choose ReadWriteOnce',
    );
  }
  const { id, isNew } = await api.ensureNamed('volume', name, () =>
    creationOf(api, request, parameters),
  );
  const volume = await api.getSettled('volume', id);
  if (volume.metadata[requestKey] !== digestOf(request) || !fits(volume.size, capacityRange)) {
    const message = `Volume ${id} has the name ${name}, but another size, source or class. Choose another name`;
    throw new Failure('conflict', 'already-exists', message);
  }
  if (volume.status === 'error') {
    if (volume.metadata[usedKey] === undefined) await api.delete('volume', id);
    throw operationFailed(`Volume ${name} could not be created`);
  }
  try {
    await applyClass(api, volume, parameters);
  } catch (error) {
    // After a final error, Kubernetes assumes that there is no volume.
    if (isNew && isFailure(error, 'invalid')) await api.delete('volume', id);
    throw error;
  }
  return { volume: { volumeId: id, capacityBytes: volume.size * gib, contentSource } };
}

function digestOf({ parameters, volumeContentSource: source }: CreateVolume): string {
  const from = source?.snapshot?.snapshotId ?? source?.volume?.volumeId ?? '';
  return hash('sha256', JSON.stringify([from, givenIn(parameters).sort()])).slice(0, 16);
}

async function creationOf(api: VolumeApi, request: CreateVolume, parameters: ClassParameters) {
  const { snapshot: ofSnapshot, volume: ofVolume } = request.volumeContentSource ?? {};
  const snapshot = ofSnapshot && (await api.getSettled('snapshot', ofSnapshot.snapshotId));
  const original = ofVolume && (await api.getSettled('volume', ofVolume.volumeId));
  return {
    volume: {
      name: request.name,
      description: parameters.description,
      size: sizeGibFor(request.capacityRange, (snapshot ?? original)?.size ?? 1),
      volume_type: parameters.type,
      snapshot_id: snapshot?.id,
      source_volid: original?.id,
      metadata: { [requestKey]: digestOf(request) },
    },
    'OS-SCH-HNT:scheduler_hints': {
      'pileus:unique-name': true,
      'pileus:encrypted': parameters.isEncrypted,
      ...parameters.limits,
    },
  };
}

async function applyClass(api: VolumeApi, volume: Volume, parameters: ClassParameters) {
  if (parameters.isEncrypted && !volume.encrypted) {
    const message = `The cloud did not encrypt volume ${volume.id}. Upgrade it to the driver's release`;
    throw new Failure('invalid', 'old-controller', message);
  }
  if (parameters.snapshots !== undefined) await api.setSchedule(volume.id, parameters.snapshots);
}

/** A snapshot of either kind belongs to its user once it is renamed. */
const isAutomatic = (snapshot: Snapshot | undefined) =>
  snapshot?.['pileus:scheduled'] === true ||
  (snapshot?.name === formattingSnapshotName && snapshot.metadata[formattingKey] !== undefined);

/**
 * Automatic snapshots are deleted with the volume. The server refuses the deletion while there is
 * any other snapshot.
 */
export async function deleteVolume(api: VolumeApi, { volumeId: id }: OfVolume): Promise<void> {
  const volume = await api.findSettled('volume', id);
  if (volume === undefined) return;
  const refusal = (why: string) =>
    new Failure('conflict', 'volume-in-use', `Volume ${id} cannot be deleted, because ${why}`);
  const isShare = (await findShare(api, id)) !== undefined;
  if (!isShare && volume.status !== 'available' && !volume.status.startsWith('error'))
    throw refusal(`it is ${volume.status}. See: pileus volume attachments ${id}`);
  const snapshots = () => api.list('snapshot', { volume_id: id });
  const kept = (await snapshots()).find((one) => !isAutomatic(one));
  if (kept !== undefined) throw refusal(`it has the snapshot ${kept.id}. Delete that first`);
  if (isShare) return void (await api.send('DELETE', `shares/${id}`));
  await api.setSchedule(id, 'none');
  for (const snapshot of await snapshots())
    if (isAutomatic(await api.findSettled('snapshot', snapshot.id)))
      await api.delete('snapshot', snapshot.id);
  await api.delete('volume', id);
}

export async function expandVolume(
  api: VolumeApi,
  { volumeId: id, capacityRange }: OfVolume & { readonly capacityRange: CapacityRange | null },
) {
  required(capacityRange, 'capacity_range');
  const before = await api.getSettled('volume', id);
  const sizeGib = sizeGibFor(capacityRange, before.size);
  if (sizeGib > before.size) {
    await api.send('POST', `volumes/${id}/action`, { 'os-extend': { new_size: sizeGib } });
    if ((await api.getSettled('volume', id)).size < sizeGib)
      throw operationFailed(`Volume ${id} could not be extended`);
  }
  return { capacityBytes: sizeGib * gib, nodeExpansionRequired: !(await findShare(api, id)) };
}

export async function validateCapabilities(
  api: VolumeApi,
  request: OfVolume & Pick<CreateVolume, 'volumeCapabilities'>,
) {
  const volumeCapabilities = required(request.volumeCapabilities, 'volume_capabilities');
  await api.getSettled('volume', required(request.volumeId, 'volume_id'));
  const isShare = (await findShare(api, request.volumeId)) !== undefined;
  const whyUnfit = (one: VolumeCapability) => {
    if (isShare) return one.block === null ? undefined : 'A share is no block device';
    return isShared(one) ? notShared : undefined;
  };
  const message = volumeCapabilities
    .map((one) => whyUnsupported(one) ?? whyUnfit(one))
    .find(Boolean);
  return message === undefined ? { confirmed: { volumeCapabilities } } : { message };
}
