/** Volume backups. */
import { Collection, type Named } from '../../live/collection.ts';
import { Problem } from '../http.ts';
import { callVolumeApi, listAll, type Volume, volumes } from './volumes.ts';

export interface Backup extends Named {
  readonly status: string;
  readonly volume_id: string;
  readonly snapshot_id: string | null;
  /** In GiB. */
  readonly size: number;
  readonly created_at: string;
  /** When the backup's data was captured. */
  readonly data_timestamp: string | null;
  readonly has_dependent_backups: boolean;
}

export const backups = new Collection<Backup>(() => listAll('backups'));

/** Incremental if the volume service supports that, otherwise full. */
export async function createBackup({ id, status }: Volume, name: string): Promise<void> {
  const post = (incremental: boolean) => {
    const backup = { volume_id: id, name, incremental, force: status === 'in-use' };
    return callVolumeApi('/backups', { method: 'POST', body: { backup } });
  };
  const hasOne = backups.items.value?.some(
    (backup) => backup.volume_id === id && backup.status === 'available',
  );
  try {
    await post(hasOne === true);
  } catch (error) {
    if (hasOne !== true || !(error instanceof Problem) || error.status !== 400) throw error;
    await post(false);
  }
  backups.touch();
}

/** Restores into a new volume, and returns its ID. */
export async function restoreBackup(id: string, name: string): Promise<string> {
  const { restore } = await callVolumeApi<{ restore: { volume_id: string } }>(
    `/backups/${id}/restore`,
    { method: 'POST', body: { restore: { name } } },
  );
  volumes.touch();
  backups.touch();
  return restore.volume_id;
}

export const deleteBackup = (id: string, keepalive = false): Promise<void> =>
  callVolumeApi(`/backups/${id}`, { method: 'DELETE', keepalive });
