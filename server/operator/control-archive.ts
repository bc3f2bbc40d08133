/** Packs a control plane backup: a gzipped tar of the data folder's unique files. */

import * as fs from 'node:fs';
import { basename, join, relative, resolve } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { type Pack, pack } from 'tar-stream';
import { Failure, isFailure } from '#common';
import { snapshotSqlite } from '#failover/database/sqlite-file';
import { loadMap, viewOf } from '#membership/cluster-map';
import type { DataFolder } from '#membership/folder/data-folder';
import { linkedDevices } from '#membership/folder/link-device';
import { findMemberId } from '#membership/folder/member-id';
import { storedSettingsFile } from '#membership/folder/restore-marker';
import { call } from './client.ts';

/** Files that are rebuilt, are stored on the devices, or belong to running guests. */
export const excludedFromBackup =
  /^(devices|mounted|gateway|run|log|kept|guests(-\d+)?|replicator|positions(\.new)?|openrc|restored-copy\.json|expiry-hold|clouds\.yaml|lost\+found|before-restore-\d+)$/;
/** Exists only in the archive. */
export const deviceLinksFile = 'ring/device-links.json';
/** Stored beside that file: the path of the data folder that had those links. */
export const linkingFolderFile = 'ring/data-folder';
/** The keys, the ring and the settings. Other symbolic links may lead to anything, of any size. */
const followedLinks = /^((secrets|ring)(\/.+)?|[^/]+\.(yaml|json))$/;
const database = 'state/pileus.sqlite';

export const snapshotIn = (scratch: string): string => join(scratch, 'pileus.sqlite');

const settingsIn = (scratch: string): string => join(scratch, basename(storedSettingsFile));

/** Returns why the settings that are stored on the devices cannot be included. */
export async function exportSettings(folder: DataFolder, scratch: string) {
  const path = settingsIn(scratch);
  try {
    await call(folder, 'settings-export', { path });
    return undefined;
  } catch (error) {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    fs.rmSync(path, { force: true });
    return error.sentence;
  }
}

export interface PackedFile {
  readonly name: string;
  readonly path: string;
}

/**
 * Packs a snapshot of the database first. Keys are only ever added, so every key that the snapshot
 * refers to is in the files that are read after it.
 */
export async function* packFolder(
  folder: DataFolder,
  scratch: string,
): AsyncGenerator<Buffer, void, undefined> {
  const files: PackedFile[] = [];
  const snapshot = snapshotIn(scratch);
  if (findMemberId(folder) !== undefined) await call(folder, 'failover-export', { path: snapshot });
  else if (fs.existsSync(folder.path(database)))
    await snapshotSqlite({ from: folder.path(database), to: snapshot });
  if (fs.existsSync(snapshot)) files.push({ name: database, path: snapshot });
  if (fs.existsSync(settingsIn(scratch)))
    files.push({ name: storedSettingsFile, path: settingsIn(scratch) });
  const others = fs
    .readdirSync(folder.root)
    .filter((one) => one !== 'state' && !excludedFromBackup.test(one));
  for (const name of others) files.push(...filesBelow(folder, folder.path(name)));
  const links = findDeviceLinks(folder);
  const added = { [deviceLinksFile]: JSON.stringify(links), [linkingFolderFile]: folder.root };
  for (const [name, text] of Object.keys(links).length > 0 ? Object.entries(added) : []) {
    const path = join(scratch, basename(name));
    // Root must not follow a link that the folder's owner has placed there.
    fs.writeFileSync(path, text, { flag: 'wx' });
    files.push({ name, path });
  }
  const tar = pack();
  const zipped = createGzip();
  const piped = pipeline(tar, zipped);
  const written = writeEntries(tar, files);
  // A failure of either task is passed to the reader of the stream.
  for (const work of [piped, written]) work.catch((error: Error) => zipped.destroy(error));
  for await (const chunk of zipped) yield chunk as Buffer;
}

async function writeEntries(tar: Pack, files: readonly PackedFile[]): Promise<void> {
  for (const { name, path } of files) {
    await using file = await fs.promises.open(path);
    const { size } = await file.stat();
    const entry = tar.entry({ name, size, mode: 0o600, mtime: new Date(0) });
    const content = size === 0 ? Readable.from([]) : file.createReadStream({ end: size - 1 });
    await pipeline(content, entry);
  }
  tar.finalize();
}

function filesBelow(folder: DataFolder, path: string): PackedFile[] {
  const entry = fs.lstatSync(path);
  const isFollowed = entry.isSymbolicLink() && followedLinks.test(relative(folder.root, path));
  const stats = isFollowed ? followLink(path, entry) : entry;
  if (stats.isDirectory())
    return fs.readdirSync(path).flatMap((name) => filesBelow(folder, join(path, name)));
  // A temporary file is about to be renamed or removed.
  return stats.isFile() && !path.endsWith('.new')
    ? [{ name: relative(folder.root, path), path }]
    : [];
}

function followLink(path: string, link: fs.Stats): fs.Stats {
  const target = fs.statSync(path, { throwIfNoEntry: false });
  if (target === undefined) {
    const message = `${path} links to a path that does not exist. Mount its file system, or remove the link`;
    throw new Failure('invalid', 'bad-link', message);
  }
  // A restore would give the folder's owner a file that only root may read.
  if (process.getuid?.() === 0 && link.uid !== 0 && link.uid !== target.uid) {
    const message = `${path} links to a path of another user. Back up as the link's owner, or give the link to root with chown -h`;
    throw new Failure('invalid', 'bad-link', message);
  }
  return target;
}

/** The target of each link, by device. */
function findDeviceLinks(folder: DataFolder): Record<string, string> {
  // The folder's listing tells links from mount points, without a call to a disk that may be bad.
  const linked = new Set(linkedDevices(folder).values());
  const links = ringDevices(folder).flatMap((device) => {
    const path = folder.path('devices', device);
    if (!linked.has(path)) return [];
    return [[device, resolve(folder.path('devices'), fs.readlinkSync(path))]];
  });
  return Object.fromEntries(links);
}

export function ringDevices(folder: DataFolder): string[] {
  const map = loadMap(folder);
  return map === undefined ? [] : viewOf(map).devices.flatMap((one) => one?.device ?? []);
}
