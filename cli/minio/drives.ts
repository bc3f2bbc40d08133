/** The folders of `minio server DRIVE…`, in which Pileus keeps a hidden folder of its own. */

import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import { Failure, systemCodeOf } from '#common/failure';
import { shellWord } from '#common/system/environment';
import { isBucketName } from '#proxy/s3/request/bucket-name';
import { holdsRustFsData, rustFsRefusal } from '#replicator/foreign/minio-folder/rustfs';

const drivesMax = 64;
const ownFolder = '.pileus';
const deviceFolder = '.pileus-device';

export interface Drives {
  readonly data: string;
  /** Empty for one drive, whose device is in the data folder. */
  readonly devices: readonly string[];
  /** MinIO takes each folder in a drive for a bucket, and set-up scripts rely on that. */
  readonly buckets: readonly string[];
  /** The drive that holds MinIO's own data. */
  readonly minio?: string;
  readonly warnings: readonly string[];
}

/** Expands `/data{1...4}`. */
export function expandDrives(pattern: string): string[] {
  const [, before, from = '', to, after] = /^(.*?)\{(\d+)\.\.\.(\d+)\}(.*)$/.exec(pattern) ?? [];
  if (before === undefined) return [pattern];
  const length = Number(to) - Number(from) + 1;
  const rest = expandDrives(after ?? '');
  if (length < 1 || length * rest.length > drivesMax)
    throw refusal(`${pattern} must name 1 to ${drivesMax} drives`);
  const numbers = Array.from({ length }, (_, at) =>
    `${Number(from) + at}`.padStart(from.length, '0'),
  );
  return numbers.flatMap((number) => rest.map((end) => `${before}${number}${end}`));
}

/** Changes nothing. */
export function inspectDrives(patterns: readonly string[]): Drives {
  if (patterns.some((pattern) => /^https?:\/\//.test(pattern)))
    throw refusal(
      "MinIO's distributed mode has no equivalent command. Form a cluster with pileus join, or with the Helm chart",
    );
  const paths = patterns.flatMap(expandDrives).map((path) => resolve(path));
  const [first] = paths;
  if (first === undefined) throw refusal('Name a folder for the data, as in: server /data');
  const minio = paths.find(holdsMinioData);
  // The path is a data folder of `pileus up`.
  if (paths.length === 1 && fs.existsSync(join(first, 'pileus.json')))
    return { data: first, devices: [], buckets: [], warnings: [] };
  const isFirstStart = !fs.existsSync(join(first, ownFolder, 'pileus.json'));
  const rustFs = paths.filter(holdsRustFsData);
  if (isFirstStart && rustFs[0] !== undefined) throw rustFsRefusal(rustFs[0]);
  const folders = (minio === undefined ? entriesOf(first) : []).filter(
    (one) => one.isDirectory() && isBucketName(one.name),
  );
  const buckets = folders.map(({ name }) => name);
  const filled = buckets.filter((name) => entriesOf(join(first, name)).length > 0);
  return {
    data: join(first, ownFolder),
    devices: paths.length === 1 ? [] : paths.map((path) => join(path, deviceFolder)),
    buckets,
    ...(minio !== undefined && { minio }),
    warnings: filled.map((name) =>
      rustFs.length > 0
        ? `RustFS's objects in ${join(first, name)} are not served. Copy them from a running RustFS with pileus bucket import.`
        : `The files in ${join(first, name)} are not served as objects. Upload them with: mc mirror ${join(first, name)} ALIAS/${name}`,
    ),
  };
}

const holdsMinioData = (path: string): boolean => fs.existsSync(join(path, '.minio.sys'));

export function refuseMinioData(path: string): void {
  if (holdsRustFsData(path) && !fs.existsSync(join(path, 'pileus.json'))) throw rustFsRefusal(path);
  if (!holdsMinioData(path)) return;
  throw new Failure(
    'conflict',
    'minio-data',
    `${path} holds MinIO's data, and was left untouched. To take that data over, run: pileus server ${shellWord(path)}`,
  );
}

function entriesOf(path: string): fs.Dirent[] {
  try {
    return fs.readdirSync(path, { withFileTypes: true });
  } catch (error) {
    // The start creates a missing folder, and reports a folder that it cannot write.
    if (['ENOENT', 'EACCES'].includes(systemCodeOf(error) ?? '')) return [];
    throw error;
  }
}

const refusal = (why: string) => new Failure('invalid', 'bad-arguments', why);
