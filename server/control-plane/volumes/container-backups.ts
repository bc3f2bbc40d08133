/** A backup store in a container of this cluster. The first backup creates the container. */
import { backupObjectTooLarge } from '#block-gateway/backup-stores/backup-failures';
import { entriesOf } from '#block-gateway/backup-stores/folder-entries';
import { type BackupStore, backupObjectBytesMax } from '#block-gateway/backups';
import { unlessMissing } from '#core/operations';
import type { ObjectStore } from '../../interfaces/storage-calls.ts';
import { ensureContainer } from '../images/image-objects.ts';

export function containerBackups(
  objects: ObjectStore,
  account: string,
  containerName: string,
): BackupStore {
  const open = () => objects.containers.open(account, containerName);
  const get = async (name: string) => objects.objects.get({ container: await open(), name });
  async function* pages(prefix: string) {
    const container = await unlessMissing(open());
    for (let marker = '', more = true; container !== undefined && more;) {
      const page = await objects.containers.list(container, {
        prefix,
        delimiter: '/',
        marker,
        limit: 1_000,
      });
      const entries = page.entries.map((entry) =>
        entry.prefix === undefined
          ? { name: entry.name, bytes: entry.size }
          : { name: entry.prefix },
      );
      yield entries;
      [marker, more] = [entries.at(-1)?.name ?? marker, page.more];
    }
  }
  return {
    async put(name, chunks) {
      const body = Buffer.concat(chunks);
      const container = await ensureContainer(objects, account, containerName);
      await objects.objects.put({ container, name, body, length: body.length });
    },
    async get(name) {
      const object = await get(name);
      if (object.info.size > backupObjectBytesMax) throw backupObjectTooLarge(name);
      const pieces: Buffer[] = [];
      for await (const piece of object.read(0, object.info.size)) pieces.push(Buffer.from(piece));
      return Buffer.concat(pieces);
    },
    has: async (name) => (await unlessMissing(get(name))) !== undefined,
    async delete(name) {
      await unlessMissing(open().then((container) => objects.objects.delete({ container, name })));
    },
    list: (folder) => entriesOf(folder, pages(folder)),
  };
}
