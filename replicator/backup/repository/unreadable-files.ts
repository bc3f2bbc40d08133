/**
 * A store with checksums of its own never returns a damaged file. It answers 503 or closes the
 * connection, as in an outage. Only another file tells the two apart.
 */
import { LRUCache } from 'lru-cache';
import { type Failure, isFailure } from '#common';
import { below, type FileStore } from './file-store.ts';
import { damaged, dataFolder, volumesFolder } from './repository.ts';
import { writerFile } from './writer.ts';

const rememberedMax = 100;

/** Not for restores, which must wait rather than leave something out. */
export function unreadableAsDamaged(store: FileStore): FileStore {
  // The retries for one file take minutes, and a pack holds many objects.
  const unreadable = new LRUCache<string, Failure>({ max: rememberedMax });
  const get: FileStore['get'] = async (name, range) => {
    const known = unreadable.get(name);
    if (known !== undefined) throw known;
    try {
      return await store.get(name, range);
    } catch (error) {
      // A prune would pass over a manifest that is taken for damaged.
      const isData = name.startsWith(dataFolder) || name.startsWith(volumesFolder);
      if (!isData || !isFailure(error, 'unreachable')) throw error;
      await store.get(writerFile).catch(() => Promise.reject(error));
    }
    return await store.get(name, range).catch((error: unknown) => {
      if (!isFailure(error, 'unreachable')) throw error;
      const damage = damaged(name, 'cannot be read, although the target serves other files');
      unreadable.set(name, damage);
      throw damage;
    });
  };
  return { ...below(store, ''), get };
}
