/** A bucket of a backup, as the source of an import. */
import { LRUCache } from 'lru-cache';
import { afterPrefix, compareUtf8, type Failure, isFailure, messageOf } from '#common';
import {
  type ContainerName,
  currentUntilField,
  forgottenRollbackEndUs,
  type ImportSource,
  type SourceBucket,
  type SourceEntry,
  type SourceObject,
  type SourceRange,
  type SourceVersion,
  sourceFailure,
  versioningOf,
  withoutEncryption,
} from '#objects';
import {
  createdUs,
  decodeSummary,
  historyMax,
  holdsObject,
  toVersionRow,
} from '#objects/for-replicator';
import {
  type Body,
  type BodyReading,
  chunkBytes,
  readBody,
  readPacked,
} from '../repository/bodies.ts';
import { bucketKey, type Entry, parseObjectKey } from '../repository/entries.ts';
import { IndexReader } from '../repository/index-reader.ts';
import type { Manifest } from '../repository/manifests.ts';
import { isDamage, type Repository } from '../repository/repository.ts';
import { decodeVersion, storedRowOf } from '../stored-versions.ts';
import { isOutage } from './outages.ts';
import { type RestoreScope, type Selection, selectedPrefix } from './source-name.ts';

type Version = Entry & { readonly currentUntilUs?: number };
/** By version ID, the newest first. */
type History = ReadonlyMap<string, Version>;

interface BucketChoice extends Selection, Pick<BodyReading, 'memory' | 'attempt'> {
  readonly bucket: ContainerName;
  readonly scope: RestoreScope;
}

const cachedLeavesMax = 32;
const pageMax = 1_000;

/** What all imports from one backup share. */
export class OpenBackup {
  readonly index: IndexReader;
  readonly repository: Repository;
  private readonly finishedUs: number;
  private readonly onDamage: (damage: Failure) => Promise<void>;
  /** An import looks up each version of a key by itself. */
  private readonly histories = new LRUCache<string, History>({
    max: 100,
    maxSize: 2 * historyMax,
    sizeCalculation: ({ size }) => size + 1,
  });

  constructor(
    repository: Repository,
    { branches, summary }: Manifest,
    onDamage: (damage: Failure) => Promise<void>,
  ) {
    this.onDamage = onDamage;
    this.repository = repository;
    this.finishedUs = summary.finishedUs;
    this.index = new IndexReader(repository, branches, { cachedMax: cachedLeavesMax });
  }

  async *read(body: Body, range: BodyReading): AsyncGenerator<Buffer, void> {
    try {
      yield* readBody(this.repository, body, range);
    } catch (error) {
      if (isDamage(error)) await this.onDamage(error);
      throw error;
    }
  }

  async historyOf(bucket: ContainerName, name: string): Promise<History> {
    const prefix = `${bucketKey(bucket)}${name}\0`;
    const known = this.histories.get(prefix);
    if (known !== undefined) return known;
    let history: History = new Map();
    for await ([, history] of this.keys(prefix, prefix));
    this.histories.set(prefix, history);
    return history;
  }

  /** A key that changed while it was read may have a version twice, or two latest ones. */
  async *keys(prefix: string, from: string): AsyncGenerator<[string, History], void> {
    let [name, history, hasLatest] = ['', new Map<string, Version>(), false];
    for await (const [key, entry] of this.index.scan(prefix, from)) {
      const own = parseObjectKey(key).name;
      if (own !== name) {
        if (history.size > 0) yield [name, this.dated(name, history)];
        [name, history, hasLatest] = [own, new Map(), false];
      }
      if (history.size === historyMax || entry.row === undefined) continue;
      const { versionId = 'null' } = decodeSummary(storedRowOf(name, entry.row));
      if (history.has(versionId)) continue;
      history.set(versionId, hasLatest ? { ...entry, isLatest: false } : entry);
      hasLatest ||= entry.isLatest === true;
    }
    if (history.size > 0) yield [name, this.dated(name, history)];
  }

  private dated(name: string, history: Map<string, Version>): History {
    for (const [versionId, entry] of undatedIn(name, history))
      history.set(versionId, { ...entry, currentUntilUs: this.finishedUs });
    return history;
  }
}

export class BackupSource implements ImportSource {
  readonly companions = [];
  readonly isFixed = true;
  private readonly open: () => Promise<OpenBackup>;
  private readonly choice: BucketChoice;

  constructor(open: () => Promise<OpenBackup>, choice: BucketChoice) {
    this.open = open;
    this.choice = choice;
  }

  async inspect(): Promise<SourceBucket | undefined> {
    const { index } = await this.open().catch(asSourceFailure);
    const { value } = await index.scan(bucketKey(this.choice.bucket)).next().catch(asSourceFailure);
    const record = value ? value[1].bucket : undefined;
    return record && { ...record, versioning: versioningOf(record) };
  }

  async *list(range: SourceRange): AsyncIterable<readonly SourceEntry[]> {
    const page: SourceEntry[] = [];
    const limit = Math.min(range.limit, pageMax);
    for await (const entry of fromSource(this.entries(range)))
      if (page.push(entry) >= limit) yield page.splice(0);
    yield page;
  }

  async find(name: string, versionId?: string): Promise<SourceObject | undefined> {
    const backup = await this.open().catch(asSourceFailure);
    return this.objectOf(backup, name, await this.findEntry(backup, name, versionId));
  }

