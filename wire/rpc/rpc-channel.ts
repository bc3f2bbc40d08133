/**
 * Calls between two processes, over one stream (docs/formats/member-calls.md). Plain data is
 * copied; these are passed by reference:
 *
 * | Passed | Arrives as |
 * |---|---|
 * | a function | an async function, whose result can be awaited or iterated |
 * | an async iterable | one that pulls item by item, so the slower end sets the pace |
 * | an `AbortSignal` | one that follows it |
 * | an error | a copy |
 *
 * What is passed back to its own process arrives as the original. A reference is released when its
 * proxy is collected as garbage. When the stream ends, calls fail `unreachable`, signals abort and
 * open iterators are closed.
 */
import type { Duplex } from 'node:stream';
import { Failure } from '#common/failure';
import { type DescribedError, describeError, reviveError } from '#common/threads/described-error';
import { callResult } from './call-result.ts';
import { FrameReader, frameOf, type PingMessage, pingFrameOf } from './frames.ts';
import { type Packed, pack, unpack } from './references.ts';

type Reference =
  | { readonly kind: 'function' | 'iterable' | 'signal' | 'yours'; readonly id: number }
  | { readonly kind: 'aborted'; readonly reason: Packed<Reference> }
  | { readonly kind: 'error'; readonly id: number; readonly error: DescribedError };

type Action = 'apply' | 'next' | 'return';

type Message = { readonly id: number } & (
  | { readonly type: Action; readonly target: number; readonly body: Packed<Reference> }
  | { readonly type: 'result' | 'thrown' | 'abort'; readonly body: Packed<Reference> }
  | { readonly type: 'release' }
);

/** A value to which the other process holds a reference. */
interface Lent {
  readonly value: object;
  iterator?: AsyncIterator<unknown> | undefined;
  readonly release?: () => void;
}

export interface RpcChannelOptions {
  /** The peer's name in failures, such as `control plane`. */
  readonly peer: string;
  /** Returns the value that the peer gets from `root()`. */
  readonly root: () => Promise<unknown>;
  /** Receives the failures that no caller awaits. */
  readonly onError: (error: unknown) => void;
  /** Returns the answer to the peer's `ping()`. */
  readonly onPing?: () => Buffer;
}

const rootId = 0;
const noBytes = Buffer.alloc(0);
const done = { done: true, value: undefined } as const;

export class RpcChannel {
  readonly ended: Promise<void>;
  private readonly stream: Duplex;
  private readonly options: RpcChannelOptions;
  private readonly lent = new Map<number, Lent>();
  private readonly proxies = new WeakMap<object, number>();
  private readonly signals = new Map<number, WeakRef<AbortSignal>>();
  private readonly controllers = new WeakMap<AbortSignal, AbortController>();
  /** Retains the arguments of running calls, or a signal with only listeners is collected. */
  private readonly answering = new Set<unknown[]>();
  private readonly calls = new Map<number, PromiseWithResolvers<unknown>>();
  private readonly pings: ((answer: Buffer) => void)[] = [];
  private readonly garbage = new FinalizationRegistry<number>((id) => this.release(id));
  private lastId = rootId;
  private isOpen = true;

  constructor(stream: Duplex, options: RpcChannelOptions) {
    this.stream = stream;
    this.options = options;
    this.lent.set(rootId, { value: options.root });
    const reader = new FrameReader();
    stream.on('data', (chunk: Buffer) => {
      for (const message of reader.read(chunk)) this.take(message as Message | PingMessage);
    });
    // A killed process resets the stream; `close` follows.
    stream.on('error', () => stream.destroy());
    stream.on('end', () => stream.destroy());
    this.ended = new Promise((resolve) => stream.once('close', () => resolve(this.end())));
  }

  root<Root>(): Promise<Root> {
    return this.call('apply', rootId, []) as Promise<Root>;
  }

  /**
   * A call without serialization, for a peer that has `onPing`. Answers come in the order of the
   * pings. An answer is empty if the peer has failed to give it, or the stream has ended.
   */
  ping(): Promise<Buffer> {
    if (!this.isOpen) return Promise.resolve(noBytes);
    const answer = new Promise<Buffer>((resolve) => this.pings.push(resolve));
    this.stream.write(pingFrameOf({ type: 'ping', bytes: noBytes }));
    return answer;
  }

  get lentCount(): number {
    return this.lent.size - 1;
  }

  close(): void {
    this.stream.destroy();
  }

  private call(type: Action, target: number, values: readonly unknown[]): Promise<unknown> {
    const call = Promise.withResolvers<unknown>();
    try {
      if (!this.isOpen) throw this.endedFailure();
      const id = ++this.lastId;
      this.send({ type, id, target, body: this.pack(values) });
      this.calls.set(id, call);
    } catch (error) {
      call.reject(error);
    }
    return call.promise;
  }

  private send(message: Message): void {
    if (!this.isOpen) return;
    const frame = frameOf(message);
    this.stream.cork();
    for (const part of frame) this.stream.write(part);
    this.stream.uncork();
  }

  private answerPing(): void {
    let bytes: Buffer = noBytes;
    try {
      bytes = this.options.onPing?.() ?? noBytes;
    } catch (error) {
      this.options.onError(error);
    }
    if (this.isOpen) this.stream.write(pingFrameOf({ type: 'pong', bytes }));
  }

