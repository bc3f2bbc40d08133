/**
 * Judges all blobs in one merge of sorted lines. The lines of a blob are adjacent, in this order:
 *
 *   ID                                  a row refers to it
 *   ID HASH at DEVICE:ID                another device holds this replica or fragment
 *   ID HASH condemned MS 0 COPY…        an earlier pass condemned it
 *   ID HASH since MS 0                  an earlier pass suspected it
 *   ID HASH size BYTES                  its primaries hold that much of it
 */
import { assert } from '#common';
import { countJournalsOnce } from '#quorum';
import type { BlobKey } from '#wire';
import type { ReplicatorSettings } from '../../settings.ts';
import type { Copy } from './blob-listing.ts';
import { mergeLines } from './line-sorter.ts';
import type { Scratch } from './scratch.ts';
import type { CollectorState, PassState, SuspectSummary } from './state.ts';

export interface DueBlob extends BlobKey {
  /** Copies on handoffs. */
  readonly strays: readonly Copy[];
}

export interface JudgeParts {
  readonly scratch: Scratch;
  readonly settings: Periods;
  readonly rest: () => Promise<void>;
  /** Called for condemned blobs that a row refers to after all. */
  readonly onRestored: (blobs: readonly BlobKey[]) => void;
}

type Periods = Pick<ReplicatorSettings, 'orphanGraceMs' | 'orphanKeepMs'>;
type PassStart = Pick<PassState, 'startedMs' | 'isShortOfSpace'>;

/** `sinceMs` is the end of the pass that suspected or condemned the blob. */
interface Suspicion {
  readonly isCondemned: boolean;
  readonly sinceMs: number;
}

interface Listed extends BlobKey {
  isStored: boolean;
  readonly isReferenced: boolean;
  strays: string;
  bytes: number;
  before: Suspicion | undefined;
}

export const blobIdPattern = /^[0-9a-f]{32}(?:[0-9a-f]{6})?$/;

/** Whether a pass that starts at this time may condemn a suspect, or delete a condemned blob. */
function hasWaited(
  { isCondemned, sinceMs }: Suspicion,
  pass: PassStart,
  periods: Periods,
): boolean {
  const keepMs = isCondemned && pass.isShortOfSpace !== true ? periods.orphanKeepMs : 0;
  return pass.startedMs - sinceMs >= Math.max(periods.orphanGraceMs, keepMs);
}

/** False if no blob can be condemned or deleted yet. */
export function hasAnyWaited(state: CollectorState, pass: PassStart, periods: Periods): boolean {
  const { summary, suspects, due, isStale } = state;
  if (due !== undefined) return true;
  if (summary === undefined || isStale) return suspects !== undefined;
  return [summary.suspectedMs, summary.condemnedMs].some(
    (sinceMs, at) =>
      sinceMs !== undefined && hasWaited({ isCondemned: at === 1, sinceMs }, pass, periods),
  );
}

/** Replaces `suspects`, `summary` and `due` of the state, and sets the counts of the pass. */
export async function findOrphanBlobs(parts: JudgeParts, pass: PassState): Promise<void> {
  const { scratch, settings, rest, onRestored } = parts;
  const { state } = scratch;
  const files = [...pass.blobRuns.map(({ file }) => file), state.suspects, state.due];
  const [judged, dueCount] = [new BlobCount(), new BlobCount()];
  const summary: SuspectSummary = { condemned: 0 };
  const nowMs = scratch.runningMs();
  const judge = (blob: Listed) => {
    if (blob.before === undefined)
      return { ...blob, isCondemned: false, sinceMs: nowMs, isDue: false };
    const before = state.isStale ? { ...blob.before, isCondemned: false } : blob.before;
    const advances = pass.fenceUs !== undefined && hasWaited(before, pass, settings);
    if (advances && !before.isCondemned)
      return { ...blob, isCondemned: true, sinceMs: nowMs, isDue: false };
    return { ...blob, ...before, isDue: advances };
  };
  let due: typeof state.due;
  const suspects = await scratch.write(async (addSuspects) => {
    due = await scratch.write(async (addDue) => {
      for await (const blobs of storedBlobs(mergeLines(files.map((file) => scratch.read(file))))) {
        const orphans = blobs.filter(({ isReferenced }) => !isReferenced).map(judge);
        const restored = blobs.filter((one) => one.isReferenced && one.before?.isCondemned);
        if (restored.length > 0) onRestored(restored);
        const [deleted, kept] = [
          orphans.filter((one) => one.isDue),
          orphans.filter((one) => !one.isDue),
        ];
        for (const blob of deleted) assertDue(blob, pass, settings);
        judged.add(blobs);
        dueCount.add(deleted);
        for (const one of kept) summarize(summary, one);
        await addDue(deleted.map((blob) => lineOf(blob) + blob.strays));
        await addSuspects(kept.map(lineOf));
        await rest();
      }
    });
  });
  Object.assign(state, { suspects, summary, due, isStale: false });
  Object.assign(pass, { blobRuns: [], judgedCount: judged.count, dueCount: dueCount.count });
}

