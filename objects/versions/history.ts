/**
 * What was current under a name at a given time (DESIGN.md).
 *
 * A version is current from its time until that of the next version. Every change that departs from
 * this rule is dated in the name's top entry, by the compare-and-set that commits it.
 */
import type { ObjectContext } from '../context.ts';
import { importedOrderUs } from '../import/origin.ts';
import { isExpired } from '../live-rows.ts';
import { isOrder, orderTimeUs, type PastChange, timeDigits } from '../rows/version-block.ts';
import type { Entry, VersionRow } from './version-rows.ts';
import { byRuleField } from './versioning.ts';

export interface History {
  readonly name: string;
  readonly top: VersionRow | undefined;
  /** Searches the name's entries, the newest first. */
  first(matches: (row: VersionRow) => boolean): Promise<VersionRow | undefined>;
}

export interface PastState {
  /** Undefined if there was no current object, or if the state is `gone` or `unknown`. */
  readonly object: VersionRow | undefined;
  readonly isDeleteMarker: boolean;
  readonly sinceMs: number;
  /** Why the state cannot be restored. `expired`: the object has expired since. */
  readonly obstacle: 'expired' | 'gone' | 'unknown' | undefined;
}

const pastMax = 8;

/** When a version was written, here or at the source of an import. 0 for an ID without a time. */
export function versionTimeUs(order: string): number {
  if (!isOrder(order)) return 0;
  return orderTimeUs(isImported(order) ? order.slice(timeDigits) : order);
}

export const isImported = (order: string): boolean =>
  isOrder(order) && orderTimeUs(order) === importedOrderUs;

/** A write's time is taken just before its order, and an update of metadata moves it later. */
export function createdUs({ version: { order }, info }: Entry): number {
  // In an asynchronous bucket, the order of a rule's marker has the time of the version it hides.
  if (byRuleField in info.system) return info.modifiedUs;
  return Math.min(versionTimeUs(order), isImported(order) ? Infinity : info.modifiedUs);
}

const msOf = (us: number) => Math.floor(us / 1000);
const isObject = ({ version }: Entry) => version.kind === 'object';
const becoming = (atUs: number, entry: Entry): PastChange => {
  const { order, restored } = entry.version;
  if (!isObject(entry)) return [atUs, 'none', order];
  return restored ? [atUs, 'current', order, true] : [atUs, 'current', order];
};

/** With `skipsDeletions`, returns the last remaining object that was current until then. */
export async function currentAt(
  context: ObjectContext,
  history: History,
  atMs: number,
  { skipsDeletions = false } = {},
): Promise<PastState> {
  const changes = await changesOf(context, history);
  const counts = (entry: Entry) => !skipsDeletions || isObject(entry);
  let entry = await history.first((row) => msOf(createdUs(row)) <= atMs && counts(row));
  let change = entry && becoming(createdUs(entry), entry);
  for (const recorded of changes.toReversed()) {
    const [atUs, what, order] = recorded;
    if (what === 'unknown' || msOf(atUs) > atMs || atUs < (change?.[0] ?? 0)) continue;
    const isNamed = order !== undefined && what !== 'expired';
    const named = isNamed ? await history.first((row) => row.version.order === order) : undefined;
    if (skipsDeletions && !(named && isObject(named))) continue;
    [entry, change] = [named, recorded];
    break;
  }
  const [sinceUs = 0, what = 'none'] = change ?? [];
  const object = entry && isObject(entry) ? entry : undefined;
  const isDeleteMarker = entry?.version.kind === 'marker';
  const state = { object, isDeleteMarker, sinceMs: msOf(sinceUs), obstacle: undefined };
  const isUnknown = changes.some(
    ([fromUs, kind, untilUs]) => kind === 'unknown' && msOf(fromUs) <= atMs && atMs < msOf(untilUs),
  );
  // A write without versioning leaves no trace of the object that it replaces.
  if (isUnknown || (change === undefined && (await history.first((row) => row.version.isNull))))
    return { ...state, object: undefined, obstacle: 'unknown' };
  if (object === undefined)
    return what === 'gone' || what === 'current' ? { ...state, obstacle: 'gone' } : state;
  const hasExpired = changes.some(
    ([atUs, kind, order]) =>
      kind === 'expired' && order === object.version.order && atUs >= sinceUs,
  );
  return hasExpired ? { ...state, obstacle: 'expired' } : state;
}

