/** Marks a restored cloud as a copy, and ends that when it replaces its original. */
import * as fs from 'node:fs';
import { Value } from 'typebox/value';
import { Failure, isFailure, systemFiles } from '#common';
import { loadMap } from '#membership/cluster-map';
import { type DataFolder, syncFolder, writePrivate } from '#membership/folder/data-folder';
import { findMemberId } from '#membership/folder/member-id';
import { restoredCopyFile } from '#membership/folder/restore-marker';
import { findRestoredCopy, type RestoredCopy } from '#membership/folder/restored-copy';
import { placeOf } from '#replicator/backup/repository/file-store';
import { listBackupIds } from '#replicator/backup/repository/manifests';
import { Access } from '#replicator/backup/schemas';
import { findSystems } from '#server/original-systems';
import { findOriginalDisk } from './device-links.ts';
import { repositoryOf } from './open-repository.ts';

/** A copy that kept the ring of a cluster would join the original's machines, and lead them. */
export function markAsCopy(restored: DataFolder, source: RestoredCopy['source']): void {
  if (findMemberId(restored) !== undefined || (loadMap(restored)?.nodes.length ?? 0) > 0)
    throw new Failure(
      'conflict',
      'restored-copy',
      'The backup is of a cluster, and the restored machine would take control of its other machines. If you intend that, add --take-over. To rehearse, restore with --empty-disks on a machine without its disks',
    );
  const copy: RestoredCopy = {
    version: 1,
    systems: findSystems(restored),
    ...(source && { source }),
  };
  writePrivate(systemFiles, restored.path(restoredCopyFile), JSON.stringify(copy));
}

/** The original may only be stopped, and would find its data changed. */
export function refuseOriginalDisks(folder: DataFolder, restored: DataFolder): void {
  const disk = findOriginalDisk(folder, restored);
  if (disk === undefined) return;
  const message = `The restored cloud would use and change the original's disk ${disk}. If it replaces the original, add --take-over. To rehearse, restore with --empty-disks on a machine without its disks`;
  throw new Failure('conflict', 'restored-copy', message);
}

export const newestBackupId = async (access: Access): Promise<string> =>
  (await listBackupIds(repositoryOf(access))).at(-1) ?? '';

/** Only the original can have made a backup since the restore. */
export async function refuseLiveOriginal(folder: DataFolder): Promise<void> {
  const { access, newestId = '' } = findRestoredCopy(folder)?.source ?? {};
  if (!Value.Check(Access, access)) return;
  const place = placeOf(access.target);
  const id = await newestBackupId(access).catch((cause: unknown) => {
    if (!isFailure(cause)) throw cause;
    const message = `Cannot tell whether the original cloud still writes to ${place}: ${cause.sentence}. If you are sure that it is gone, add --force`;
    throw new Failure(cause.kind, cause.code, message, { cause });
  });
  if (id <= newestId) return;
  const message = `The original cloud has made the backup ${id} in ${place} since this one was restored, so it may still run. If it is gone by now, restore that backup instead, or add --force`;
  throw new Failure('conflict', 'original-runs', message);
}

export function takeOver(folder: DataFolder): void {
  fs.rmSync(folder.path(restoredCopyFile), { force: true });
  syncFolder(systemFiles, folder.root);
}