/** Invariant: a blob is deleted only by the third pass that finds no reference to it. */
function assertDue({ isReferenced, before }: Listed, pass: PassState, periods: Periods): void {
  assert(!isReferenced, 'no row refers to a blob that is due');
  assert(before?.isCondemned === true, 'an earlier pass has condemned a blob that is due');
  const waitedMs = pass.startedMs - before.sinceMs;
  assert(waitedMs >= periods.orphanGraceMs, 'a condemned blob is kept for the grace period');
}

function summarize(
  summary: SuspectSummary,
  { isCondemned, sinceMs, bytes }: Suspicion & Pick<Listed, 'bytes'>,
): void {
  summary.bytes = (summary.bytes ?? 0) + bytes;
  const oldest = isCondemned ? 'condemnedMs' : 'suspectedMs';
  summary[oldest] = Math.min(summary[oldest] ?? Infinity, sinceMs);
  if (isCondemned) summary.condemned += 1;
}

export function parseDue(line: string): DueBlob {
  const [id = '', hash, , , , ...strays] = line.split(' ');
  const copyOf = ([device, copyId = '']: string[]) => ({ device: Number(device), id: copyId });
  return { id, hash: Number(hash), strays: strays.map((text) => copyOf(text.split(':'))) };
}

/** In place of the 0, release 0.4 counted passes, which proved nothing. */
const lineOf = ({ id, hash, isCondemned, sinceMs }: BlobKey & Suspicion): string =>
  `${id} ${hash} ${isCondemned ? 'condemned' : 'since'} ${sinceMs} 0`;

/** Joins the lines of each blob, and leaves out blobs that no device holds. */
async function* storedBlobs(batches: AsyncIterable<string[]>): AsyncGenerator<Listed[], void> {
  let [referenced, previous] = ['', ''];
  let open: Listed | undefined;
  for await (const lines of batches) {
    const blobs: Listed[] = [];
    for (const line of lines) {
      // Invariant: the lines are sorted, or a blob would be judged apart from its reference.
      assert(line >= previous, 'blobs and references are merged in order');
      previous = line;
      if (!line.includes(' ')) {
        referenced = line;
        continue;
      }
      const [id = '', hashText, kind, first] = line.split(' ');
      const hash = Number(hashText);
      if (open?.id !== id || open.hash !== hash) {
        if (open?.isStored === true) blobs.push(open);
        const isReferenced = id === referenced;
        open = { id, hash, isStored: false, isReferenced, strays: '', bytes: 0, before: undefined };
      }
      if (kind === 'since' || kind === 'condemned')
        open.before = { isCondemned: kind === 'condemned', sinceMs: Number(first) };
      else open.isStored = true;
      if (kind === 'at') open.strays += ` ${first}`;
      if (kind === 'size') open.bytes += Number(first);
    }
    yield blobs;
  }
  if (open?.isStored === true) yield [open];
}

/** Applies `countJournalsOnce` across consecutive batches. */
class BlobCount {
  count = 0;
  private last: BlobKey[] = [];

  add(blobs: readonly BlobKey[]): void {
    const joined = [...this.last, ...blobs];
    this.count += countJournalsOnce(joined) - this.last.length;
    this.last = joined.slice(-1);
  }
}
