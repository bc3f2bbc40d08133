/** `pileus.json` in the data folder: the cluster ID, the port base and the format version. */

import { join } from 'node:path';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, systemCodeOf } from '#common/failure';
import { type Random, randomUuid } from '#common/random';
import { advice } from '../advice/advice.ts';
import { type DataFolder, entriesOf } from './data-folder.ts';
import { findMemberId } from './member-id.ts';
import { secretFiles } from './secret-files.ts';

/**
 * The version is raised whenever an older release could not read the data. That release then
 * refuses the folder at once, and not after it has rebuilt the devices' indexes.
 *
 *  1. The first release.
 *  2. New database migrations, and device index version 3.
 *  3. Object row version 4, volume contents, and further migrations.
 *  4. One record for each volume, and further migrations and formats.
 *  5. Blobs that copies share, and condemned blobs.
 *  6. Volume attachments and backups of version 2, pins that expire, and further migrations.
 *  7. Compressed blobs, grown rings, and further migrations.
 *  8. Rows that record their writes, volumes that record their holder, and further migrations.
 */
export const dataFormatVersion = 8;

const ClusterFile = Type.Object({
  formatVersion: Type.Integer({ minimum: 1 }),
  /** The version with which this machine created the cloud; absent if that is not known. */
  firstFormatVersion: Type.Optional(Type.Integer({ minimum: 1 })),
  clusterId: Type.String({ minLength: 8, maxLength: 64 }),
  portBase: Type.Integer({ minimum: 1024, maximum: 65_000 }),
  host: Type.String(),
  /** Absent when all services run. */
  only: Type.Optional(Type.Literal('storage')),
  /** The buckets that the first start creates; present until that start has finished. */
  firstBuckets: Type.Optional(Type.Array(Type.String())),
});
export type ClusterFile = Static<typeof ClusterFile>;

/** Undefined for an empty or missing folder. Fails if this release cannot use the folder. */
export function findCluster(folder: DataFolder): ClusterFile | undefined {
  const path = folder.path('pileus.json');
  let text: string;
  try {
    text = folder.files.readFileSync(path, 'utf8');
  } catch (error) {
    if (systemCodeOf(error) === 'ENOENT') return refuseStrangers(folder);
    throw new Failure(
      'denied',
      'data-unreadable',
      'The data folder cannot be read. Check its permissions, or run the command as its owner',
      {
        facts: { path },
        cause: error,
      },
    );
  }
  return parseCluster(text, path);
}

function parseCluster(text: string, path: string): ClusterFile {
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch (error) {
    throw new Failure(
      'corrupt',
      'data-damaged',
      'The cluster file is not JSON. Restore it from a backup',
      {
        facts: { path },
        cause: error,
      },
    );
  }
  const version = Value.Check(Type.Object({ formatVersion: Type.Integer() }), document)
    ? document.formatVersion
    : 0;
  if (version > dataFormatVersion) {
    const facts = { path, found: version, understood: dataFormatVersion };
    throw new Failure(
      'invalid',
      'newer-data',
      'The data folder was written by a newer version of Pileus. Upgrade this installation',
      { facts },
    );
  }
  if (!Value.Check(ClusterFile, document)) {
    throw new Failure(
      'corrupt',
      'data-damaged',
      'The cluster file is missing required fields. Restore it from a backup',
      {
        facts: { path },
      },
    );
  }
  return document;
}

function refuseStrangers(folder: DataFolder): undefined {
  if (findMemberId(folder) !== undefined) {
    const message = `The join of ${folder.root} did not finish. To finish it, ${advice('join-again', {})}, with the options of the first attempt`;
    throw new Failure('invalid', 'join-unfinished', message);
  }
  const own = [
    'run',
    'log',
    'settings.yaml',
    'settings.local.yaml',
    'policy.yaml',
    ...secretFiles,
    'lost+found',
    'member-id.new',
  ];
  const foreign = entriesOf(folder.files, folder.root).find((name) =>
    name === 'devices' ? !areNew(folder, folder.path(name)) : !own.includes(name),
  );
  if (foreign === undefined) return undefined;
  throw new Failure(
    'invalid',
    'not-a-data-folder',
    'The directory is not empty and is not a Pileus data folder. Specify a new or empty one with --data',
    {
      facts: { path: folder.root, found: foreign },
    },
  );
}

/** Disks are mounted on the devices' folders before the first start. */
const areNew = (folder: DataFolder, devices: string): boolean =>
  entriesOf(folder.files, devices).every((device) =>
    entriesOf(folder.files, join(devices, device)).every((name) => name === 'lost+found'),
  );

export function newCluster(
  random: Random,
  options: Pick<ClusterFile, 'host' | 'portBase'>,
): ClusterFile {
  return { formatVersion: dataFormatVersion, clusterId: randomUuid(random), ...options };
}
