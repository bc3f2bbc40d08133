/**
 * Judges all blobs in one merge of sorted lines. The lines of a blob are adjacent, in this order:
 *
 *   ID                                       a row refers to it
 *   ID HASH                                  a primary holds it
 *   ID HASH at DEVICE:ID                     another device holds this replica or fragment
 *   ID HASH since MS CONFIRMATIONS COPY…     the pass before found it unreferenced
 */
import { countJournalsOnce } from '#cluster';
import type { BlobKey } from '#wire';
import type { CursorStore } from '../cursor.ts';
import type { Copy } from './blob-listing.ts';
import { mergeLines } from './line-sorter.ts';
import type { Scratch } from './scratch.ts';
import type { PassState } from './state.ts';

export interface DueBlob extends BlobKey {
  /** Copies on handoffs. */
  readonly strays: readonly Copy[];
}

interface Suspicion {
  readonly sinceMs: number;
  readonly confirmations: number;
}

interface Listed extends BlobKey {
  isStored: boolean;
  readonly isReferenced: boolean;
  strays: string;
  before: Suspicion | undefined;
}

export const blobIdPattern = /^[0-9a-f]{32}(?:[0-9a-f]{6})?$/;
const confirmationsNeeded = 2;

/** Replaces `suspects` and `due` of the state, and sets the counts of the pass. */
export async function findOrphanBlobs(
  scratch: Scratch,
  pass: PassState,
  { graceMs, rest }: { readonly graceMs: number; readonly rest: () => Promise<void> },
): Promise<void> {
  const { state } = scratch;
  const files = [...pass.blobRuns.map(({ file }) => file), state.suspects, state.due];
  const [judged, dueCount] = [new BlobCount(), new BlobCount()];
  const nowMs = scratch.runningMs();
  const confirm = (before: Suspicion | undefined): Suspicion => {
    if (before === undefined) return { sinceMs: nowMs, confirmations: 0 };
    const { sinceMs } = before;
    if (pass.markedMs - sinceMs < graceMs) return { sinceMs, confirmations: 0 };
    return { sinceMs, confirmations: state.isStale ? 1 : before.confirmations + 1 };
  };
  let due: typeof state.due;
  const suspects = await scratch.write(async (addSuspects) => {
    due = await scratch.write(async (addDue) => {
      for await (const blobs of storedBlobs(mergeLines(files.map((file) => scratch.read(file))))) {
        const orphans = blobs
          .filter(({ isReferenced }) => !isReferenced)
          .map((blob) => ({ ...blob, ...confirm(blob.before) }));
        const isDue = ({ confirmations }: Suspicion) => confirmations >= confirmationsNeeded;
        judged.add(blobs);
        dueCount.add(orphans.filter(isDue));
        await addDue(orphans.filter(isDue).map((blob) => lineOf(blob) + blob.strays));
        await addSuspects(orphans.filter((blob) => !isDue(blob)).map(lineOf));
        await rest();
      }
    });
  });
  Object.assign(state, { suspects, due, isStale: false });
  Object.assign(pass, { blobRuns: [], judgedCount: judged.count, dueCount: dueCount.count });
}

export function parseDue(line: string): DueBlob {
  const [id = '', hash, , , , ...strays] = line.split(' ');
  const copyOf = ([device, copyId = '']: string[]) => ({ device: Number(device), id: copyId });
  return { id, hash: Number(hash), strays: strays.map((text) => copyOf(text.split(':'))) };
}

/** Imports the suspects, with their ages, from the cursor in which older releases stored them. */
export async function importSuspects(scratch: Scratch, cursors: CursorStore): Promise<void> {
  const text = await cursors.load('reclaim-suspects');
  if (text !== undefined && scratch.state.epoch === 0) {
    const lines = String(text)
      .split('\n')
      .flatMap((line) => {
        const [id = '', ...fields] = line.split(' ');
        const [hash = -1, ageMs = -1, confirmations = -1] = fields.map(Number);
        // An unreadable line only restarts that blob's grace period.
        const isValid = [hash, ageMs, confirmations].every((n) => Number.isInteger(n) && n >= 0);
        if (!isValid || !blobIdPattern.test(id)) return [];
        return lineOf({ id, hash, sinceMs: scratch.runningMs() - ageMs, confirmations });
      });
    Object.assign(scratch.state, { suspects: await scratch.write((add) => add(lines.sort())) });
    await scratch.save();
  }
  for (const name of ['reclaim-suspects', 'reclaim'])
    if ((await cursors.load(name)) !== undefined) await cursors.save(name, undefined);
}

const lineOf = ({ id, hash, sinceMs, confirmations }: BlobKey & Suspicion): string =>
  `${id} ${hash} since ${sinceMs} ${confirmations}`;

/** Joins the lines of each blob, and leaves out blobs that no device holds. */
async function* storedBlobs(batches: AsyncIterable<string[]>): AsyncGenerator<Listed[], void> {
  let referenced = '';
  let open: Listed | undefined;
  for await (const lines of batches) {
    const blobs: Listed[] = [];
    for (const line of lines) {
      if (!line.includes(' ')) {
        referenced = line;
        continue;
      }
      const [id = '', hashText, kind, first, second] = line.split(' ');
      const hash = Number(hashText);
      if (open?.id !== id || open.hash !== hash) {
        if (open?.isStored === true) blobs.push(open);
        const isReferenced = id === referenced;
        open = { id, hash, isStored: false, isReferenced, strays: '', before: undefined };
      }
      if (kind === 'since') open.before = { sinceMs: Number(first), confirmations: Number(second) };
      else open.isStored = true;
      if (kind === 'at') open.strays += ` ${first}`;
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
