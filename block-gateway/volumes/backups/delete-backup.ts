/** Deletes a backup's objects. The caller must ensure that no backup depends on it. */
import { manifestName, objectName } from './backup-format.ts';
import type { BackupRecord, BackupStore } from './backup-types.ts';

/** Idempotent. The manifest goes first, so that a partly deleted backup cannot be restored. */
export async function deleteBackup(request: {
  readonly record: BackupRecord;
  readonly store: BackupStore;
}): Promise<void> {
  const { record, store } = request;
  await store.delete(manifestName(record.prefix));
  for (let number = 1; number <= record.objects; number++)
    await store.delete(objectName(record.prefix, number));
}
