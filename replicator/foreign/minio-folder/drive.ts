/** The files of a single-drive MinIO. Everything is opened read-only. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { compareUtf8, type Failure, isFailure, messageOf, systemCodeOf } from '#common';
import { sourceFailure } from '#objects';
import { highwayHash } from './highway-hash.ts';
import { Malformed } from './message-pack.ts';
import { decodeXlMeta, type XlObject, type XlVersion } from './xl-meta.ts';

export const systemBucket = '.minio.sys';

/** 10,000 versions with the largest inline data that MinIO keeps for a version fit in this size. */
export const metaBytesMax = 192 * 2 ** 20;
const entriesMax = 5_000_000;
const cachedEntriesMax = 1_000_000;
const hashBytes = 32;
/** A folder up to this size is read by one call, and a larger one in pieces. */
const smallFolderBytes = 2 ** 16;
/** A walk reads this many names ahead, if their files and folders are small. */
const aheadMax = 32;
const aheadMetaBytesMax = 2 ** 20;
const aheadEntriesMax = 100;
/** The folder of a key that ends with a slash has this suffix instead. */
const folderKeySuffix = '__XLDIR__';
const absentCodes = ['ENOENT', 'ENOTDIR', 'EISDIR', 'ENAMETOOLONG'];
/** Without `O_NONBLOCK`, a FIFO in a file's place would block for ever. */
const openFlags = fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK;
const [open, read] = [promisify(fs.open), promisify(fs.read)];

export interface KeyRange {
  readonly prefix: string;
  /** Exclusive start. */
  readonly marker: string;
  /** Asked before each key or folder. */
  readonly skips?: (key: string) => boolean;
}

export interface PossibleKey {
  readonly key: string;
  /** As `Drive.versions`. */
  versions(): Promise<XlVersion[]>;
}

interface ReadAhead {
  readonly names?: readonly string[];
  readonly versions?: XlVersion[];
}

interface ObjectRead {
  readonly bucket: string;
  readonly key: string;
  readonly object: XlObject;
  /** Checks each block against its hash. The range must consist of whole blocks. */
  readonly verifies?: boolean;
}

export class Drive {
  readonly root: string;
  /** The sorted names in large folders, least recently used first. */
  private readonly folders = new Map<string, Promise<readonly string[]>>();
  private readonly sizes = new Map<string, number>();

  constructor(root: string) {
    this.root = root;
  }

  /**
   * In the order of keys: `a` and `a/` may be keys in `path`, and `a//` stands for the keys below
   * `a/`.
   */
  async namesIn(path: string): Promise<readonly string[]> {
    const reading = this.folders.get(path) ?? this.readNames(path, entriesMax);
    this.folders.delete(path);
    this.folders.set(path, reading);
    const names = await reading.catch((error: unknown) => {
      this.folders.delete(path);
      throw this.unreadable(path, error);
    });
    if (names.length < 100) this.folders.delete(path);
    else this.remember(path, names.length);
    return names;
  }

  private remember(path: string, size: number): void {
    if (this.sizes.has(path)) return;
    let total = [...this.sizes.values()].reduce((sum, one) => sum + one, 0);
    for (const oldest of this.folders.keys()) {
      if (total <= cachedEntriesMax) break;
      if (oldest === path) continue;
      total -= this.sizes.get(oldest) ?? 0;
      this.folders.delete(oldest);
      this.sizes.delete(oldest);
    }
    this.sizes.set(path, size);
  }

  private async readNames(path: string, countMax: number): Promise<string[]> {
    const names = new Set<string>();
    for await (const entry of (await unlessAbsent(this.entriesIn(path))) ?? []) {
      const { name } = entry;
      // MinIO follows a link only if the link stands for a whole bucket.
      const isLinked = path === '' && entry.isSymbolicLink() && (await this.hasFolder(name));
      if (!entry.isDirectory() && !isLinked) continue;
      if (name.endsWith(folderKeySuffix)) names.add(`${name.slice(0, -folderKeySuffix.length)}/`);
      else names.add(name).add(`${name}//`);
      if (names.size > 2 * countMax) throw new Malformed(`it has over ${countMax} entries`);
    }
    return [...names].sort(compareUtf8);
  }

