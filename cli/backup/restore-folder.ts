/** Restores the archive of a control plane backup into the data folder of a stopped cloud. */

import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { systemFiles } from '#common';
import { type DataFolder, dataFolder, writePrivate } from '#membership/folder/data-folder';
import { findMemberId } from '#membership/folder/member-id';
import { restoreMarkerPath } from '#membership/folder/restore-marker';
import type { RestoredCopy } from '#membership/folder/restored-copy';
import { withScratch } from '#server/operator/scratch';
import {
  findUsedDisk,
  hasReplacedDisks,
  isOriginalPath,
  settleEmptyDevices,
} from './device-links.ts';
import { prepareNewSite } from './new-site.ts';
import { getCluster, replaceDataFolder, staysMember } from './replace.ts';
import { markAsCopy, refuseOriginalDisks, takeOver } from './take-over.ts';
import { unpackInto } from './unpack.ts';

export interface RestoreOptions {
  readonly emptyDisks?: boolean | undefined;
  /** The data comes from the backup, so disks of the former site are never used. */
  readonly isNewSite?: boolean;
  /** The operator says that the cloud replaces its original. */
  readonly takeOver?: boolean | undefined;
  readonly source?: RestoredCopy['source'];
  /**
   * Further files by their path in the folder, which appear together with the files of the archive.
   */
  readonly files?: Readonly<Record<string, string>>;
}

/** Returns notes for the operator. */
export async function restoreFolder(
  folder: DataFolder,
  packed: AsyncIterable<Buffer>,
  { emptyDisks = false, isNewSite, takeOver: takesOver, source, files = {} }: RestoreOptions,
): Promise<string[]> {
  const notes: string[] = [];
  await withScratch(folder, async (scratch) => {
    const restored = dataFolder(scratch);
    await unpackInto(scratch, packed);
    for (const [name, text] of Object.entries(files)) {
      fs.mkdirSync(dirname(restored.path(name)), { recursive: true, mode: 0o700 });
      writePrivate(systemFiles, restored.path(name), text);
    }
    if (isNewSite) notes.push(...prepareNewSite(folder, restored, getCluster(restored)));
    else if (emptyDisks) notes.push(...(await dropLostSite(folder, restored)));
    if (!takesOver && !staysMember(folder, restored)) {
      markAsCopy(restored, source);
      // Like a restore in place, this asks for the original's disks. A rehearsal never asks for
      // them.
      const isInPlace = !emptyDisks && isOriginalPath(folder, restored);
      if (!isInPlace) refuseOriginalDisks(folder, restored);
    }
    const aside = replaceDataFolder(folder, restored);
    if (takesOver) takeOver(folder);
    if (aside !== undefined)
      notes.push(
        `The previous state was moved to ${aside}. Delete it after you have verified the restore.`,
      );
  });
  return [...notes, ...(await settleEmptyDevices(folder, emptyDisks))];
}

/** Keeps the ring while any of its data may be left. */
async function dropLostSite(folder: DataFolder, restored: DataFolder): Promise<string[]> {
  const cluster = getCluster(restored);
  const used = await findUsedDisk(folder, restored, cluster.clusterId);
  if (used !== undefined) return [`${used} holds data, so the cloud keeps its ring and members.`];
  if (hasReplacedDisks(folder, restored)) return [];
  // With the marker, the member comes from a restore that found no disks.
  const isMember =
    fs.existsSync(folder.path('pileus.json')) &&
    findMemberId(folder) !== undefined &&
    !fs.existsSync(restoreMarkerPath(folder));
  if (isMember)
    return [
      'This machine stays a member, and is refilled from the others. If their disks are lost too, restore into a new folder.',
    ];
  fs.mkdirSync(restored.path('state'), { recursive: true, mode: 0o700 });
  return prepareNewSite(folder, restored, cluster);
}
