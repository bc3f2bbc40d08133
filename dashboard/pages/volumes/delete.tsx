/** Deleting a volume, which asks first unless the volume is known to be empty. */
import { statisticsOf } from '../../api/volumes/statistics.ts';
import { deleteVolume, snapshots, type Volume } from '../../api/volumes/volumes.ts';
import { confirmAction } from '../../components/form.tsx';
import { displayName } from '../../components/name.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { deleteLater } from '../../live/pending-deletes.ts';
import { currentLocation, replace } from '../../routes.ts';

export async function askToDelete(volume: Volume): Promise<void> {
  const { id } = volume;
  // The figures on the page may predate the last write.
  const [{ statistics }, all] = await Promise.all([statisticsOf([id]), snapshots.get()]);
  const usedBytes = statistics[0]?.used_bytes ?? undefined;
  const count = all.filter(({ volume_id }) => volume_id === id).length;
  if (usedBytes === 0 && count === 0) {
    deleteLater({ ...volume, isReused: true }, (isClosing) => deleteVolume(id, isClosing));
    return;
  }
  const { data, unknownData, snapshots: withSnapshots } = p.volumes.deleting;
  const warning = [
    usedBytes === undefined ? unknownData : usedBytes > 0 && data(size(usedBytes)),
    count > 0 && withSnapshots(count),
  ];
  confirmAction(w.deleteNamed(displayName(volume)), warning.filter(Boolean).join(' '), async () => {
    await deleteVolume(id);
    if (currentLocation.value.path.at(-1) === id) replace('/volumes');
  });
}