  /**
   * Each object has a folder of its own, and streaming such a small folder costs three times as
   * much.
   */
  async entriesIn(path: string): Promise<Iterable<fs.Dirent> | AsyncIterable<fs.Dirent>> {
    const folder = join(this.root, path);
    return (await fs.promises.stat(folder)).size <= smallFolderBytes
      ? await fs.promises.readdir(folder, { withFileTypes: true })
      : await fs.promises.opendir(folder, { bufferSize: 1_024 });
  }

  async hasFolder(path: string): Promise<boolean> {
    const stat = await unlessAbsent(fs.promises.stat(join(this.root, path))).catch((error) => {
      throw this.unreadable(path, error);
    });
    return stat?.isDirectory() === true;
  }

  /** Every name that may be a key, in the order of UTF-8 bytes. */
  async *keys(bucket: string, range: KeyRange): AsyncIterable<PossibleKey> {
    const folder = range.prefix.slice(0, range.prefix.lastIndexOf('/') + 1);
    if (folder !== '' && !isPossibleKey(folder)) return;
    if (folder === range.prefix && compareUtf8(folder, range.marker) > 0)
      yield { key: folder, versions: () => this.versions(bucket, folder) };
    yield* this.walk({ ...range, bucket }, folder, await this.namesIn(join(bucket, folder)));
  }

  private async *walk(
    range: KeyRange & { readonly bucket: string },
    folder: string,
    names: readonly string[],
  ): AsyncIterable<PossibleKey> {
    const { bucket, prefix, marker, skips } = range;
    const start = compareUtf8(marker, prefix) > 0 ? marker : prefix;
    const first = start.startsWith(folder) ? start.slice(folder.length).replace(/\/.*/s, '/') : '';
    const from = lowerBound(names, first);
    let ahead: Promise<ReadAhead>[] = [];
    for (let at = from; at < names.length; at++) {
      const name = names[at] ?? '';
      const isFolder = name.endsWith('//');
      const key = folder + (isFolder ? name.slice(0, -1) : name);
      if (!key.startsWith(prefix) || skips?.(folder)) return;
      // Most walks end after a few names, so each reads only as far ahead as it has come.
      if (ahead.length === 0)
        ahead = names
          .slice(at, at + Math.min(at - from, aheadMax))
          .map((one) => this.readAhead(bucket, folder + one));
      const known = await ahead.shift();
      if (skips?.(key)) continue;
      if (isFolder) {
        const below = known?.names ?? (await this.namesIn(join(bucket, key)));
        if (below.length > 0) yield* this.walk(range, key, below);
      } else if (compareUtf8(key, marker) > 0)
        yield { key, versions: async () => known?.versions ?? (await this.versions(bucket, key)) };
    }
  }

  /**
   * After a failure, or if a file is too large, the walk reads the name again when it needs the
   * name.
   */
  private async readAhead(bucket: string, name: string): Promise<ReadAhead> {
    const reading = name.endsWith('//')
      ? this.readNames(join(bucket, name), aheadEntriesMax).then((names) => ({ names }))
      : this.versions(bucket, name, aheadMetaBytesMax).then((versions) => ({ versions }));
    return await reading.catch(() => ({}));
  }

  /** Newest first, and empty if the key does not exist. */
  async versions(bucket: string, key: string, bytesMax = metaBytesMax): Promise<XlVersion[]> {
    if (!isPossibleKey(key)) return [];
    const path = join(folderOf(bucket, key), 'xl.meta');
    try {
      const file = await this.readFile(path, bytesMax);
      return file === undefined ? [] : decodeXlMeta(file);
    } catch (error) {
      throw this.unreadable(path, error);
    }
  }

