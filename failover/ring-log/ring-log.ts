/**
 * The controller's database as a snapshot and a chain of entries in the ring.
 *
 *  1. Opening raises the head's epoch by compare-and-set, which fences every earlier writer. An
 *     older term is refused.
 *  2. A local copy that is behind the head is rebuilt.
 *  3. An append stores the entry with its predecessor's position, and then moves the head to the
 *     entry unless the writer is fenced.
 *
 * A failed append may still have moved the head. The next entry has the same predecessor, and so
 * supersedes the failed entry.
 */
import { buffer } from 'node:stream/consumers';
import { Failure, isFailure } from '#common';
import { type LogHead, type LogRows, positionOf } from './log-rows.ts';

/** The database on this machine. */
export interface LocalCopy {
  /** Undefined if there is no usable copy; empty if the copy was never logged. */
  position(): Promise<string | undefined>;
  setPosition(position: string): Promise<void>;
  /** Passes a consistent image to `store`, and returns the image's position. */
  snapshot(
    store: (content: AsyncIterable<Buffer> | Iterable<Buffer>) => Promise<void>,
  ): Promise<string>;
  rebuild(
    snapshot: AsyncIterable<Buffer>,
    entries: readonly Buffer[],
    position: string,
  ): Promise<void>;
}

export interface OpenOptions {
  readonly term: number;
  /** The local copy was restored from a backup, and replaces the log. */
  readonly isRestored: boolean;
}

/** These limits bound the time and memory of a takeover. */
const entriesMax = 2_000;
const entryBytesMax = 16 * 1024 ** 2;

export class RingLog {
  private readonly rows: LogRows;
  private readonly copy: LocalCopy;
  private readonly opened: LogHead;
  private last: string;
  private sequence = 0;
  private trimmed = { id: '', position: '' };
  /** The entries since the snapshot. Unknown after opening, so a new snapshot is due. */
  private backlog = { entries: entriesMax, bytes: 0 };

  private constructor(rows: LogRows, copy: LocalCopy, opened: LogHead) {
    this.rows = rows;
    this.copy = copy;
    this.opened = opened;
    this.last = opened.last;
  }

  static async open(
    rows: LogRows,
    copy: LocalCopy,
    { term, isRestored }: OpenOptions,
  ): Promise<RingLog> {
    const head = await rows.updateHead((present) => {
      if (present.term > term) throw fenced(present);
      return { ...present, term, epoch: present.epoch + 1 };
    });
    const log = new RingLog(rows, copy, head);
    const position = await copy.position();
    // A copy is ahead only after the ring has lost rows.
    if (
      position !== undefined &&
      (isRestored || head.snapshot === undefined || position > head.last)
    )
      await log.replaceLog();
    else if (head.snapshot === undefined) throw noLog();
    else if (position !== head.last) {
      const entries = await readChain(rows, { from: head.snapshot.position, to: head.last });
      await copy.rebuild(rows.read('snapshot', head.snapshot.id), entries, head.last);
    }
    return log;
  }

  nextPosition(): string {
    return positionOf(this.opened.term, this.opened.epoch, ++this.sequence);
  }

  async append(position: string, entry: Buffer): Promise<void> {
    await this.rows.write('entry', position, [Buffer.from(`${this.last}\n`), entry]);
    this.backlog.entries++;
    this.backlog.bytes += entry.length;
    await this.moveHead({ last: position });
  }

  committed(position: string): void {
    this.last = position;
  }

  get needsCompaction(): boolean {
    return this.backlog.entries >= entriesMax || this.backlog.bytes >= entryBytesMax;
  }

  /** Stores a snapshot and deletes what it replaces. Appends continue meanwhile. */
  async compact(): Promise<void> {
    const { entries, bytes } = this.backlog;
    const snapshot = await this.storeSnapshot();
    await this.moveHead({ snapshot });
    this.backlog = { entries: this.backlog.entries - entries, bytes: this.backlog.bytes - bytes };
    await this.rows.delete('snapshot', { from: this.trimmed.id, to: snapshot.id });
    await this.rows.delete('entry', { from: this.trimmed.position, to: snapshot.position });
    this.trimmed = snapshot;
  }

  private async replaceLog(): Promise<void> {
    this.last = this.nextPosition();
    await this.copy.setPosition(this.last);
    await this.moveHead({ snapshot: await this.storeSnapshot(), last: this.last });
    this.backlog.entries = 0;
  }

  private async storeSnapshot(): Promise<{ id: string; position: string }> {
    const id = this.nextPosition();
    try {
      const position = await this.copy.snapshot((content) =>
        this.rows.write('snapshot', id, content),
      );
      return { id, position };
    } catch (error) {
      // Repeated attempts must not fill the devices' reserve.
      await this.rows.delete('snapshot', { from: id, to: `${id}0` });
      throw error;
    }
  }

  private async moveHead(change: Partial<LogHead>): Promise<void> {
    await this.rows.updateHead((head) => {
      if (head.epoch !== this.opened.epoch || head.term !== this.opened.term) throw fenced(head);
      return { ...head, ...change };
    });
  }
}

/** Fences the log's writer, and returns a new, unique term. */
export async function takeLogTerm(rows: LogRows, above: number): Promise<number> {
  const head = await rows.updateHead((present) => {
    if (present.snapshot === undefined) throw noLog();
    return { ...present, term: Math.max(present.term, above) + 1 };
  });
  return head.term;
}

/**
 * After the ring has lost rows: moves the head to the newest entry whose chain is complete. Returns
 * the number of later entries, which are dropped.
 */
export async function salvageLog(rows: LogRows): Promise<number> {
  const head = await rows.findHead();
  if (head?.snapshot === undefined) return 0;
  let last = head.snapshot.position;
  const intact = new Set([last]);
  const ids = (await rows.ids('entry')).filter((id) => id > last && id < head.last);
  if (head.last > last) ids.push(head.last);
  for (const id of ids) {
    const entry = await readEntry(rows, id).catch((error: unknown) => {
      if (!isFailure(error, 'corrupt')) throw error;
    });
    if (entry === undefined || !intact.has(entry.previous)) continue;
    intact.add(id);
    last = id;
  }
  await rows.updateHead((present) => ({ ...present, epoch: present.epoch + 1, last }));
  return ids.filter((id) => id > last).length;
}

/** Deletes the log after the database has moved to PostgreSQL. */
export async function dropLog(rows: LogRows): Promise<void> {
  await rows.updateHead(({ term, epoch }) => ({ term, epoch: epoch + 1, last: '' }));
  for (const kind of ['snapshot', 'entry'] as const) await rows.delete(kind, { from: '', to: '~' });
}

async function readChain(
  rows: LogRows,
  { from, to }: { from: string; to: string },
): Promise<Buffer[]> {
  const entries: Buffer[] = [];
  for (let position = to; position !== from;) {
    const { previous, content } = await readEntry(rows, position);
    entries.push(content);
    position = previous;
  }
  return entries.reverse();
}

async function readEntry(
  rows: LogRows,
  position: string,
): Promise<{ previous: string; content: Buffer }> {
  const bytes = await buffer(rows.read('entry', position));
  const end = bytes.indexOf('\n');
  return { previous: bytes.toString('utf8', 0, end), content: bytes.subarray(end + 1) };
}

const fenced = ({ term }: LogHead): Failure =>
  new Failure(
    'busy',
    'controller-deposed',
    `Another controller has taken over in term ${term}. Retry the request`,
  );

const noLog = (): Failure =>
  new Failure(
    'missing',
    'no-database-log',
    'The ring has no copy of the control plane database. Start the previous controller, or restore a backup',
  );
