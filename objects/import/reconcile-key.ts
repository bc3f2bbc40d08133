/**
 * Makes one key's imported versions equal to the source's.
 *
 * Invariant: versions are copied newest first, so a key's newest local object is its current
 * version, and reading that version needs no source.
 */
import { isDeepStrictEqual } from 'node:util';
import { isFailure } from '#common';
import { checkHandoffsIfNeeded } from '../check-handoffs.ts';
import { ruleNoLongerApplies } from '../conditions.ts';
import { checkName } from '../live-rows.ts';
import type { ObjectInfo } from '../object-service.ts';
import { publicVersionId, type RowVersion } from '../rows/version-block.ts';
import { updateObject } from '../update-object.ts';
import { NameVersions } from '../versions/name-versions.ts';
import { type Entry, entryWithoutBody } from '../versions/version-rows.ts';
import { versioningOf } from '../versions/versioning.ts';
import type { ActiveImport } from './active-import.ts';
import { deletedVersions } from './deletion-records.ts';
import { download, type Throttle } from './download.ts';
import { isChangedAtSource, type SourceObject, sourceFailure } from './import-service.ts';
import {
  importedTimeUs,
  isReplaceable,
  isRestoreId,
  listedDigest,
  originFor,
  originOf,
  withOrigin,
} from './origin.ts';
import {
  findAtSource,
  type History,
  historyOf,
  type OrderedVersion,
  type SourceKey,
} from './source-keys.ts';
import { swapCopy } from './swap-copy.ts';

export interface ReconcileOptions {
  /** Stops after this version. */
  readonly through?: string | undefined;
  /** The version `through`, if the caller has just looked it up. */
  readonly found?: SourceObject | undefined;
  /** Also compares what listings do not show: metadata, tags and locks. */
  readonly verifies?: boolean;
  readonly throttle?: Throttle;
  /** False if the key had no deletion record a moment ago. Each write checks that again. */
  readonly hasDeletions?: boolean;
}

interface Outcome {
  /** The versions that the source has, which may be more than it listed. */
  readonly history: History;
  readonly differences: number;
  readonly superseded: number;
}

const attemptsMax = 5;

export async function localVersions(
  { context, container }: ActiveImport,
  name: string,
): Promise<ReadonlyMap<string, Entry>> {
  const versions = await NameVersions.read(context, { container, name }, false);
  const rows = versioningOf(container) === 'off' ? [versions.head ?? []].flat() : versions.all();
  const byId = new Map<string, Entry>();
  for await (const row of rows) byId.set(publicVersionId(row.version), row);
  return byId;
}

/** Starts over when the source changes the object during its download. */
export async function reconcileKey(
  active: ActiveImport,
  key: SourceKey,
  options: ReconcileOptions,
): Promise<Outcome> {
  const { name } = key;
  let [history, sourceObject] = [key.history, options.found];
  for (let attempt = 1; ; attempt++) {
    try {
      return await reconcileOnce(active, { name, history }, { ...options, found: sourceObject });
    } catch (error) {
      if (!isChangedAtSource(error) || attempt === attemptsMax) throw error;
    }
    [history, sourceObject] = [await historyOf(active, name), undefined];
  }
}

async function reconcileOnce(
  active: ActiveImport,
  { name, history: listed }: SourceKey,
  options: ReconcileOptions,
): Promise<Outcome> {
  checkName(name);
  const [local, deleted] = await Promise.all([
    localVersions(active, name),
    options.hasDeletions === false ? new Set<string>() : deletedVersions(active, name),
  ]);
  // The listing may be older than the copies, so it is reread before any copy is replaced or
  // removed.
  const history =
    outdated(active, local, listed).length > 0 ? await historyOf(active, name) : listed;
  let [differences, superseded] = [0, 0];
  for (const version of history) {
    const old = local.get(version.versionId);
    if (deleted.has(version.versionId) || (old && !isReplaceable(old.info, active.config.id)))
      superseded += 1;
    else {
      const differed = await unlessLocked(reconcileVersion(active, { version, old }, options));
      if (differed === 'locked') superseded += 1;
      else if (differed) differences += 1;
    }
    if (version.versionId === options.through) return { history, differences, superseded };
  }
  const retained = new Set([...history.map(({ versionId }) => versionId), ...deleted]);
  const unlisted = outdated(active, local, history).filter(([id]) => !retained.has(id));
  for (const [versionId, old] of await withoutHidden(active, { name, history }, unlisted)) {
    const removal = swapCopy(active, { name, versionId, old, next: undefined });
    if ((await unlessLocked(removal)) !== 'locked') differences += 1;
  }
  return { history, differences, superseded };
}

/**
 * MinIO lists no version of `a/b` while an object `a` exists. So a copy stays if the source still
 * serves it by its ID, and then so do the key's delete markers, for which nothing is served.
 */
