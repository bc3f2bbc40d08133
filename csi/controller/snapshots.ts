/** Takes, lists and deletes snapshots. */
import { Failure } from '#common/failure';
import {
  gib,
  operationFailed,
  type Snapshot,
  type VolumeApi,
} from '#common/volume-client/volume-api';
import { badRequest, type Pairs, required } from '../protocol/requests.ts';
import { givenIn } from './parameters.ts';

export interface CreateSnapshot {
  readonly name: string;
  readonly sourceVolumeId: string;
  readonly parameters: Pairs;
}

export interface ListSnapshots {
  readonly maxEntries: number;
  readonly startingToken: string;
  readonly sourceVolumeId: string;
  readonly snapshotId: string;
}

export async function createSnapshot(api: VolumeApi, request: CreateSnapshot) {
  const { name } = request;
  const volumeId = required(request.sourceVolumeId, 'source_volume_id');
  const [[unknown] = []] = givenIn(request.parameters);
  if (unknown !== undefined)
    throw badRequest(`A VolumeSnapshotClass takes no parameters. Remove ${unknown}`);
  const { id } = await api.ensureNamed('snapshot', name, async () => {
    await api.getSettled('volume', volumeId);
    const metadata = { 'pileus:unique-name': 'true' };
    return { snapshot: { name, volume_id: volumeId, force: true, metadata } };
  });
  const snapshot = await api.getSettled('snapshot', id);
  if (snapshot.volume_id !== volumeId) {
    const message = `Snapshot ${id} of another volume has the name ${name}. Choose another name`;
    throw new Failure('conflict', 'already-exists', message);
  }
  if (snapshot.status !== 'error') return entryOf(snapshot);
  await api.delete('snapshot', id);
  throw operationFailed(`Snapshot ${name} could not be taken`);
}

export async function deleteSnapshot(api: VolumeApi, id: string): Promise<void> {
  if ((await api.findSettled('snapshot', id)) !== undefined) await api.delete('snapshot', id);
}

/** A token is the ID with which its page begins. */
export async function listSnapshots(api: VolumeApi, request: ListSnapshots) {
  const { maxEntries, startingToken, sourceVolumeId, snapshotId } = request;
  if (maxEntries < 0) throw badRequest('max_entries must not be negative');
  const all = await api.list('snapshot', {
    ...(sourceVolumeId && { volume_id: sourceVolumeId }),
    ...(snapshotId && { id: snapshotId }),
  });
  const start = startingToken === '' ? 0 : all.findIndex(({ id }) => id === startingToken);
  if (start < 0)
    throw new Failure('busy', 'bad-token', 'The starting_token has expired. List from the start');
  const end = start + (maxEntries || all.length);
  return { entries: all.slice(start, end).map(entryOf), nextToken: all[end]?.id };
}

function entryOf({ id, volume_id, size, status, created_at }: Snapshot) {
  const createdMs = Date.parse(`${created_at}Z`);
  const snapshot = {
    snapshotId: id,
    sourceVolumeId: volume_id,
    sizeBytes: size * gib,
    creationTime: { seconds: Math.floor(createdMs / 1000), nanos: (createdMs % 1000) * 1e6 },
    readyToUse: status === 'available',
  };
  return { snapshot };
}
