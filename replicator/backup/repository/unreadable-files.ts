/**
 * A store with checksums of its own never returns a damaged file. It answers 503 or closes the
 * connection, as in an outage. Only a read of another file tells damage from an outage.
 */
import { LRUCache } from 'lru-cache';
import { Failure, isFailure } from '#common';
import { below, type FileStore, keyNames } from './file-store.ts';

const rememberedMax = 100;

/**
 * Unlike other damage, an unreadable file may be due to a partial outage, so a restore waits before
 * it gives up.
 */
export const isUnreadable = (error: unknown): boolean =>
  isFailure(error, 'corrupt') &&
  (isFailure(error.cause, 'unreachable') || isUnreadable(error.cause));

export function unreadableAsDamaged(store: FileStore): FileStore {
  // The retries for one file take minutes, and a pack holds many objects.
  const unreadable = new LRUCache<string, Failure>({ max: rememberedMax });
  const ask = async <T>(name: string, request: () => Promise<T>): Promise<T> => {
    try {
      return await request();
    } catch (error) {
      if (!isFailure(error, 'unreachable')) throw error;
      const [key, copy] = keyNames;
      await store.get(name === key ? copy : key).catch(() => Promise.reject(error));
    }
    return await request().catch((cause: unknown) => {
      if (!isFailure(cause, 'unreachable')) throw cause;
      const message = `The backup's file ${name} cannot be read, although the target serves other files. ${cause.message}. If it lasts, use a backup of another time`;
      const damage = new Failure('corrupt', 'backup-damaged', message, {
        cause,
        facts: { file: name },
        worded: true,
      });
      unreadable.set(name, damage);
      throw damage;
    });
  };
  const get: FileStore['get'] = async (name, range) => {
    const known = unreadable.get(name);
    if (known !== undefined) throw known;
    return await ask(name, () => store.get(name, range));
  };
  const put: FileStore['put'] = async (name, chunks) => {
    await store.put(name, chunks);
    unreadable.delete(name);
  };
  return { ...below(store, ''), get, put, has: (name) => ask(name, () => store.has(name)) };
}
