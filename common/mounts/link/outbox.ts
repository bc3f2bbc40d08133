/**
 * Decides which of a link's requests are sent, and when:
 *   1. A change waits while an overlapping change is unanswered, so answers show the order of
 *      effects.
 *   2. With write-back, an answered change is kept until a flush that was sent later succeeds.
 *   3. A new connection first gets the kept changes. Once those are answered, it gets the rest.
 *   4. The outbox flushes by itself when it keeps much, and sends no change while it is full.
 */

import { command } from '../../nbd/protocol.ts';
import { requestHeader } from '../../nbd/request-header.ts';
import { containedSectors } from '../../nbd/sectors.ts';
import { Unflushed } from './unflushed.ts';

/** The link replaces the cookie in its header. */
export interface LinkRequest {
  readonly header: Buffer;
  readonly data: readonly Buffer[];
  answer(error: number, data?: readonly Buffer[]): void;
}

export interface Entry {
  readonly request: LinkRequest;
  readonly type: number;
  readonly offset: number;
  readonly length: number;
  /** Set for the requests that the outbox has made itself. They must not fail. */
  readonly purpose: 'resend' | 'flush' | undefined;
  /** For a flush, the mark of the changes that it covers. */
  mark: number;
}

interface Line {
  send(request: LinkRequest): void;
  /** The gateway answers changes from memory. */
  readonly isWriteBack: boolean;
}

export const flushBytes = 32 * 2 ** 20;
export const keptBytesMax = 2 * flushBytes;
/** As many as a gateway starts by default. It also bounds the search for an overlap. */
const changesSentMax = 256;

const isChange = (type: number): boolean =>
  type === command.write || type === command.trim || type === command.writeZeroes;

function entryOf(request: LinkRequest, purpose?: Entry['purpose']): Entry {
  const { header } = request;
  const offset = header.readUInt32BE(16) * 2 ** 32 + header.readUInt32BE(20);
  const [type, length] = [header.readUInt16BE(6), header.readUInt32BE(24)];
  return { request, type, offset, length, purpose, mark: 0 };
}

export class Outbox {
  private readonly unflushed = new Unflushed();
  /** By cookie, in the order of sending. */
  private readonly sent = new Map<number, Entry>();
  private readonly changesSent = new Set<Entry>();
  /** The sender limits the number of changes. Reads and flushes pass the changes that wait. */
  private changes: Entry[] = [];
  private others: Entry[] = [];
  private line: Line | undefined;
  private lastCookie = 0;
  private resendsUnanswered = 0;
  private isFlushing = false;

  get isAwaitingAnswer(): boolean {
    return this.sent.size > 0;
  }

  get keptBytes(): number {
    return this.unflushed.bytes;
  }

  submit(request: LinkRequest): void {
    this.enqueue(entryOf(request));
    this.sendReady();
  }

  /** Does nothing without kept changes, or while its last flush is unanswered. */
  flush(): void {
    if (this.isFlushing || this.unflushed.bytes === 0) return;
    this.isFlushing = true;
    const header = requestHeader({ type: command.flush });
    this.enqueue(entryOf({ header, data: [], answer: () => {} }, 'flush'));
    this.sendReady();
  }

  connect(line: Line): void {
    this.line = line;
    const kept = this.unflushed.newest();
    this.resendsUnanswered = kept.length;
    for (const { offset, length, data } of kept) {
      const type = data === undefined ? command.writeZeroes : command.write;
      const header = requestHeader({ type, offset, length });
      this.send(entryOf({ header, data: data ?? [], answer: () => {} }, 'resend'));
    }
    this.sendReady();
  }

  disconnect(): void {
    this.line = undefined;
    for (const entry of this.takeAll()) if (entry.purpose !== 'resend') this.enqueue(entry);
  }

  /** For a link that has ended. The kept changes are never sent again. */
  failAll(error: number): void {
    this.unflushed.dropBefore(this.unflushed.mark);
    for (const { request } of this.takeAll()) request.answer(error);
  }

  find(cookie: number): Entry | undefined {
    return this.sent.get(cookie);
  }

  complete(entry: Entry, error: number, data?: readonly Buffer[]): void {
    const { request, type, purpose } = entry;
    this.sent.delete(request.header.readUInt32BE(12));
    this.changesSent.delete(entry);
    if (purpose === 'flush') this.isFlushing = false;
    if (purpose === 'resend') this.resendsUnanswered--;
    else if (error === 0 && type === command.flush) this.unflushed.dropBefore(entry.mark);
    else if (error === 0 && isChange(type)) this.keep(entry);
    request.answer(error, data);
    if (this.unflushed.bytes >= flushBytes) this.flush();
    this.sendReady();
  }

  private keep({ type, offset, length, request }: Entry): void {
    // A durable change must still hide the older changes that are kept.
    if (this.line?.isWriteBack !== true && this.unflushed.bytes === 0) return;
    const { start, bytes } =
      type === command.trim ? containedSectors(offset, length) : { start: offset, bytes: length };
    const data = type === command.write ? request.data : undefined;
    this.unflushed.add({ offset: start, length: bytes, data });
  }

  private takeAll(): Entry[] {
    const entries = [...this.sent.values(), ...this.changes, ...this.others];
    this.sent.clear();
    this.changesSent.clear();
    [this.changes, this.others] = [[], []];
    return entries;
  }

  private enqueue(entry: Entry): void {
    (isChange(entry.type) ? this.changes : this.others).push(entry);
  }

  private sendReady(): void {
    if (this.line === undefined || this.resendsUnanswered > 0) return;
    for (const entry of this.others.splice(0)) this.send(entry);
    for (let [next] = this.changes; next && this.maySend(next); [next] = this.changes) {
      this.changes.shift();
      this.changesSent.add(next);
      this.send(next);
    }
  }

  private maySend({ offset, length }: Entry): boolean {
    if (this.unflushed.bytes >= keptBytesMax || this.changesSent.size >= changesSentMax)
      return false;
    for (const other of this.changesSent)
      if (other.offset < offset + length && offset < other.offset + other.length) return false;
    return true;
  }

  private send(entry: Entry): void {
    const { request } = entry;
    this.lastCookie = (this.lastCookie + 1) >>> 0;
    request.header.writeUInt32BE(this.lastCookie, 12);
    entry.mark = this.unflushed.mark;
    this.sent.set(this.lastCookie, entry);
    this.line?.send(request);
  }
}
