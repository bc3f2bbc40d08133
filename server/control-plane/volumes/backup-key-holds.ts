/**
 * Keeps the keys that the backups of `pileus volume backup` need. The database does not know these
 * backups, so in each place the newest backup that needs a key holds that key for all of them.
 *
 *  1. A running backup holds the volume's key, because the volume may be deleted meanwhile.
 *  2. After a backup or a deletion, the newest backups that the place lists take over the holds.
 *
 * A hold ends only where its backup is seen. A place that is not mounted looks empty, and different
 * disks may be mounted at one path in rotation.
 */
import { hash } from 'node:crypto';
import {
  type BackupCalls,
  type BackupPlace,
  isOfCinder,
  type ListedBackup,
} from '#block-gateway/backups';
import { KeyedLocks } from '#common';
import type { KeyHolder, VolumeKeys } from '#core/api';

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
  const holderOf = (place: BackupPlace, volume: string, backup: string): KeyHolder => ({
    kind: 'operator-backups',
    id: `${volume}/${hash('sha256', nameOf(place, machine())).slice(0, 12)}/${backup}`,
  });
  const locks = new KeyedLocks();
  /**
   * The backups of a volume to one place share a holder, which this list has once for each backup.
   */
  const running: string[] = [];
  const releaseRunning = async (keyId: string, holder: KeyHolder) => {
    if (!running.includes(holder.id)) await keys.release(keyId, holder);
  };
  const moveHolds = (place: BackupPlace, volume: string, before: readonly ListedBackup[]) =>
    locks.within(volume, async () => {
      const listed = await backups.list(place, volume);
      const holders = holdersOf(listed);
      for (const [keyId, id] of holders) await keys.hold(keyId, holderOf(place, volume, id));
      const has = (wanted: ListedBackup['state']) => listed.some(({ state }) => state === wanted);
      // Of two backups that ran at once, the older backup keeps its hold until it is deleted.
      const gone = before.filter(({ id }) => !listed.some((one) => one.id === id));
      for (const [keyId, id] of [...holdersOf(before), ...needsOf(gone)]) {
        const heir = holders.get(keyId);
        // A manifest that is damaged names no key, and may be repaired from a copy.
        if (heir === id || (heir === undefined && has('damaged'))) continue;
        if (heir === undefined && !has('unfinished'))
          await releaseRunning(keyId, holderOf(place, volume, 'running'));
        await keys.release(keyId, holderOf(place, volume, id));
      }
    });
  return {
    async create(place, request) {
      const { volume } = request;
      const keyId = await keyIdOf(volume);
      if (keyId === undefined) return await backups.create(place, request);
      const holder = holderOf(place, volume, 'running');
      const backUp = async () => {
        await locks.within(volume, () => keys.hold(keyId, holder));
        return [await backups.list(place, volume), await backups.create(place, request)] as const;
      };
      const leave = () => running.splice(running.indexOf(holder.id), 1);
      const release = () => locks.within(volume, () => releaseRunning(keyId, holder));
      running.push(holder.id);
      const [before, created] = await backUp().catch(async (error: unknown) => {
        leave();
        await release();
        throw error;
      });
      await moveHolds(place, volume, before).finally(leave);
      await release();
      return created;
    },
    async delete(place, request) {
      const before = await backups.list(place, request.volume);
      const freed = await backups.delete(place, request);
      if (holdersOf(before).size > 0) await moveHolds(place, request.volume, before);
      return freed;
    },
  };
}

/** Cinder's backups are holders themselves, and a passphrase opens a backup without the key. */
const needsOf = (listed: readonly ListedBackup[]): (readonly [keyId: string, id: string])[] =>
  listed
    .filter(({ backup, hasPassphrase }) => !isOfCinder(backup) && hasPassphrase !== true)
    .flatMap(({ keyId, id }) => (keyId === undefined ? [] : [[keyId, id] as const]));

/** By key, the ID of the newest backup that needs it. */
const holdersOf = (listed: readonly ListedBackup[]) => new Map(needsOf(listed));

function nameOf(place: BackupPlace, machine: string): string {
  if ('store' in place) return place.id;
  if ('folder' in place) return `${machine} ${place.folder}`;
  return `${new URL(place.s3.endpoint).origin}/${place.bucket}/${place.prefix.replace(/\/+$/, '')}`;
}