async function changesOf(context: ObjectContext, history: History): Promise<PastChange[]> {
  const { top } = history;
  if (top === undefined) return [];
  // Release 0.5.0 did not record whether an absence followed an expiry.
  const isUndated = top.version.kind === 'absence' && top.past === undefined;
  const hidden = isUndated ? await history.first(isObject) : undefined;
  if (hidden !== undefined) return [[createdUs(top), 'expired', hidden.version.order]];
  return withExpiry(context, top, recordedIn(top));
}

function recordedIn(top: VersionRow): PastChange[] {
  const { past = [], version, stored } = top;
  if (!(version.restored || version.hasCopy) || past.at(-1)?.[2] === version.order)
    return [...past];
  // Release 0.5.0 has made the version current again, at the latest when this row was written.
  const latestUs = Math.max(stored.version.timeUs, afterUs(past, top));
  return [...past, [createdUs(top), 'unknown', latestUs], becoming(latestUs, top)];
}

function withExpiry(context: ObjectContext, top: VersionRow, changes: PastChange[]): PastChange[] {
  if (!isExpired(context, top.info)) return changes;
  const atUs = Math.max((top.info.deleteAtS ?? 0) * 1_000_000, afterUs(changes, top));
  return [...changes, [atUs, 'expired', top.version.order]];
}

/** A time later than the entry and all the changes, whatever the clock shows. */
const afterUs = (changes: readonly PastChange[], entry: Entry): number =>
  1 + Math.max(createdUs(entry), ...changes.map(([atUs]) => atUs));

interface Change {
  readonly top: Entry;
  readonly deleted: readonly Entry[];
  readonly inserted?: Entry;
}

/** The `past` of the next top entry. */
export function pastAfter(
  context: ObjectContext,
  top: VersionRow | undefined,
  { top: next, deleted, inserted }: Change,
): PastChange[] | undefined {
  if (top === undefined || next.version.kind === 'none') return undefined;
  const { order } = next.version;
  const leaves = top.version.order !== order;
  const changes = leaves ? withExpiry(context, top, recordedIn(top)) : recordedIn(top);
  for (const entry of deleted)
    if (entry.version.order !== order && entry.version.order !== inserted?.version.order)
      changes.push([
        createdUs(entry),
        isObject(entry) || mayBeOutranked(entry, top) ? 'gone' : 'none',
      ]);
  changes.sort(([one], [other]) => one - other);
  const [lastUs = Number.NEGATIVE_INFINITY, , lastOrder] = changes.at(-1) ?? [];
  // An entry that was read from a row is not new. An absence is dated to distinguish it from the
  // absences of earlier releases.
  const isUndated = leaves && ('stored' in next || next.version.kind === 'absence');
  if (isUndated || (lastUs >= createdUs(next) && lastOrder !== order))
    changes.push(becoming(Math.max(context.clock.latestUs(), afterUs(changes, top)), next));
  return changes.length === 0 ? undefined : bounded(changes);
}

/** An earlier write in another region may have kept a rule's marker from ever being current. */
const mayBeOutranked = (entry: Entry, top: Entry): boolean =>
  entry.version.order !== top.version.order &&
  createdUs(entry) > versionTimeUs(entry.version.order);

/** By when the rollbacks in the unknown period had ended. 0 if the period had no rollback. */
export const forgottenRollbackEndUs = (past: readonly PastChange[]): number =>
  Math.max(0, ...past.map((change) => (change[1] === 'unknown' ? (change[3] ?? 0) : 0)));

/** Replaces the oldest changes by the period that they affected. */
function bounded(changes: PastChange[]): PastChange[] {
  if (changes.length <= pastMax) return changes;
  const kept = changes.slice(1 - pastMax);
  let [fromUs, untilUs] = [Number.POSITIVE_INFINITY, kept[0]?.[0] ?? 0];
  let rollbackEndUs = 0;
  for (const [at, change] of changes.slice(0, 1 - pastMax).entries()) {
    const [atUs, what, detail, rollback] = change;
    fromUs = Math.min(fromUs, what === 'expired' ? versionTimeUs(detail ?? '') : atUs);
    if (what === 'unknown') untilUs = Math.max(untilUs, detail);
    const endUs = rollback === true ? changes[at + 1]?.[0] : rollback;
    rollbackEndUs = Math.max(rollbackEndUs, endUs ?? 0);
  }
  const period = [fromUs, 'unknown', untilUs] as const;
  return [rollbackEndUs === 0 ? period : [...period, rollbackEndUs], ...kept];
}
