/**
 * Carries messages between threads through their inboxes, and lends large buffers by address.
 * Without koffi, and for a message that the inbox does not take, a `MessagePort` transfers copies
 * instead.
 */
import { Buffer } from 'node:buffer';
import type { MessagePort } from 'node:worker_threads';
import { giveBack, isLent, LentBuffers } from '../lent-buffers.ts';
import { Filling } from '../memory/filling.ts';
import { findKoffi, type Koffi } from '../system/koffi.ts';
import { type AddressLoan, AddressLoans } from './address-loans.ts';
import { createInboxMemory, Inbox } from './inbox.ts';
import { MessageDecoder, MessageEncoder } from './message-codec.ts';
import type { ThreadTransport } from './thread-calls.ts';

/** What all threads share. It can be passed to a worker. */
export interface ThreadMemory {
  readonly inboxes: readonly SharedArrayBuffer[];
  readonly sizes: Int32Array;
}

/** The loans of a message's attached buffers, or the number of a loan that has ended. */
type Prefix = readonly AddressLoan[] | number;

/** A message with its prefix, and then copies of its attached buffers if it has no loans. */
type Transferred = Uint8Array<ArrayBuffer>[];

/** The number of messages that are handled before yielding to the event loop. */
const batchMax = 256;
const spareBytesMax = 16 * 1024 * 1024;
const noLoans: Prefix = [];

/** Only the main thread runs at first. An inbox takes no memory before its first use. */
export function createThreadMemory(count: number): ThreadMemory {
  const sizes = new Int32Array(new SharedArrayBuffer(12)).fill(1);
  return { inboxes: Array.from({ length: count }, createInboxMemory), sizes };
}

export class SharedTransport implements ThreadTransport {
  readonly self: number;
  readonly count: number;
  readonly sizes: Int32Array;
  private readonly inboxes: readonly Inbox[];
  private readonly ports = new Map<number, MessagePort>();
  private readonly loans: AddressLoans | undefined;
  private readonly prefix = new MessageEncoder();
  private readonly decoder = new MessageDecoder();
  /** Memory moves from thread to thread with the copies that it carries. */
  private readonly spare = new LentBuffers(spareBytesMax);
  private readonly unwoken: Inbox[] = [];
  private receive: (message: unknown) => void = () => {};
  private isClosed = false;

  /** All threads of a process must have koffi, or none. */
  constructor(
    self: number,
    { inboxes, sizes }: ThreadMemory,
    koffi: Koffi | null = findKoffi() ?? null,
  ) {
    this.self = self;
    this.count = inboxes.length;
    this.inboxes = inboxes.map((memory) => new Inbox(memory));
    this.sizes = sizes;
    this.loans = koffi === null ? undefined : new AddressLoans(koffi, self, this.endLoan);
  }

  send(thread: number, message: MessageEncoder, handsOver: boolean): void {
    const { attached } = message;
    const { loans } = this;
    if (attached.length === 0) this.post(thread, noLoans, message);
    else if (loans === undefined) this.transfer(thread, noLoans, message, attached);
    else {
      // A caller may reuse a buffer that is not lent as soon as it has its answer.
      const lend = (buffer: Buffer) => {
        const stable = handsOver || isLent(buffer) ? buffer : this.copyOf(buffer);
        const loan = loans.lend(stable, thread);
        if (stable !== buffer) giveBack(stable);
        return loan;
      };
      this.post(thread, attached.map(lend), message);
    }
    if (handsOver) for (const buffer of attached) giveBack(buffer);
  }

  listen(receive: (message: unknown) => void): void {
    this.receive = receive;
    setImmediate(this.poll);
  }

  /** Two threads need the ends of a `MessageChannel` before they call each other. */
  connect(thread: number, port: MessagePort): void {
    this.ports.set(
      thread,
      port.on('message', (parts) => this.receiveTransferred(parts)),
    );
  }

  /** Call after that thread has ended. */
  disconnect(thread: number): void {
    this.ports.get(thread)?.close();
    this.ports.delete(thread);
    this.loans?.returnedBy(thread);
  }

  /**
   * The threads that can read this thread's memory. This thread must not end while there are any.
   */
  get borrowers(): number[] {
    return this.loans?.borrowers ?? [];
  }

  close(): void {
    this.isClosed = true;
    for (const port of this.ports.values()) port.close();
  }

  private post(thread: number, prefix: Prefix, message?: MessageEncoder): void {
    const inbox = this.inboxes[thread];
    this.prefix.encode(prefix);
    if (inbox?.tryWrite(this.prefix, message) !== true) this.transfer(thread, prefix, message);
    // The end of a loan can wait for the lender's next message.
    else if (message !== undefined && !this.unwoken.includes(inbox)) {
      if (this.unwoken.push(inbox) === 1) setImmediate(this.wakeReaders);
    }
  }

  private readonly endLoan = ([lender, id]: AddressLoan): void => this.post(lender, id);

  /** Waking a thread costs more than a message, so it is done once for a turn of the event loop. */
  private readonly wakeReaders = (): void => {
    for (const inbox of this.unwoken.splice(0)) inbox.wake();
  };

  /** After a message the thread polls once more, which saves senders a wake-up. */
  private readonly poll = (): void => {
    const inbox = this.inboxes[this.self];
    if (inbox === undefined || this.isClosed) return;
    let handled = 0;
    while (handled < batchMax && inbox.read(this.take)) handled += 1;
    const asleep = handled === 0 ? inbox.sleep() : undefined;
    if (asleep === undefined) setImmediate(this.poll);
    else void asleep.then(this.poll);
  };

  private readonly take = (data: Buffer, at: number, copies?: Buffer[]): void => {
    const { decoder, loans } = this;
    const prefix = decoder.decode(data, at) as Prefix;
    if (typeof prefix === 'number') {
      loans?.returned(prefix);
      return;
    }
    const attached = loans && prefix.length > 0 ? prefix.map((loan) => loans.borrow(loan)) : copies;
    this.receive(decoder.decode(data, decoder.end, attached));
  };

  private copyOf(buffer: Buffer): Buffer {
    const copy = Filling.spare(this.spare, buffer.length);
    copy.append(buffer);
    return this.spare.lendView(copy.finish());
  }

  private transfer(
    thread: number,
    prefix: Prefix,
    message: MessageEncoder | undefined,
    attached: readonly Buffer[] = [],
  ): void {
    this.prefix.encode(prefix);
    const encoded = [this.prefix, message ?? { bytes: Buffer.alloc(0), length: 0 }];
    const whole = Buffer.concat(encoded.map(({ bytes, length }) => bytes.subarray(0, length)));
    const parts = [new Uint8Array(whole), ...attached.map((buffer) => this.copyOf(buffer))];
    const memories = parts.map(({ buffer }) => buffer as ArrayBuffer);
    this.ports.get(thread)?.postMessage(parts, memories);
  }

  private receiveTransferred([message, ...parts]: Transferred): void {
    const copies = parts.map(({ buffer, length }) =>
      this.spare.lend(Buffer.from(buffer), 0, length),
    );
    if (message !== undefined) this.take(Buffer.from(message.buffer), 0, copies);
  }
}
