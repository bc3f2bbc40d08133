/** The earlier bases that a head retains for point-in-time recovery. */
import { farAheadUs } from '#common';
import {
  baseSinceUs,
  type CheckpointRef,
  type HistoryEntry,
  historyMax,
  type Manifest,
  manifestsOf,
  nextSegmentOf,
  type Run,
  runsMax,
  type VolumeHead,
} from '../head/head.ts';
import { headNeeds } from './pin-set.ts';

/** Merges adjacent runs of the same volume and epoch, unless the first is truncated. */
export function joinRuns(runs: readonly Run[]): Run[] {
  const joined: Run[] = [];
  for (const run of runs) {
    if (run.end === run.first) continue;
    const last = joined.at(-1);
    const follows =
      last !== undefined &&
      last.epoch === run.epoch &&
      last.volume === run.volume &&
      last.end === run.first &&
      last.entries === undefined;
    if (follows) joined[joined.length - 1] = { ...last, ...run, first: last.first };
    else joined.push(run);
  }
  return joined;
}

/** The runs up to segment `end` (exclusive), all closed. */
export function closeRuns(runs: readonly Run[], end: number): Run[] {
  const closed: Run[] = [];
  for (const run of runs) {
    if (run.first >= end) break;
    closed.push({ ...run, end: Math.min(run.end ?? end, end) });
  }
  return joinRuns(closed);
}

export function runsFrom(runs: readonly Run[], first: number): Run[] {
  return runs.flatMap((run) => {
    if (run.end !== undefined && run.end <= first) return [];
    return [{ ...run, first: Math.max(run.first, first) }];
  });
}

/**
 * Closes the open run at `border`, and continues it there. All segments before `border` must be
 * stored.
 */
export function withRunClosed(head: VolumeHead, border: number): VolumeHead {
  const last = head.tail.at(-1);
  if (last === undefined || last.first >= border) return head;
  return { ...head, tail: [...closeRuns(head.tail, border), ...runsFrom([last], border)] };
}

export interface NewBase {
  readonly manifest: Manifest;
  /** The segment at which the previous base ends. */
  readonly next: number;
  readonly nowUs: number;
  /** A time that has certainly passed, from which the retention is counted back. */
  readonly passedUs: number;
  /** The content that a revert abandons. Unset for a checkpoint, which lists those segments. */
  readonly abandons?: Manifest;
}

/** Replaces the head's base. The old base joins the history, or its checkpoint is retired. */
export function rebase(head: VolumeHead, base: NewBase): VolumeHead {
  const { checkpoint: old, history: _before, abandoned = [], ...rest } = head;
  const { passedUs, manifest, abandons } = base;
  const isConfirmed = passedUs >= base.nowUs;
  // A clock that is behind must not make the old base look expired.
  const nowUs = isConfirmed ? base.nowUs : Math.max(base.nowUs, baseSinceUs(head));
  // A time in the future would keep its entry, and every later entry, until that date.
  const corrected = (atUs: number) => (isConfirmed && atUs > nowUs + farAheadUs ? nowUs : atUs);
  const left = abandons === undefined ? [] : [...abandoned, abandons];
  const entry: HistoryEntry = {
    atUs: baseSinceUs(head),
    ...(old === undefined ? {} : { checkpoint: old }),
    tail: closeRuns(head.tail, base.next),
  };
  const retention = (head.retentionS ?? 0) * 1e6;
  const all = basesOf(head, entry, { spacingUs: retention / historyMax, passedUs });
  const dated = all.map((one) => ({ ...one, atUs: corrected(one.atUs) }));
  const history = retention === 0 ? [] : prune(dated, nowUs, passedUs - retention);
  const fresh: VolumeHead = {
    ...rest,
    ...manifest,
    ...(rest.keptSinceUs === undefined ? {} : { keptSinceUs: corrected(rest.keptSinceUs) }),
    sinceUs: nowUs,
    ...some('history', history),
    ...some('abandoned', left),
  };
  return retiring(head, fresh);
}

/** When the oldest base expires. Undefined without history. */
export function historyExpiryUs(head: VolumeHead): number | undefined {
  const { history = [], retentionS = 0 } = head;
  if (history.length === 0) return undefined;
  return retentionS === 0 ? 0 : (history[1]?.atUs ?? baseSinceUs(head)) + retentionS * 1e6;
}

/** Drops the bases that ended more than the retention period before `passedUs`. */
export function withoutExpired(head: VolumeHead, passedUs: number): VolumeHead {
  const { history = [], ...rest } = head;
  const retention = (head.retentionS ?? 0) * 1e6;
  const left = retention === 0 ? [] : prune(history, baseSinceUs(head), passedUs - retention);
  return retiring(head, { ...rest, ...some('history', left) });
}

/** Retires the checkpoints that `head` refers to and `fresh` does not. */
function retiring(head: VolumeHead, fresh: VolumeHead): VolumeHead {
  const { retired = [] } = head;
  const candidates = manifestsOf(head).map(({ checkpoint }) => checkpoint);
  const unreferenced = candidates.filter(
    (one): one is CheckpointRef =>
      one !== undefined && one.volume === undefined && !headNeeds(fresh, one),
  );
  return { ...fresh, ...some('retired', [...retired, ...unreferenced]) };
}

function some<K extends string, T>(name: K, list: readonly T[]): { [k in K]?: readonly T[] } {
  return list.length === 0 ? {} : ({ [name]: list } as { [k in K]: readonly T[] });
}

/**
 * The history with `entry`, the present base. `entry` is merged into the last entry if it follows
 * within `spacingUs`, or if that entry's time may be a wrong date, which no request would select.
 */
export function basesOf(
  { history: before = [], abandoned = [], retentionS = 0 }: VolumeHead,
  entry: HistoryEntry,
  { spacingUs, passedUs }: { readonly spacingUs: number; readonly passedUs: number },
): HistoryEntry[] {
  const last = before.at(-1);
  // After a revert the base does not continue the earlier runs, even if their numbers meet.
  if (last === undefined || abandoned.length > 0 || !continues(last, entry))
    return [...before, entry];
  // The time may stay unconfirmed for months, and an entry expires only as a whole.
  const isLastCurrent =
    last.atUs <= passedUs + farAheadUs && last.atUs > passedUs - retentionS * 1e6;
  const isDoubtful = entry.atUs > passedUs + farAheadUs && isLastCurrent;
  if (Math.abs(entry.atUs - last.atUs) >= spacingUs && !isDoubtful) return [...before, entry];
  return [...before.slice(0, -1), { ...last, tail: joinRuns([...last.tail, ...entry.tail]) }];
}

function continues(last: HistoryEntry, { checkpoint }: HistoryEntry): boolean {
  return nextSegmentOf(last) === checkpoint?.next && checkpoint.volume === undefined;
}

/** Drops entries that ended before `oldestUs`, and the oldest entries beyond the limits. */
function prune(entries: readonly HistoryEntry[], nowUs: number, oldestUs: number): HistoryEntry[] {
  const retained = entries.filter((_entry, at) => (entries[at + 1]?.atUs ?? nowUs) > oldestUs);
  while (retained.length > 2 * historyMax || runsOf(retained) > runsMax) retained.shift();
  return retained;
}

function runsOf(entries: readonly HistoryEntry[]): number {
  return entries.reduce((sum, entry) => sum + entry.tail.length, 0);
}