  private take(message: Message | PingMessage): void {
    if ('bytes' in message) {
      if (message.type === 'ping') this.answerPing();
      else this.pings.shift()?.(message.bytes);
      return;
    }
    const { id } = message;
    if (message.type === 'release') {
      this.revoke(id);
      return;
    }
    // Unpack synchronously: the next message may release a reference in this message.
    const body = unpack(message.body, (reference) => this.resolve(reference));
    if ('target' in message) void this.answer(message, body as unknown[]);
    else if (message.type === 'abort') this.abort(id, body);
    else {
      this.calls.get(id)?.[message.type === 'result' ? 'resolve' : 'reject'](body);
      this.calls.delete(id);
    }
  }

  private async answer(
    { type, id, target }: Extract<Message, { type: Action }>,
    values: unknown[],
  ): Promise<void> {
    this.answering.add(values);
    try {
      const result = await perform(type, this.lentAs(target), values);
      if (this.isOpen) this.send({ type: 'result', id, body: this.pack(result) });
    } catch (error) {
      const thrown = error instanceof Error || typeof error === 'string' ? error : String(error);
      if (this.isOpen) this.send({ type: 'thrown', id, body: this.pack(thrown) });
    } finally {
      this.answering.delete(values);
    }
  }

  private lentAs(id: number): Lent {
    const lent = this.lent.get(id);
    if (lent !== undefined) return lent;
    throw new Failure(
      'bug',
      'released-reference',
      'A reference between the data plane and the control plane was used after its release. Report this as a bug',
    );
  }

  private pack(value: unknown): Packed<Reference> {
    return pack(value, (part) => this.refer(part));
  }

  private refer(value: object): Reference | undefined {
    const theirs = this.proxies.get(value);
    if (theirs !== undefined) return { kind: 'yours', id: theirs };
    if (typeof value === 'function') return { kind: 'function', id: this.lend({ value }) };
    if (Symbol.asyncIterator in value) return { kind: 'iterable', id: this.lend({ value }) };
    if (value instanceof Error)
      return { kind: 'error', id: this.lend({ value }), error: describeError(value) };
    if (!(value instanceof AbortSignal)) return undefined;
    if (value.aborted) return { kind: 'aborted', reason: this.pack(value.reason) };
    const notify = () => this.send({ type: 'abort', id, body: this.pack(value.reason) });
    const id = this.lend({ value, release: () => value.removeEventListener('abort', notify) });
    value.addEventListener('abort', notify, { once: true });
    return { kind: 'signal', id };
  }

  private lend(lent: Lent): number {
    this.lent.set(++this.lastId, lent);
    return this.lastId;
  }

  private resolve(reference: Reference): unknown {
    if (reference.kind === 'aborted')
      return AbortSignal.abort(unpack(reference.reason, (inner) => this.resolve(inner)));
    const { id } = reference;
    if (reference.kind === 'yours') return this.lentAs(id).value;
    const proxy = this.proxyFor(reference);
    this.proxies.set(proxy, id);
    this.garbage.register(proxy, id);
    return proxy;
  }

  private proxyFor(reference: Exclude<Reference, { kind: 'aborted' }>): object {
    const { id } = reference;
    if (reference.kind === 'error') return reviveError(reference.error);
    if (reference.kind === 'signal') return this.signalFor(id);
    if (reference.kind === 'iterable') return this.iterableFor(id);
    return (...values: unknown[]) =>
      callResult(this.call('apply', id, values), (error) => {
        // The end of the other process is reported once, through `ended`.
        if (this.isOpen) this.options.onError(error);
      });
  }

  private iterableFor(id: number): AsyncIterableIterator<unknown> {
    const iterator: AsyncIterableIterator<unknown> = {
      next: () => this.call('next', id, []) as Promise<IteratorResult<unknown>>,
      return: async () => {
        if (this.isOpen) await this.call('return', id, []);
        return done;
      },
      [Symbol.asyncIterator]: () => iterator,
    };
    return iterator;
  }

  private signalFor(id: number): AbortSignal {
    const controller = new AbortController();
    this.signals.set(id, new WeakRef(controller.signal));
    this.controllers.set(controller.signal, controller);
    return controller.signal;
  }

  private abort(id: number, reason: unknown): void {
    const signal = this.signals.get(id)?.deref();
    if (signal !== undefined) this.controllers.get(signal)?.abort(reason);
  }

  private release(id: number): void {
    this.signals.delete(id);
    this.send({ type: 'release', id });
  }

  private revoke(id: number): void {
    const lent = this.lent.get(id);
    this.lent.delete(id);
    lent?.release?.();
    lent?.iterator?.return?.().catch(this.options.onError);
  }

  private end(): void {
    this.isOpen = false;
    for (const call of this.calls.values()) call.reject(this.endedFailure());
    this.calls.clear();
    for (const resolve of this.pings.splice(0)) resolve(noBytes);
    for (const id of this.signals.keys()) this.abort(id, this.endedFailure());
    this.signals.clear();
    for (const id of this.lent.keys()) this.revoke(id);
  }

  private endedFailure(): Failure {
    const { peer } = this.options;
    return new Failure(
      'unreachable',
      'process-ended',
      `The ${peer} ended before it answered. Retry after it has restarted`,
    );
  }
}

async function perform(action: Action, lent: Lent, values: unknown[]): Promise<unknown> {
  if (action === 'apply') return await Reflect.apply(lent.value as () => void, undefined, values);
  lent.iterator ??= (lent.value as AsyncIterable<unknown>)[Symbol.asyncIterator]();
  if (action === 'next') {
    const { done, value } = await lent.iterator.next();
    return { done, value };
  }
  await lent.iterator.return?.();
  return undefined;
}
