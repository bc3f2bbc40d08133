/** Replaces a data folder's files with those of a backup. */

import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { Failure, systemFiles } from '#common';
import { ifThere } from '#common/if-there';
import { type ClusterFile, findCluster } from '#membership/folder/cluster-file';
import { type DataFolder, syncFolder, writePrivate } from '#membership/folder/data-folder';
import { scrubFiles } from '#membership/folder/file-copies';
import { findMemberId } from '#membership/folder/member-id';
import { newSiteMarkerPath, restoreMarkerPath } from '#membership/folder/restore-marker';
import { listKeyFiles } from '#membership/keys/key-files';
import { excludedFromBackup } from '#server/operator/control-archive';
import { clearEmptyDevices, restoreDeviceLinks } from './device-links.ts';
import { ofLostSite } from './new-site.ts';

/**
 * Moves the current files aside and returns their folder. `pileus.json` is restored last, so an
 * interrupted restore leaves no valid data folder, and repeating the command completes it.
 */
export function replaceDataFolder(folder: DataFolder, restored: DataFolder): string | undefined {
  const backupCluster = getCluster(restored);
  const isNewSite = fs.existsSync(newSiteMarkerPath(restored));
  const folderCluster = fs.existsSync(folder.path('pileus.json')) ? findCluster(folder) : undefined;
  const hasNoData =
    isNewSite || (fs.existsSync(newSiteMarkerPath(folder)) && !fs.existsSync(folder.path('ring')));
  if (
    folderCluster !== undefined &&
    folderCluster.clusterId !== backupCluster.clusterId &&
    !(hasNoData && haveSameKey(folder, restored))
  )
    throw new Failure(
      'conflict',
      'another-cloud',
      `The backup is of a different cloud than the one in ${folder.root}. Restore it into a new folder with --data`,
      { facts: { found: folderCluster.clusterId, backup: backupCluster.clusterId } },
    );
  const marker = restoreMarkerPath(restored);
  fs.mkdirSync(dirname(marker), { recursive: true, mode: 0o700 });
  writePrivate(systemFiles, marker, '');
  if (staysMember(folder, restored)) return replaceDatabase(folder, restored);
  if (!isNewSite) keepNewerKeys(folder, restored);
  const names = fs.readdirSync(restored.root).filter((name) => name !== 'pileus.json');
  names.push('pileus.json');
  const lost = isNewSite ? fs.readdirSync(folder.root).filter((name) => ofLostSite.test(name)) : [];
  const expected = [...names, ...lost, 'settings.yaml', 'settings.local.yaml'];
  const foreign = fs
    .readdirSync(folder.root)
    .find(
      (name) =>
        folderCluster === undefined && !expected.includes(name) && !excludedFromBackup.test(name),
    );
  if (foreign !== undefined)
    throw new Failure(
      'invalid',
      'not-a-data-folder',
      `${folder.root} is not a data folder: it contains ${foreign}. Pass an empty or new folder to --data`,
    );
  if (isNewSite) clearEmptyDevices(folder);
  else restoreDeviceLinks(folder, restored);
  // Redundant copies of the replaced files would otherwise be mistaken for current files.
  const old = ['pileus.json', ...names, ...lost, 'kept'].filter((name) =>
    fs.existsSync(folder.path(name)),
  );
  const aside = old.length === 0 ? undefined : freshFolder(folder);
  for (const name of new Set(old))
    if (aside !== undefined) fs.renameSync(folder.path(name), `${aside}/${name}`);
  if (aside !== undefined) syncFolder(systemFiles, aside);
  for (const name of names) {
    if (name === 'pileus.json') syncFolder(systemFiles, folder.root);
    fs.renameSync(restored.path(name), folder.path(name));
  }
  syncFolder(systemFiles, folder.root);
  return aside;
}

/**
 * Only the database of such a folder is replaced. The folder is the original, or is held already.
 */
export const staysMember = (folder: DataFolder, restored: DataFolder): boolean =>
  !fs.existsSync(newSiteMarkerPath(restored)) &&
  fs.existsSync(folder.path('pileus.json')) &&
  findMemberId(folder) !== undefined;

export function getCluster(restored: DataFolder): ClusterFile {
  const cluster = findCluster(restored);
  if (cluster === undefined)
    throw new Failure(
      'corrupt',
      'backup-damaged',
      'The backup does not contain pileus.json. Restore another backup',
    );
  return cluster;
}

/** The disks may be sealed under a master key that is newer than the backup. */
function keepNewerKeys(folder: DataFolder, restored: DataFolder): void {
  const keyFiles = listKeyFiles(folder);
  // The copies from which a damaged key is restored are about to be moved aside.
  if (keyFiles.length > 0) scrubFiles(folder);
  if (!haveSameKey(folder, restored)) return;
  for (const { path } of keyFiles)
    if (!fs.existsSync(restored.path(path)))
      writePrivate(systemFiles, restored.path(path), fs.readFileSync(folder.path(path)));
}

/** The first master key outlasts the cluster ID, which a restore onto empty disks changes. */
function haveSameKey(...folders: readonly [DataFolder, DataFolder]): boolean {
  const [one, other] = folders.map(({ path }) =>
    ifThere(() => fs.readFileSync(path('secrets', 'salt'), 'utf8')),
  );
  return one === other;
}

/** A member keeps its identity, and the cluster's current members, ring and keys. */
function replaceDatabase(folder: DataFolder, restored: DataFolder): string {
  const aside = freshFolder(folder);
  if (fs.existsSync(folder.path('state'))) fs.renameSync(folder.path('state'), `${aside}/state`);
  syncFolder(systemFiles, aside);
  fs.renameSync(restored.path('state'), folder.path('state'));
  syncFolder(systemFiles, folder.root);
  return aside;
}

function freshFolder(folder: DataFolder): string {
  for (let at = 1; ; at++) {
    const path = folder.path(`before-restore-${at}`);
    if (fs.existsSync(path)) continue;
    fs.mkdirSync(path, { mode: 0o700 });
    return path;
  }
}
