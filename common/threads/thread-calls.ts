/**
 * Calls between the worker threads of one process. Arguments and results are plain data, and are
 * copied. Calls may overtake each other. A thread ends only with the process or when no call to it
 * is pending, so a call has no deadline of its own.
 */
import { assert, Failure, messageOf } from '../failure.ts';
import { giveBack } from '../lent-buffers.ts';
import { InFlightMap } from '../memory/in-flight-map.ts';
import { type DescribedError, describeError, reviveError } from './described-error.ts';
import { MessageEncoder } from './message-codec.ts';

export interface ThreadTransport {
  /** This thread's number; the main thread is 0. */
  readonly self: number;
  /** The most threads that may run. */
  readonly count: number;
  /** Shared by all threads: the numbers of running and active threads, and of ready slices. */
  readonly sizes: Int32Array;
  /** The encoder is free on return. With `handsOver`, attached buffers are given back. */
  send(thread: number, encoder: MessageEncoder, handsOver: boolean): void;
  listen(receive: (message: unknown) => void): void;
}

/**
 * A handler should give back its arguments' buffers. The buffers of its result are given back once
 * sent.
 */
type Handler = (...values: never[]) => unknown;

const [requested, answered, failed] = [0, 1, 2] as const;

type Message =
  | [kind: typeof requested, id: number, values: never[], name: string, from: number]
  | [kind: typeof answered, id: number, result: unknown, from: number]
  | [kind: typeof failed, id: number, error: DescribedError, from: number];

const [runningAt, activeAt, slicesAt] = [0, 1, 2];

export class ThreadCalls {
  readonly self: number;
  readonly count: number;
  private readonly transport: ThreadTransport;
  private readonly encoder = new MessageEncoder();
  private readonly handlers = new Map<string, Handler>();
  private readonly waiting = new InFlightMap<number, PromiseWithResolvers<unknown>>();
  /** The unanswered calls to each thread. */
  private readonly pending: Int32Array;
  private lastId = 0;

  constructor(transport: ThreadTransport) {
    this.transport = transport;
    this.self = transport.self;
    this.count = transport.count;
    this.pending = new Int32Array(transport.count);
    transport.listen((message) => this.receive(message as Message));
  }

  /** Threads below this number take calls. Only the main thread sets it. */
  get running(): number {
    return Atomics.load(this.transport.sizes, runningAt);
  }

  set running(threads: number) {
    Atomics.store(this.transport.sizes, runningAt, threads);
  }

  /** Threads below this number own slices. Only the main thread sets it. */
  get active(): number {
    return Atomics.load(this.transport.sizes, activeAt);
  }

  set active(threads: number) {
    Atomics.store(this.transport.sizes, activeAt, threads);
  }

  /** The devices have stores for the slices below this number. Only the main thread sets it. */
  get slices(): number {
    return Atomics.load(this.transport.sizes, slicesAt);
  }

  set slices(slices: number) {
    Atomics.store(this.transport.sizes, slicesAt, slices);
  }

  /**
   * The active thread that owns a slice. As in linear hashing, a thread that becomes active takes
   * slices from one other, and no thread has more than twice as many as another.
   */
  workerOf(slice: number): number {
    const { active } = this;
    let worker = slice % this.count;
    while (worker >= active) worker -= 2 ** (31 - Math.clz32(worker));
    return worker;
  }

  isWaitingFor(thread: number): boolean {
    return this.pending[thread] !== 0;
  }

  offer(name: string, handler: Handler): void {
    this.handlers.set(name, handler);
  }

  call<Result>(thread: number, name: string, values: readonly unknown[]): Promise<Result> {
    if (thread === this.self) return this.run(name, values as never[]) as Promise<Result>;
    const call = Promise.withResolvers<unknown>();
    this.lastId = (this.lastId + 1) & 0x3fff_ffff;
    try {
      this.encoder.encode([requested, this.lastId, values, name, this.self]);
      this.transport.send(thread, this.encoder, false);
      this.waiting.set(this.lastId, call);
      this.pending[thread] = (this.pending[thread] ?? 0) + 1;
    } catch (error) {
      call.reject(error);
    }
    return call.promise as Promise<Result>;
  }

  /** All running threads, and this one. */
  callAll<Result>(name: string, values: readonly unknown[]): Promise<Result[]> {
    const threads = Array.from({ length: this.running }, (_, thread) => thread);
    if (this.self >= threads.length) threads.push(this.self);
    return Promise.all(threads.map((thread) => this.call<Result>(thread, name, values)));
  }

  private async run(name: string, values: never[]): Promise<unknown> {
    return await this.handlerOf(name)(...values);
  }

  private handlerOf(name: string): Handler {
    const handler = this.handlers.get(name);
    if (handler === undefined) throw stillStarting(this.self);
    return handler;
  }

  private receive(message: Message): void {
    const id = message[1];
    if (message[0] === requested) {
      void this.answer(message[4], id, message[3], message[2]);
      return;
    }
    const call = this.waiting.get(id);
    this.waiting.delete(id);
    this.pending[message[3]] = (this.pending[message[3]] ?? 0) - 1;
    if (message[0] === answered) call?.resolve(message[2]);
    else call?.reject(reviveError(message[2]));
  }

  private async answer(thread: number, id: number, name: string, values: never[]): Promise<void> {
    const { encoder } = this;
    try {
      encoder.encode([answered, id, await this.handlerOf(name)(...values), this.self]);
    } catch (thrown) {
      const error = thrown instanceof Error ? thrown : new Error(messageOf(thrown));
      encoder.encode([failed, id, describeError(error), this.self]);
    }
    this.transport.send(thread, encoder, true);
    for (const buffer of encoder.copied) giveBack(buffer);
  }
}

function stillStarting(worker: number): Failure {
  const message = `Worker ${worker} is still starting. Retry in a few seconds`;
  return new Failure('busy', 'too-many-waiting', message);
}

/** For a process with one worker, whose calls all stay in its thread. */
export function soleThread(): ThreadCalls {
  const send = () => assert(false, 'a sole thread sends nothing');
  return new ThreadCalls({
    self: 0,
    count: 1,
    sizes: Int32Array.of(1, 1, 1),
    send,
    listen: () => {},
  });
}
