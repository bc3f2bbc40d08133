/** Volumes and snapshots. */
import { sleep } from '../../backoff.ts';
import { Collection, type Named } from '../../live/collection.ts';
import { type Call, call } from '../http.ts';
import { sessionIdOf } from '../session.ts';

export interface Volume extends Named {
  readonly status: string;
  /** In GiB. */
  readonly size: number;
  readonly volume_type: string;
  readonly encrypted: boolean;
  readonly replication_status: string | null;
  readonly bootable: string;
  readonly created_at: string;
  readonly attachments: readonly {
    readonly attachment_id: string;
    readonly server_id: string | null;
    /** An export has the host `export`, and its name as the device. */
    readonly host_name: string | null;
    readonly device: string | null;
  }[];
  readonly snapshot_id: string | null;
  readonly source_volid: string | null;
}

export interface Snapshot extends Named {
  readonly status: string;
  readonly volume_id: string;
  readonly created_at: string;
  readonly 'pileus:scheduled'?: true;
}

const headers = { 'OpenStack-API-Version': 'volume 3.59' };

export const callVolumeApi = async <T>(path: string, options: Call = {}): Promise<T> =>
  call<T>(`/api/volume/v3/${sessionIdOf('project')}${path}`, { ...options, headers });

const pageMax = 1_000;

export async function listAll<T extends Named>(
  kind: 'volumes' | 'snapshots' | 'backups',
): Promise<readonly T[]> {
  const all: T[] = [];
  for (let page = 0; all.length === page * pageMax; page++) {
    const marker = all.at(-1)?.id;
    const query = new URLSearchParams({ limit: String(pageMax), ...(marker && { marker }) });
    const found = await callVolumeApi<Record<typeof kind, readonly T[]>>(
      `/${kind}/detail?${query}`,
    );
    all.push(...found[kind]);
  }
  return all;
}

export const volumes = new Collection<Volume>(() => listAll('volumes'));

/** The default volume type, on which the price may depend. */
export const defaultType = new Collection<Named>(async () => [
  (await callVolumeApi<{ volume_type: Named }>('/types/default')).volume_type,
]);

export const volumeTypes = new Collection<Named>(
  async () => (await callVolumeApi<{ volume_types: readonly Named[] }>('/types')).volume_types,
);

export const findVolume = async (id: string): Promise<Volume> =>
  (
    await callVolumeApi<{ volume: Volume }>(`/volumes/${encodeURIComponent(id)}`, {
      mayBeRefused: true,
    })
  ).volume;

export const renameVolume = (id: string, name: string): Promise<unknown> =>
  callVolumeApi(`/volumes/${id}`, { method: 'PUT', body: { volume: { name } } });

export const renameCopy = (
  kind: 'snapshot' | 'backup',
  id: string,
  name: string,
): Promise<unknown> =>
  callVolumeApi(`/${kind}s/${id}`, { method: 'PUT', body: { [kind]: { name } } });

export const deletedVolumes = new Collection<Volume>(
  async () =>
    (await callVolumeApi<{ volumes: readonly Volume[] }>('/volumes/detail?status=deleted')).volumes,
);

export const snapshots = new Collection<Snapshot>(() => listAll('snapshots'));

export interface VolumeSpec {
  readonly volume_type?: string;
  readonly name: string;
  readonly size?: number;
  readonly snapshot_id?: string;
  readonly source_volid?: string;
}

/** `asOf` is the point in time of the source volume to clone. */
export async function beginVolume(volume: VolumeSpec, asOf?: string): Promise<string> {
  const hints = asOf && { 'OS-SCH-HNT:scheduler_hints': { 'pileus:as-of': asOf } };
  const created = await callVolumeApi<{ volume: Volume }>('/volumes', {
    method: 'POST',
    body: { volume, ...hints },
  });
  volumes.touch();
  return created.volume.id;
}

const pollMs = 300;

/** Creates an empty volume and waits until it is available. */
export async function createVolume(name: string, size: number): Promise<string> {
  const id = await beginVolume({ name, size });
  for (;;) {
    const volume = await findVolume(id);
    if (volume.status === 'available') return id;
    if (volume.status === 'error')
      throw new Error(`Volume ${name} could not be created. See Activity for the cause.`);
    await sleep(pollMs);
  }
}

/** A soft delete of the volume and its snapshots, which can be undone for a while. */
export async function deleteVolume(id: string, keepalive = false): Promise<void> {
  await callVolumeApi(`/volumes/${id}?restorable=true&cascade=true`, {
    method: 'DELETE',
    keepalive,
  });
  deletedVolumes.touch();
  await volumes.refresh();
}

/** Restores a soft-deleted volume, or deletes it permanently. */
export async function settleDeletedVolume(id: string, shouldRestore: boolean): Promise<void> {
  if (shouldRestore)
    await callVolumeApi(`/volumes/${id}/action`, { method: 'POST', body: { restore: null } });
  else await callVolumeApi(`/volumes/${id}?cascade=true`, { method: 'DELETE' });
  deletedVolumes.touch();
  volumes.touch();
}

export async function extendVolume(id: string, size: number): Promise<void> {
  const body = { 'os-extend': { new_size: size } };
  await callVolumeApi(`/volumes/${id}/action`, { method: 'POST', body });
  volumes.touch();
}

export async function createSnapshot(volume_id: string, name: string): Promise<void> {
  // The snapshot of an attached volume is crash-consistent.
  const body = { snapshot: { volume_id, name, force: true } };
  await callVolumeApi('/snapshots', { method: 'POST', body });
  snapshots.touch();
}

/** By the rules of `pileus volume revert`, which are wider than those of Cinder's own action. */
export async function revertTo(
  id: string,
  point: Readonly<Partial<Record<'snapshot_id' | 'undo_point_id' | 'as_of', string>>>,
): Promise<void> {
  const body = { 'pileus-revert': point };
  await callVolumeApi(`/volumes/${id}/action`, { method: 'POST', body });
  volumes.touch();
}

/** Frees the volume from the holders that have no connection. */
export async function releaseVolume(id: string): Promise<void> {
  await callVolumeApi(`/volumes/${id}/action`, { method: 'POST', body: { 'pileus-release': {} } });
  volumes.touch();
}

/** The state of a volume or of a server's disk before a revert. */
export interface UndoPoint {
  readonly id: string;
  readonly created_at: string;
  readonly expires_at: string;
}

export const undoPointsOf = async (id: string): Promise<readonly UndoPoint[]> =>
  (await callVolumeApi<{ undo_points: readonly UndoPoint[] }>(`/volumes/${id}/undo-points`))
    .undo_points;

export async function deleteUndoPoint(volumeId: string, id: string): Promise<void> {
  await callVolumeApi(`/volumes/${volumeId}/undo-points/${id}`, { method: 'DELETE' });
}

export interface Schedule {
  /** As in `hourly=24,daily=7`. */
  readonly keep: string;
  readonly due_at: string;
  readonly missed: boolean;
  readonly failure: string | null;
}

export const scheduleOf = async (id: string): Promise<Schedule | null> =>
  (await callVolumeApi<{ schedule: Schedule | null }>(`/volumes/${id}/snapshot-schedule`)).schedule;

export const setSchedule = (id: string, keep: string): Promise<unknown> =>
  callVolumeApi(`/volumes/${id}/snapshot-schedule`, {
    method: 'PUT',
    body: { schedule: { keep } },
  });

export const deleteSnapshot = (id: string, keepalive = false): Promise<void> =>
  callVolumeApi(`/snapshots/${id}`, { method: 'DELETE', keepalive });