  /** Undefined if there is no such file. */
  async readFile(path: string, bytesMax: number): Promise<Buffer | undefined> {
    const file = await unlessAbsent(open(join(this.root, path), openFlags));
    if (file === undefined) return undefined;
    try {
      // Examining or closing a file that is open for reading does not wait for the disk.
      const stat = fs.fstatSync(file);
      if (stat.isDirectory()) return undefined;
      if (!stat.isFile()) throw new Malformed('it is not a regular file');
      if (stat.size > bytesMax) throw new Malformed(`it is larger than ${bytesMax} bytes`);
      return await readAt(file, 0, stat.size);
    } finally {
      fs.closeSync(file);
    }
  }

  /** The bytes of an object from `offset` on. */
  async *read(
    { bucket, key, object, verifies = false }: ObjectRead,
    offset: number,
    length: number,
  ): AsyncIterable<Buffer> {
    let start = 0;
    for (const { number, size } of object.parts) {
      const [from, to] = [Math.max(offset - start, 0), Math.min(offset + length - start, size)];
      start += size;
      if (from >= to) continue;
      const name = object.inline ? 'xl.meta' : join(object.dataFolder, `part.${number}`);
      const path = join(folderOf(bucket, key), name);
      try {
        yield* this.readPart(path, object, { from, to, verifies });
      } catch (error) {
        throw this.unreadable(path, error);
      }
    }
  }

  private async *readPart(
    path: string,
    { inline, blockBytes }: XlObject,
    { from, to, verifies }: { from: number; to: number; verifies: boolean },
  ): AsyncIterable<Buffer> {
    const file = inline ? undefined : await open(join(this.root, path), openFlags);
    const bytesAt = async (position: number, length: number) =>
      file === undefined
        ? inline?.subarray(position, position + length)
        : await readAt(file, position, length);
    try {
      for (let at = from; at < to;) {
        const block = Math.floor(at / blockBytes);
        const length = Math.min(to, (block + 1) * blockBytes) - at;
        const position = at + (block + 1) * hashBytes;
        const chunk = await bytesAt(position, length);
        if (chunk?.length !== length) throw new Malformed('it ends too early');
        if (
          verifies &&
          !(await bytesAt(position - hashBytes, hashBytes))?.equals(highwayHash(chunk))
        )
          throw new Malformed('a block does not match its hash');
        at += length;
        yield chunk;
      }
    } finally {
      if (file !== undefined) fs.closeSync(file);
    }
  }

  unreadable(path: string, error: unknown): Failure {
    if (isFailure(error)) return error;
    const code = systemCodeOf(error);
    if (code === undefined && !(error instanceof Malformed)) throw error;
    const remedy =
      code === 'EACCES' ? 'Let the user of Pileus read it' : 'Restore it from a backup';
    return sourceFailure(
      `Cannot read ${join(this.root, path)}: ${code ?? messageOf(error)}. ${remedy}`,
      { facts: { isDamaged: error instanceof Malformed, isDenied: code === 'EACCES' } },
    );
  }
}

/** MinIO refuses the other names, and they would lead out of the bucket. */
const isPossibleKey = (key: string): boolean =>
  key !== '' && !/(^|\/)\.\.?(\/|$)|^\/|\/\/|\0/.test(key) && !key.endsWith(folderKeySuffix);

const folderOf = (bucket: string, key: string): string =>
  join(bucket, key.replace(/\/$/, folderKeySuffix));

function lowerBound(names: readonly string[], first: string): number {
  let [low, high] = [0, names.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareUtf8(names[middle] ?? '', first) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

async function readAt(file: number, position: number, length: number) {
  const { buffer, bytesRead } = await read(file, Buffer.allocUnsafe(length), 0, length, position);
  return buffer.subarray(0, bytesRead);
}

function unlessAbsent<T>(opening: Promise<T>): Promise<T | undefined> {
  return opening.catch((error: unknown) => {
    if (absentCodes.includes(systemCodeOf(error) ?? '')) return undefined;
    throw error;
  });
}
