/** Lists the backups in a store, from its objects alone. */
import { Failure, inParallel, isFailure } from '#common';
import { isVolumeId } from '../../engine/head/head.ts';
import type { BackupPlacement, BackupStore } from './backup-types.ts';
import { orDamage } from './failures.ts';
import { BackupFolder, folderOf, readDecoded } from './stored/backup-folder.ts';
import { type AnyManifest, findManifest, keyIdOf } from './stored/manifest.ts';
import { decodeBackupRecord } from './version-1/chain-format.ts';

export interface ListedBackup {
  /** The backup's prefix, by which the other calls name the backup. */
  readonly backup: string;
  readonly volume: string;
  readonly id: string;
  /** `damaged` concerns only the manifest. The other fields need `complete`. */
  readonly state: 'complete' | 'unfinished' | 'damaged';
  /** A verification has found that some of the backup's data is damaged. The rest can be read. */
  readonly hasDamage?: true;
  readonly name?: string;
  readonly volumeName?: string;
  readonly project?: string;
  readonly createdUs?: number;
  readonly sizeBytes?: number;
  readonly dataBytes?: number;
  readonly shippedBytes?: number;
  readonly keyId?: string;
  readonly hasPassphrase?: boolean;
  /** For a backup of version 1: the backups that its restore needs. */
  readonly needs?: readonly string[];
}

const readsAtOnce = 8;

/** Cinder's folders and backups have a word before their IDs. */
const bare = (name: string): string => name.replace(/^(volume|backup)_/, '');

/** By volume, oldest first. */
export async function listBackups(store: BackupStore, volume?: string): Promise<ListedBackup[]> {
  const names =
    volume === undefined
      ? await new BackupFolder(store, '').prefixes()
      : [`volume_${volume}`, volume];
  const all: ListedBackup[][] = [];
  for (const name of names.filter((one) => isVolumeId(bare(one)))) {
    const listed: ListedBackup[] = [];
    await inParallel(
      await new BackupFolder(store, `${name}/`).prefixes(),
      readsAtOnce,
      async (backup) => {
        const details = await detailsOf(store, backup);
        const id = bare(backup.slice(folderOf(backup).length));
        if (details !== undefined) listed.push({ backup, volume: bare(name), id, ...details });
      },
    );
    // Our own IDs ascend even if the clock was set back.
    listed.sort((a, b) => (a.id < b.id ? -1 : 1));
    if (name !== bare(name)) listed.sort((a, b) => (a.createdUs ?? 0) - (b.createdUs ?? 0));
    all.push(listed);
  }
  return all.flat();
}

async function detailsOf(
  store: BackupStore,
  prefix: string,
): Promise<Omit<ListedBackup, 'backup' | 'volume' | 'id'> | undefined> {
  const manifest = await orDamage(findManifest(store, prefix));
  if (isFailure(manifest)) return { state: 'damaged' };
  if (manifest === undefined) {
    const entries = await store.list(`${prefix}/`);
    // Version 1 wrote its record after the manifest.
    if (entries.some(({ name }) => name === 'record')) return { state: 'damaged' };
    return entries.length > 0 ? { state: 'unfinished' } : undefined;
  }
  const { createdUs, sizeBytes, dataBytes } = manifest;
  const keyId = keyIdOf(manifest);
  const damage = (await store.has(markOf(prefix))) && ({ hasDamage: true } as const);
  const common = {
    state: 'complete',
    createdUs,
    sizeBytes,
    ...(keyId && { keyId }),
    ...damage,
  } as const;
  if (manifest.version === 1) {
    const record = isOfCinder(prefix) ? undefined : await orDamage(readRecord(store, prefix));
    if (isFailure(record)) return { state: record.kind === 'missing' ? 'unfinished' : 'damaged' };
    return { ...common, shippedBytes: dataBytes, ...(record && { needs: record.chain }) };
  }
  const { name, volumeName, project, shippedBytes, key } = manifest;
  const hasPassphrase = key.byPassphrase !== undefined;
  return { ...common, name, volumeName, project, dataBytes, shippedBytes, hasPassphrase };
}

const markOf = (prefix: string): string => `${prefix}/manifest.damaged`;

/** The mark is an empty object, which is deleted with the backup, also by earlier releases. */
export async function markDamage(store: BackupStore, prefix: string, isDamaged: boolean) {
  if (isDamaged === (await store.has(markOf(prefix)))) return;
  await (isDamaged ? store.put(markOf(prefix), []) : store.delete(markOf(prefix)));
}

export const isOfCinder = (prefix: string): boolean => prefix.startsWith('volume_');

/** `latest` is a copy of the newest backup's record. */
async function readRecord(store: BackupStore, prefix: string): Promise<BackupPlacement> {
  const read = (name: string) => orDamage(readDecoded(store, name, decodeBackupRecord));
  const own = await read(`${prefix}/record`);
  if (!isFailure(own)) return own;
  const latest = await read(`${folderOf(prefix)}latest`);
  if (isFailure(latest) || latest.prefix !== prefix) throw own;
  return latest;
}

export async function placementOf(
  store: BackupStore,
  prefix: string,
  manifest: AnyManifest,
): Promise<BackupPlacement> {
  if (manifest.version === 2) return { prefix, chain: [] };
  if (!isOfCinder(prefix)) return await readRecord(store, prefix);
  const message = `Only Cinder knows the parents of ${prefix}, which an earlier release made. Use openstack volume backup restore`;
  throw new Failure('invalid', 'bad-backup', message);
}
