/**
 * Carries messages between threads through their inboxes. A message with large buffers, or for a full inbox, goes through a
 * `MessagePort`, which transfers memory instead of copying it.
 */
import { Buffer } from 'node:buffer';
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { giveBack, LentBuffers, takeOver } from '../lent-buffers.ts';
import { createInboxMemory, Inbox } from './inbox.ts';
import { MessageDecoder, type MessageEncoder } from './message-codec.ts';
import type { ThreadTransport } from './thread-calls.ts';

/** What one thread needs. It can be passed to a worker, with its ports in the transfer list. */
export interface ThreadEnd {
  readonly self: number;
  readonly inboxes: readonly SharedArrayBuffer[];
  /** By thread; there is none to itself. */
  readonly ports: readonly (MessagePort | undefined)[];
}

type Transferred = Uint8Array<ArrayBuffer>;

/** So many messages are handled before the event loop gets a turn. */
const batchMax = 256;
const spareBytesMax = 16 * 1024 * 1024;

export function connectThreads(count: number): ThreadEnd[] {
  const inboxes = Array.from({ length: count }, createInboxMemory);
  const ports = inboxes.map(() => new Array<MessagePort | undefined>(count).fill(undefined));
  for (const [one, own] of ports.entries())
    for (const [other, theirs] of ports.slice(0, one).entries())
      ({ port1: own[other], port2: theirs[one] } = new MessageChannel());
  return ports.map((own, self) => ({ self, inboxes, ports: own }));
}

export class SharedTransport implements ThreadTransport {
  readonly self: number;
  readonly count: number;
  private readonly inboxes: readonly Inbox[];
  private readonly ports: ThreadEnd['ports'];
  private readonly decoder = new MessageDecoder();
  /** Memory moves from thread to thread with the buffers that it carries. */
  private readonly spare = new LentBuffers(spareBytesMax);
  private readonly unwoken = new Set<Inbox>();
  private receive: (message: unknown) => void = () => {};
  private isClosed = false;

  constructor({ self, inboxes, ports }: ThreadEnd) {
    this.self = self;
    this.count = inboxes.length;
    this.inboxes = inboxes.map((memory) => new Inbox(memory));
    this.ports = ports;
  }

  send(thread: number, encoder: MessageEncoder, handsOver: boolean): void {
    const inbox = this.inboxes[thread];
    if (encoder.attached.length === 0 && inbox?.tryWrite(encoder.bytes, encoder.length)) {
      if (this.unwoken.size === 0) setImmediate(this.wakeReaders);
      this.unwoken.add(inbox);
      return;
    }
    const parts = encoder.attached.map((buffer) => this.transferable(buffer, handsOver));
    parts.push(new Uint8Array(encoder.bytes.subarray(0, encoder.length)));
    this.ports[thread]?.postMessage(
      parts,
      parts.map(({ buffer }) => buffer),
    );
  }

  listen(receive: (message: unknown) => void): void {
    this.receive = receive;
    for (const port of this.ports) port?.on('message', (parts) => this.receiveTransferred(parts));
    setImmediate(this.poll);
  }

  close(): void {
    this.isClosed = true;
    for (const port of this.ports) port?.close();
  }

  /** Waking a thread costs more than a message, so it is done once for a turn of the event loop. */
  private readonly wakeReaders = (): void => {
    for (const inbox of this.unwoken) inbox.wake();
    this.unwoken.clear();
  };

  /** A thread that has just had messages looks again in its next turn, which spares their senders the wake-up. */
  private readonly poll = (): void => {
    const inbox = this.inboxes[this.self];
    if (inbox === undefined || this.isClosed) return;
    let handled = 0;
    for (; handled < batchMax; handled++) {
      const message = inbox.read(this.decode);
      if (message === undefined) break;
      this.receive(message);
    }
    const asleep = handled === 0 ? inbox.sleep() : undefined;
    if (asleep === undefined) setImmediate(this.poll);
    else void asleep.then(this.poll);
  };

  private readonly decode = (data: Buffer, at: number): unknown => this.decoder.decode(data, at);

  private transferable(buffer: Buffer, handsOver: boolean): Transferred {
    const whole = handsOver && takeOver(buffer);
    if (whole) return whole.bytes;
    const memory = this.spare.take(buffer.length);
    memory.set(buffer);
    const copy = new Uint8Array(memory.buffer as ArrayBuffer, 0, buffer.length);
    if (handsOver) giveBack(buffer);
    return copy;
  }

  private receiveTransferred(parts: Transferred[]): void {
    const [message] = parts.splice(-1);
    if (message === undefined) return;
    const attached = parts.map(({ buffer, byteOffset, length }) =>
      this.spare.lend(Buffer.from(buffer), byteOffset, byteOffset + length),
    );
    this.receive(this.decoder.decode(Buffer.from(message.buffer), 0, attached));
  }
}
