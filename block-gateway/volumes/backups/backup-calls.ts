/** The gateway's calls for backups that describe themselves, and need no database. */
import { Failure, isFailure, KeyedLocks } from '#common';
import type { S3Endpoint } from '#common/http/s3-client';
import type { VolumeInfo } from '../service.ts';
import type { VolumesOfGateway } from '../volumes.ts';
import {
  BackupSeries,
  type CreateBackup,
  type CreatedBackup,
  type OpenPlace,
  pinTogether,
} from './backup-series.ts';
import type { RestoreRequest, Transfer } from './backup-types.ts';
import type { Freed } from './delete-backup.ts';
import { orDamage, unlessFailing } from './failures.ts';
import { type ListedBackup, listBackups, markDamage, placementOf } from './list-backups.ts';
import { readManifest } from './stored/manifest.ts';
import { type Verifying, verifyBackup } from './verify-backup.ts';

export type BackupPlace =
  | { readonly s3: S3Endpoint; readonly bucket: string; readonly prefix: string }
  /** On the gateway's machine. */
  | { readonly folder: string }
  | OpenPlace;

interface OneBackup extends Transfer {
  /** The backup's prefix. */
  readonly backup: string;
}

interface VerifyBackup extends OneBackup, Pick<Verifying, 'sampleBytes'> {
  /** Records the verdict at the place, for listings. */
  readonly marksDamage?: boolean;
}

interface RestoreBackup extends OneBackup {
  /** A new volume with only the data. If absent, the original is restored under its own ID. */
  readonly as?: Pick<RestoreRequest, 'id' | 'name' | 'project' | 'newKeyId'>;
}

export interface VerifiedBackup {
  readonly backup: string;
  readonly readBytes: number;
  /** The part that was also compared with the volume's snapshots. */
  readonly comparedBytes: number;
  readonly damage?: string;
  /** Why one of several backups was not read, although it may be sound. */
  readonly obstacle?: string;
}

export interface BackupCalls {
  /**
   * Makes a backup, incremental if possible. Continues the upload of a backup that was interrupted.
   */
  create(place: BackupPlace, request: CreateBackup): Promise<CreatedBackup>;
  pinTogether(place: BackupPlace, request: Parameters<typeof pinTogether>[2]): Promise<void>;
  list(place: BackupPlace, volume?: string): Promise<ListedBackup[]>;
  /** No later backup builds on data in which this finds damage. Writes only the mark of damage. */
  verify(place: BackupPlace, request: VerifyBackup): Promise<VerifiedBackup>;
  /** Idempotent. Also deletes what interrupted backups and deletions have left, unless `isLazy`. */
  delete(
    place: BackupPlace,
    request: {
      readonly volume: string;
      readonly backups: readonly string[];
      readonly isLazy?: boolean;
    },
  ): Promise<Freed>;
  /** If the volume exists and is ready, it is returned unchanged. */
  restore(place: BackupPlace, request: RestoreBackup): Promise<VolumeInfo>;
  /** Deletes the snapshot that the volume keeps for its next backup to this place. */
  release(place: BackupPlace, volume: string): Promise<void>;
}

export function backupCalls(volumes: VolumesOfGateway): BackupCalls {
  const open = (place: BackupPlace) => openPlace(volumes, place);
  const seriesOf = async (place: BackupPlace, volume: string) =>
    new BackupSeries(volumes, await open(place), volume);
  // A second backup would mistake a running backup for an interrupted backup, and replace it.
  const running = new KeyedLocks();
  return {
    create: async (place, request) => {
      const opened = await open(place);
      const series = new BackupSeries(volumes, opened, request.volume);
      return await running.within(`${request.volume} ${opened.id}`, () => series.create(request));
    },
    pinTogether: async (place, request) => pinTogether(volumes, await open(place), request),
    list: async (place, volume) => listBackups((await open(place)).store, volume),
    verify: async (place, request) => verify(volumes, await open(place), request),
    delete: async (place, { volume, backups, isLazy }) =>
      (await seriesOf(place, volume)).delete(backups, isLazy),
    restore: async (place, request) => restore(volumes, await open(place), request),
    release: async (place, volume) => (await seriesOf(place, volume)).release(),
  };
}

async function openPlace({ options }: VolumesOfGateway, place: BackupPlace): Promise<OpenPlace> {
  if ('store' in place) return place;
  if ('folder' in place) {
    const { folderBackups } = await import('../../backup-stores/folder-backups.ts');
    return {
      store: folderBackups(place.folder, options.random),
      id: `${options.gateway} ${place.folder}`,
    };
  }
  const { s3Backups } = await import('../../backup-stores/s3-backups.ts');
  const { s3: target, bucket } = place;
  const root = place.prefix === '' ? '' : place.prefix.replace(/\/*$/, '/');
  const id = `${new URL(target.endpoint).origin}/${bucket}/${root}`;
  return { store: s3Backups({ target, bucket, root }, options), id };
}

async function verify(
  volumes: VolumesOfGateway,
  place: OpenPlace,
  request: VerifyBackup,
): Promise<VerifiedBackup> {
  const { store } = place;
  const { backup } = request;
  const counts = { readBytes: 0, comparedBytes: 0 };
  const manifest = await orDamage(readManifest(place, backup));
  if (isFailure(manifest)) return { backup, ...counts, damage: manifest.message };
  const found = await unlessFailing(volumes.backupSource(manifest.volume), 'volume-missing');
  const source = found?.head.state === 'ready' ? found : undefined;
  const { keys, log, memoryBudget } = volumes.routerParts.context;
  const parts = { store, keys, log, memoryBudget, random: volumes.options.random };
  const damage = await orDamage(
    placementOf(store, backup, manifest).then((record) =>
      verifyBackup({ ...request, ...parts, record, manifest, source, counts }),
    ),
  );
  // A sample that finds nothing does not show that known damage is repaired.
  if (request.marksDamage === true && (isFailure(damage) || request.sampleBytes === undefined))
    await markDamage(store, backup, isFailure(damage)).catch((err: unknown) => {
      // The key or the folder may only allow reading.
      if (isFailure(err, 'bug')) throw err;
      log.warn({ err, backup }, 'could not record the verdict on a volume backup at its place');
    });
  if (!isFailure(damage)) return { backup, ...counts };
  if (manifest.version === 2 && source !== undefined)
    await new BackupSeries(volumes, place, manifest.volume).distrust(manifest);
  return { backup, ...counts, damage: damage.message };
}

async function restore(
  volumes: VolumesOfGateway,
  { store }: OpenPlace,
  { backup, as, ...transfer }: RestoreBackup,
): Promise<VolumeInfo> {
  const manifest = await readManifest({ store }, backup);
  const reading = { ...transfer, store, record: await placementOf(store, backup, manifest) };
  if (as !== undefined) return await volumes.restore({ ...reading, ...as });
  if (manifest.version === 1) {
    const message = `The backup ${backup} of an earlier release does not describe its volume. Restore it with pileus volume restore`;
    throw new Failure('invalid', 'bad-backup', message);
  }
  const { volume: id, volumeName: name, project } = manifest;
  return await volumes.restore({ ...reading, id, name, project, isOriginal: true });
}