async function withoutHidden(
  active: ActiveImport,
  { name, history }: SourceKey,
  unlisted: readonly [string, Entry][],
): Promise<readonly [string, Entry][]> {
  const served = new Set<string>();
  for (const [id, { version }] of active.config.hasVersions ? unlisted : [])
    if (version.kind !== 'marker' && (await active.source.find(name, id))?.info.versionId === id)
      served.add(id);
  if (served.size === 0) return unlisted;
  // No copy may cover the source's current version.
  const ids = [...(await localVersions(active, name)).keys()];
  const covering = new Set(ids.slice(0, ids.indexOf(history[0]?.versionId ?? '') + 1));
  return unlisted.filter(
    ([id, { version }]) => covering.has(id) || (version.kind !== 'marker' && !served.has(id)),
  );
}

/** A locked copy stays as it is, whatever has happened to its version at the source. */
async function unlessLocked<T>(change: Promise<T>): Promise<T | 'locked'> {
  try {
    return await change;
  } catch (error) {
    if (isFailure(error) && error.code === 'version-locked') return 'locked';
    throw error;
  }
}

/** The copies of this import that are missing from the source's history. */
function outdated(
  { config }: ActiveImport,
  local: ReadonlyMap<string, Entry>,
  history: History,
): [string, Entry][] {
  const listed = new Set(history.map(listedDigest));
  return [...local].filter(([, { info }]) => {
    const origin = originOf(info);
    return origin?.importId === config.id && !listed.has(origin.listed);
  });
}

interface Pair {
  readonly version: OrderedVersion;
  readonly old: Entry | undefined;
}

/** False if the copy was equal already. */
async function reconcileVersion(
  active: ActiveImport,
  pair: Pair,
  options: ReconcileOptions,
): Promise<boolean> {
  const { version, old } = pair;
  const { name, versionId, modifiedUs } = version;
  // Replication rules select a restored version as they did before.
  const copiedUs = () =>
    isRestoreId(active.config.id) ? undefined : active.context.clock.latestUs();
  const before = old && originOf(old.info);
  const isListedAlike = before?.listed === listedDigest(version);
  if (isListedAlike && (version.isDeleteMarker || !options.verifies)) return false;
  // A write from before the import may have been handed off.
  if (old === undefined)
    await checkHandoffsIfNeeded(active.context, { container: active.container, name });
  if (version.isDeleteMarker) {
    const marker = entryWithoutBody(name, rowVersionOf(pair), version.markerFields);
    const info = withOrigin(
      { ...marker.info, modifiedUs },
      originFor(active.config.id, version, marker.info),
      copiedUs(),
    );
    await swapCopy(active, { name, versionId, old, next: { ...marker, info } });
    return true;
  }
  const prefetched = old === undefined && versionId === options.through ? options.found : undefined;
  const object = prefetched ?? (await findAtSource(active, version));
  if (object === undefined) {
    if (isListedAlike) return false;
    if (!(await historyOf(active, name)).some((now) => now.versionId === versionId)) return true;
    throw sourceFailure(
      `The source lists ${name} but does not serve it. Repair or delete it there`,
    );
  }
  const origin = originFor(active.config.id, version, object.info);
  const isSameContent = isListedAlike && before?.content === origin.content;
  if (isSameContent && before?.fields === origin.fields) return false;
  const { deleteAtS } = object.info;
  if (deleteAtS !== undefined)
    await active.host.scheduleExpiry({ container: active.container, name }, deleteAtS);
  if (old && isSameContent && object.storedFields === undefined) {
    const changed = { ...object.info, modifiedUs: old.info.modifiedUs };
    const info = withOrigin(changed, origin, importedTimeUs(old.info));
    if (await updateFields(active, old, info)) return true;
  }
  const stored = await download(active, object, options.throttle);
  const info = withOrigin(stored.info, origin, copiedUs());
  const next = { ...stored, info, version: rowVersionOf(pair) };
  await swapCopy(active, { name, versionId, old, next });
  return true;
}

function rowVersionOf({ version: { versionId, order, isDeleteMarker }, old }: Pair): RowVersion {
  const isNull = versionId === 'null';
  // One change cannot remove and add the same order.
  const neighbour = order.slice(0, -1) + (order.endsWith('0') ? '1' : '0');
  return {
    order: order === old?.version.order ? neighbour : order,
    isNull,
    kind: isDeleteMarker ? 'marker' : 'object',
    foreignId: isNull ? undefined : versionId,
  };
}

/** False if the copy has expired, or a client has changed or deleted it. */
async function updateFields(
  { context, container }: ActiveImport,
  old: Entry,
  info: ObjectInfo,
): Promise<boolean> {
  const change = (present: ObjectInfo) => {
    if (!isDeepStrictEqual(originOf(present), originOf(old.info))) throw ruleNoLongerApplies();
    return info;
  };
  const options = { versionId: publicVersionId(old.version), keepModified: true };
  try {
    await updateObject(context, { container, name: info.name }, change, options);
    return true;
  } catch (error) {
    if (isFailure(error, 'missing') || (isFailure(error) && error.code === 'condition-failed'))
      return false;
    throw error;
  }
}