  /** Omits damaged versions. The damage is reported when such a version is read individually. */
  async fetch(versions: readonly SourceVersion[]): Promise<Map<SourceVersion, SourceObject>> {
    const backup = await this.open().catch(asSourceFailure);
    const entries = new Map<SourceVersion, Version>();
    for (const version of versions) {
      const { name, versionId, isLatest, size } = version;
      const entry = await this.findEntry(backup, name, isLatest ? undefined : versionId);
      // A manifest is listed with the size of its segments.
      if ((entry.body?.size ?? 0) <= size) entries.set(version, entry);
    }
    const bodies = [...entries.values()].flatMap(({ body }) => body ?? []);
    const held = await readPacked(backup.repository, bodies).catch(asSourceFailure);
    const found = new Map<SourceVersion, SourceObject>();
    for (const [version, entry] of entries) {
      const bytes = entry.body ? held.get(entry.body) : Buffer.alloc(0);
      const object = this.objectOf(backup, version.name, entry);
      if (object === undefined || !Buffer.isBuffer(bytes)) continue;
      const read = (at: number, length: number) =>
        fromSource(length > 0 ? [bytes.subarray(at, at + length)] : []);
      found.set(version, { ...object, read });
    }
    return found;
  }

  private async findEntry(backup: OpenBackup, name: string, versionId?: string): Promise<Version> {
    if (!`${name}\0`.startsWith(selectedPrefix(this.choice))) return {};
    const history = await backup.historyOf(this.choice.bucket, name).catch(asSourceFailure);
    return (versionId ? history.get(versionId) : latestOf(history)) ?? {};
  }

  private objectOf(backup: OpenBackup, name: string, entry: Version): SourceObject | undefined {
    const { row, body, currentUntilUs } = entry;
    if (row === undefined) return undefined;
    const { info, version } = decodeVersion(name, row);
    if (version?.kind !== 'object') return undefined;
    // The expiry may be the reason for the restore of a bucket.
    const { deleteAtS: _, ...lasting } = info;
    const { scope, memory } = this.choice;
    // A body of one chunk loses nothing if its copy starts again.
    const attempt = info.size > chunkBytes ? this.choice.attempt : undefined;
    return {
      info: { ...(scope === 'cloud' ? info : lasting), system: withoutEncryption(info.system) },
      storedFields:
        currentUntilUs === undefined
          ? info.system
          : { ...info.system, [currentUntilField]: String(currentUntilUs) },
      isEncrypted: false,
      hasMd5Etag: false,
      read: (offset, length) =>
        fromSource(body ? backup.read(body, { offset, length, memory, attempt }) : []),
    };
  }

  private async *entries(range: SourceRange): AsyncGenerator<SourceEntry, void> {
    const { prefix, delimiter, marker, versions } = range;
    const backup = await this.open();
    const base = bucketKey(this.choice.bucket);
    const selected = selectedPrefix(this.choice);
    const scanned = selected.startsWith(prefix) ? selected : prefix;
    if (!scanned.startsWith(selected)) return;
    // Appending the byte 1 skips the versions of a name.
    let from: string | undefined = `${marker}\u0001`;
    if (compareUtf8(from, scanned) < 0) from = scanned;
    while (from !== undefined) {
      const keys: AsyncIterable<[string, History]> = backup.keys(base + scanned, base + from);
      from = undefined;
      for await (const [name, history] of keys) {
        const entries = summariesOf(name, history, versions);
        const cut = delimiter && entries.length > 0 ? name.indexOf(delimiter, prefix.length) : -1;
        const folder = name.slice(0, cut + delimiter.length);
        yield* cut < 0 ? entries : [{ prefix: folder }];
        if (cut < 0) continue;
        from = afterPrefix(folder);
        break;
      }
    }
  }
}

const latestOf = (history: History) => history.values().find(({ isLatest }) => isLatest);

/** The versions whose successors do not show when they became noncurrent, as after a rollback. */
function undatedIn(name: string, history: History): [string, Version][] {
  const versions = [...history];
  const latestAt = versions.findIndex(([, { isLatest }]) => isLatest);
  const latestRow = versions[latestAt]?.[1].row;
  if (latestRow === undefined) return versions;
  const { past = [] } = decodeVersion(name, latestRow);
  // A forgotten rollback may have been to any version.
  if (forgottenRollbackEndUs(past) > 0) return versions.filter((_, at) => at !== latestAt);
  const isNamed = ({ row = '' }: Version) =>
    past.some(
      ([, what, order]) => what === 'current' && order === decodeVersion(name, row).version?.order,
    );
  return versions.filter(([, entry], at) => at < latestAt || (at > latestAt && isNamed(entry)));
}

function summariesOf(name: string, history: History, hasVersions: boolean): SourceEntry[] {
  const latest = latestOf(history);
  const chosen = hasVersions ? [...history] : latest ? [['null', latest] as const] : [];
  return chosen.flatMap(([versionId, { row = '', isLatest = false }]) => {
    const stored = storedRowOf(name, row);
    const isDeleteMarker = !holdsObject(stored);
    if (isDeleteMarker && !hasVersions) return [];
    const marker = isDeleteMarker && { markerFields: decodeVersion(name, row).info.system };
    const original = hasVersions && toVersionRow(stored);
    const time = original && { createdUs: createdUs(original), order: original.version.order };
    return { ...decodeSummary(stored), versionId, isLatest, isDeleteMarker, ...marker, ...time };
  });
}

/** A missing file must never look like a missing object. */
function asSourceFailure(cause: unknown): never {
  throw isFailure(cause)
    ? sourceFailure(messageOf(cause), { cause, facts: { isOutage: isOutage(cause) } })
    : cause;
}

async function* fromSource<T>(items: AsyncIterable<T> | Iterable<T>): AsyncGenerator<T, void> {
  try {
    yield* items;
  } catch (error) {
    asSourceFailure(error);
  }
}
