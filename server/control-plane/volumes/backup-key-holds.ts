/**
 * Keeps the keys that the backups of `pileus volume backup` need. The database does not know these
 * backups, so a volume's backups in one place are one holder of each key that they use.
 *
 *  1. A running backup holds the volume's key, because the volume may be deleted meanwhile.
 *  2. A finished one holds the keys of all that the place lists for the volume.
 *  3. A deletion releases the keys that no remaining backup needs.
 *
 * A place that is not mounted looks empty, so only a deletion ends the holds of step 2.
 */
import { hash } from 'node:crypto';
import {
  type BackupCalls,
  type BackupPlace,
  isOfCinder,
  type ListedBackup,
} from '#block-gateway/backups';
import type { KeyHolder, VolumeKeys } from '#cloud/api';
import { KeyedLocks } from '#common';

export interface KeyHoldParts {
  readonly backups: BackupCalls;
  readonly keys: Pick<VolumeKeys, 'hold' | 'release'>;
  /** Tells apart the folders of members that have the same path. */
  machine(): string;
  keyIdOf(volume: string): Promise<string | undefined>;
}

export type HoldingBackups = Pick<BackupCalls, 'create' | 'delete'>;

export function holdingBackups({ backups, keys, machine, keyIdOf }: KeyHoldParts): HoldingBackups {
  // The key's project can read its holders, so the place appears only as a digest.
  const holderOf = (place: BackupPlace, volume: string, suffix = ''): KeyHolder => ({
    kind: 'operator-backups',
    id: `${volume}/${hash('sha256', nameOf(place, machine())).slice(0, 12)}${suffix}`,
  });
  const locks = new KeyedLocks();
  const holdListed = (place: BackupPlace, volume: string) =>
    locks.within(volume, async () => {
      for (const id of neededKeys(await backups.list(place, volume)))
        await keys.hold(id, holderOf(place, volume));
    });
  return {
    async create(place, request) {
      const { volume } = request;
      const keyId = await keyIdOf(volume);
      if (keyId === undefined) return await backups.create(place, request);
      const running = holderOf(place, volume, '/running');
      await keys.hold(keyId, running);
      const created = await backups.create(place, request).catch(async (error: unknown) => {
        await keys.release(keyId, running);
        throw error;
      });
      await holdListed(place, volume);
      await keys.release(keyId, running);
      return created;
    },
    async delete(place, request) {
      const { volume } = request;
      const before = neededKeys(await backups.list(place, volume));
      const freed = await backups.delete(place, request);
      if (before.size === 0) return freed;
      await locks.within(volume, async () => {
        const left = await backups.list(place, volume);
        // A manifest that is damaged names no key, and may be repaired from a copy.
        if (left.some(({ state }) => state === 'damaged')) return;
        const isRunning = left.some(({ state }) => state === 'unfinished');
        const needed = neededKeys(left);
        for (const id of [...before].filter((one) => !needed.has(one))) {
          if (!isRunning) await keys.release(id, holderOf(place, volume, '/running'));
          await keys.release(id, holderOf(place, volume));
        }
      });
      return freed;
    },
  };
}

/** Cinder's backups are holders themselves, and a passphrase opens a backup without the key. */
const neededKeys = (listed: readonly ListedBackup[]): Set<string> =>
  new Set(
    listed
      .filter(({ backup, hasPassphrase }) => !isOfCinder(backup) && hasPassphrase !== true)
      .flatMap(({ keyId }) => keyId ?? []),
  );

function nameOf(place: BackupPlace, machine: string): string {
  if ('store' in place) return place.id;
  if ('folder' in place) return `${machine} ${place.folder}`;
  return `${new URL(place.s3.endpoint).origin}/${place.bucket}/${place.prefix.replace(/\/+$/, '')}`;
}
