/**
 * Point-in-time recovery. The content at a given time is the last base before it plus all entries
 * up to the first timestamp that may cover a later write. If the clock was set back and passed that
 * time twice, the second occurrence counts, so all segments after the base are examined.
 */
import { Failure } from '#common';
import {
  baseSinceUs,
  type HistoryEntry,
  type Manifest,
  nextSegmentOf,
  type Run,
  type VolumeHead,
} from '../head/head.ts';
import { timeEndOf, timeEntry } from '../map/entries.ts';
import type { ManifestLoader } from '../map/manifest-loader.ts';
import { basesOf, closeRuns, runsFrom } from './history.ts';

/** The oldest recoverable time, or undefined without retention. */
export function oldestInstantMs(head: VolumeHead, nowMs: number): number | undefined {
  if ((head.retentionS ?? 0) === 0) return undefined;
  const base = head.history?.[0]?.atUs ?? baseSinceUs(head);
  return Math.max(
    base / 1000,
    (head.keptSinceUs ?? 0) / 1000,
    nowMs - (head.retentionS ?? 0) * 1000,
  );
}

/** `end` is the first segment that is not stored. That segment and later segments are ignored. */
export async function findInstant(
  head: VolumeHead,
  loader: ManifestLoader,
  request: { readonly atMs: number; readonly nowMs: number; readonly end: number },
): Promise<Manifest> {
  const { atMs, nowMs, end } = request;
  const oldest = oldestInstantMs(head, nowMs);
  if (oldest === undefined || atMs < oldest) {
    const message =
      "The requested time is outside the volume's retention period. Choose a time within it";
    throw new Failure('conflict', 'not-in-retention', message, {
      facts: { atMs, oldestMs: oldest ?? nowMs },
    });
  }
  const now: HistoryEntry = {
    atUs: baseSinceUs(head),
    ...(head.checkpoint === undefined ? {} : { checkpoint: head.checkpoint }),
    tail: closeRuns(head.tail, end),
  };
  const bases = basesOf(head, now, { spacingUs: 0, passedUs: nowMs * 1000 });
  const base = (await findBase(bases, loader, request)) ?? now;
  const { checkpoint } = base;
  const tail = await runsUntil(base.tail, loader, atMs);
  return { ...(checkpoint === undefined ? {} : { checkpoint }), tail };
}

/**
 * The last base that began by `atMs`. A base that began while the clock was ahead has too late a
 * date, so the timestamps that were written under it decide.
 */
async function findBase(
  bases: readonly HistoryEntry[],
  loader: ManifestLoader,
  { atMs, nowMs }: { readonly atMs: number; readonly nowMs: number },
): Promise<HistoryEntry | undefined> {
  const index = bases.findLastIndex(({ atUs }) => atUs <= atMs * 1000);
  let base = bases[index];
  if (base === undefined) return undefined;
  const period = { fromMs: base.atUs / 1000, toMs: atMs };
  const later = bases.slice(index + 1);
  let border = nextSegmentOf(base);
  for (const [at, entry] of later.entries()) {
    const limitUs = Math.min(nowMs * 1000, ...later.slice(at + 1).map(({ atUs }) => atUs));
    if (entry.atUs < limitUs) break;
    // A revert's base begins with older segments.
    if (await hasTimestamp(runsFrom(entry.tail, border), loader, period)) base = entry;
    border = Math.max(border, nextSegmentOf(entry));
  }
  return base;
}

async function hasTimestamp(
  runs: readonly Run[],
  loader: ManifestLoader,
  { fromMs, toMs }: { readonly fromMs: number; readonly toMs: number },
): Promise<boolean> {
  for (const run of runs)
    for await (const { entries } of loader.headers(run))
      for (let at = 0; at < entries.count; at++) {
        const endMs = timeEndOf(entries.start(at), entries.sectors(at));
        if (entries.kind(at) === timeEntry && endMs > fromMs && endMs <= toMs) return true;
      }
  return false;
}

async function runsUntil(
  runs: readonly Run[],
  loader: ManifestLoader,
  atMs: number,
): Promise<readonly Run[]> {
  const before: Run[] = [];
  /** The runs up to `atMs`. Set while the scan is among later entries. */
  let known: readonly Run[] | undefined;
  for (const run of runs) {
    for await (const header of loader.headers(run)) {
      const { entries } = header;
      for (let at = 0; at < entries.count; at++) {
        if (entries.kind(at) !== timeEntry) continue;
        if (timeEndOf(entries.start(at), entries.sectors(at)) <= atMs) known = undefined;
        else known ??= [...before, { ...run, end: header.number + 1, entries: at }];
      }
    }
    before.push(run);
  }
  return known ?? before;
}
