/** A backup store in a container of this cluster. */
import { normalize } from 'node:path';
import { backupObjectTooLarge } from '#block-gateway/backup-stores/backup-failures';
import { type BackupStore, backupObjectBytesMax } from '#block-gateway/backups';
import { unlessMissing } from '#cloud/operations';
import type { Container } from '#objects';
import type { ObjectStore } from '../../interfaces/storage-calls.ts';

export function containerBackups(objects: ObjectStore, container: Container): BackupStore {
  const refOf = (name: string) => ({ container, name: normalize(name) });
  return {
    async put(name, chunks) {
      const body = Buffer.concat(chunks);
      await objects.objects.put({ ...refOf(name), body, length: body.length });
    },
    async get(name) {
      const object = await objects.objects.get(refOf(name));
      if (object.info.size > backupObjectBytesMax) throw backupObjectTooLarge(name);
      const pieces: Buffer[] = [];
      for await (const piece of object.read(0, object.info.size)) pieces.push(piece);
      return Buffer.concat(pieces);
    },
    has: (name) => isFound(() => objects.objects.get(refOf(name))),
    async delete(name) {
      await unlessMissing(objects.objects.delete(refOf(name)));
    },
  };
}

export async function isFound(get: () => Promise<unknown>): Promise<boolean> {
  return (await unlessMissing(get().then(() => true))) ?? false;
}
