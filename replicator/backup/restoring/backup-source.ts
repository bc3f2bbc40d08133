/** A bucket of a backup, as the source of an import. */
import { LRUCache } from 'lru-cache';
import { afterPrefix, compareUtf8, isFailure, messageOf } from '#common';
import {
  type ContainerName,
  currentUntilField,
  forgottenRollbackEndUs,
  type ImportSource,
  type SourceBucket,
  type SourceEntry,
  type SourceObject,
  type SourceRange,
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
import { type Body, readBody } from '../repository/bodies.ts';
import { bucketKey, type Entry, parseObjectKey } from '../repository/entries.ts';
import type { ByteRange } from '../repository/file-store.ts';
import { IndexReader } from '../repository/index-reader.ts';
import type { Manifest } from '../repository/manifests.ts';
import { isDamage, type Repository } from '../repository/repository.ts';
import { decodeVersion, storedRowOf } from '../stored-versions.ts';
import type { RestoreScope } from './source-name.ts';

type Version = Entry & { readonly currentUntilUs?: number };
/** By version ID, the newest first. */
type History = ReadonlyMap<string, Version>;

const cachedLeavesMax = 32;
const pageMax = 1_000;

/** What all imports from one backup share. */
export class OpenBackup {
  readonly index: IndexReader;
  private readonly repository: Repository;
  private readonly finishedUs: number;
  private readonly onDamage: (body: Body) => Promise<void>;
  /** An import looks up each version of a key by itself. */
  private readonly histories = new LRUCache<string, History>({
    max: 100,
    maxSize: 2 * historyMax,
    sizeCalculation: ({ size }) => size + 1,
  });

  constructor(
    repository: Repository,
    { branches, summary }: Manifest,
    onDamage: (body: Body) => Promise<void>,
  ) {
    this.onDamage = onDamage;
    this.repository = repository;
    this.finishedUs = summary.finishedUs;
    this.index = new IndexReader(repository, branches, { cachedMax: cachedLeavesMax });
  }

  async *read(body: Body, range: ByteRange): AsyncGenerator<Buffer, void> {
    try {
      yield* readBody(this.repository, body, range);
    } catch (error) {
      if (isDamage(error)) await this.onDamage(body);
      throw error;
    }
  }

  /** A key that changed while it was read may have a version twice, or two latest ones. */
  async historyOf(bucket: ContainerName, name: string): Promise<History> {
    const prefix = `${bucketKey(bucket)}${name}\0`;
    const known = this.histories.get(prefix);
    if (known !== undefined) return known;
    const history = new Map<string, Version>();
    let hasLatest = false;
    for await (const [, entry] of this.index.scan(prefix)) {
      const { versionId = 'null' } = decodeSummary(storedRowOf(name, entry.row ?? ''));
      if (history.has(versionId)) continue;
      history.set(versionId, hasLatest ? { ...entry, isLatest: false } : entry);
      hasLatest ||= entry.isLatest === true;
      if (history.size === historyMax) break;
    }
    for (const [versionId, entry] of undatedIn(name, history))
      history.set(versionId, { ...entry, currentUntilUs: this.finishedUs });
    this.histories.set(prefix, history);
    return history;
  }
}

export class BackupSource implements ImportSource {
  readonly companions = [];
  private readonly open: () => Promise<OpenBackup>;
  private readonly bucket: ContainerName;
  private readonly scope: RestoreScope;

  constructor(open: () => Promise<OpenBackup>, bucket: ContainerName, scope: RestoreScope) {
    this.scope = scope;
    this.open = open;
    this.bucket = bucket;
  }

  async inspect(): Promise<SourceBucket | undefined> {
    const { index } = await this.open().catch(asSourceFailure);
    const { value } = await index.scan(bucketKey(this.bucket)).next().catch(asSourceFailure);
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
    const history = await backup.historyOf(this.bucket, name).catch(asSourceFailure);
    const entry: Version = (versionId ? history.get(versionId) : latestOf(history)) ?? {};
    const { row, body, currentUntilUs } = entry;
    if (row === undefined) return undefined;
    const { info, version } = decodeVersion(name, row);
    if (version?.kind !== 'object') return undefined;
    // The expiry may be the reason for the restore of a bucket.
    const { deleteAtS: _, ...lasting } = info;
    return {
      info: {
        ...(this.scope === 'cloud' ? info : lasting),
        system: withoutEncryption(info.system),
      },
      storedFields:
        currentUntilUs === undefined
          ? info.system
          : { ...info.system, [currentUntilField]: String(currentUntilUs) },
      isEncrypted: false,
      hasMd5Etag: false,
      read: (offset, length) => fromSource(body ? backup.read(body, { offset, length }) : []),
    };
  }

  private async *entries(range: SourceRange): AsyncGenerator<SourceEntry, void> {
    const { prefix, delimiter, marker, versions } = range;
    const backup = await this.open();
    const base = bucketKey(this.bucket);
    // The byte 1 passes a name's versions, and for the empty name the bucket's own entry.
    let from: string | undefined = compareUtf8(marker, prefix) < 0 ? prefix : `${marker}\u0001`;
    while (from !== undefined) {
      const { value } = await backup.index.scan(base + prefix, base + from).next();
      if (!value) return;
      const { name } = parseObjectKey(value[0]);
      const entries = summariesOf(name, await backup.historyOf(this.bucket, name), versions);
      const cut = delimiter && entries.length > 0 ? name.indexOf(delimiter, prefix.length) : -1;
      const folder = name.slice(0, cut + delimiter.length);
      yield* cut < 0 ? entries : [{ prefix: folder }];
      from = cut < 0 ? `${name}\u0001` : afterPrefix(folder);
    }
  }
}

const latestOf = (history: History) => [...history.values()].find(({ isLatest }) => isLatest);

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
  throw isFailure(cause) ? sourceFailure(messageOf(cause), { cause }) : cause;
}

async function* fromSource<T>(items: AsyncIterable<T> | Iterable<T>): AsyncGenerator<T, void> {
  try {
    yield* items;
  } catch (error) {
    asSourceFailure(error);
  }
}
