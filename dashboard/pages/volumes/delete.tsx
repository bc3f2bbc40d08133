/** Deleting volumes, which asks first unless a single volume is known to be empty. */
import { statisticsMax, statisticsOf } from '../../api/volumes/statistics.ts';
import { deleteVolume, snapshots, type Volume } from '../../api/volumes/volumes.ts';
import { confirmAction } from '../../components/form.tsx';
import { displayName } from '../../components/name.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import type { Named } from '../../live/collection.ts';
import { deleteLater } from '../../live/pending-deletes.ts';
import { currentLocation, replace } from '../../routes.ts';

/** What is deleted with the volumes; empty for nothing. The page's figures may predate a write. */
export async function lossOf(rows: readonly Named[]): Promise<string> {
  const ids = rows.map(({ id }) => id);
  const [figures, all] = await Promise.all([
    ids.length > statisticsMax ? undefined : statisticsOf(ids),
    snapshots.get(),
  ]);
  const known = figures?.statistics.flatMap(({ used_bytes }) => used_bytes ?? []) ?? [];
  const usedBytes = known.reduce((sum, bytes) => sum + bytes, 0);
  const chosen = new Set(ids);
  const count = all.filter(({ volume_id }) => chosen.has(volume_id)).length;
  const words = ids.length === 1 ? p.volumes.deleting : p.volumes.deletingSeveral;
  return [
    known.length < ids.length ? words.unknownData : usedBytes > 0 && words.data(size(usedBytes)),
    count > 0 && words.snapshots(count),
  ]
    .filter(Boolean)
    .join(' ');
}

export async function askToDelete(volume: Volume): Promise<void> {
  const { id } = volume;
  const loss = await lossOf([volume]);
  if (loss === '') {
    deleteLater({ ...volume, isReused: true }, (isClosing) => deleteVolume(id, isClosing));
    return;
  }
  confirmAction(w.deleteNamed(displayName(volume)), loss, async () => {
    await deleteVolume(id);
    if (currentLocation.value.path.at(-1) === id) replace('/volumes');
  });
}
