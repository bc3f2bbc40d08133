/**
 * Calls between the worker threads of one process. Arguments and results are plain data, and are
 * copied. Calls may overtake each other. A thread never ends alone, so a call has no deadline of
 * its own.
 */
import { assert, Failure, messageOf } from '../failure.ts';
import { giveBack } from '../lent-buffers.ts';
import { InFlightMap } from '../memory/in-flight-map.ts';
import { type DescribedError, describeError, reviveError } from './described-error.ts';
import { MessageEncoder } from './message-codec.ts';

export interface ThreadTransport {
  /** This thread's number; the main thread is 0. */
  readonly self: number;
  readonly count: number;
  /** The encoder is free on return. With `handsOver`, attached buffers are given back. */
  send(thread: number, encoder: MessageEncoder, handsOver: boolean): void;
  listen(receive: (message: unknown) => void): void;
}

/** Should give back its arguments' buffers. Those of its result are given back once sent. */
type Handler = (...values: never[]) => unknown;

const [requested, answered, failed] = [0, 1, 2] as const;

type Message =
  | [kind: typeof requested, id: number, values: never[], name: string, from: number]
  | [kind: typeof answered, id: number, result: unknown]
  | [kind: typeof failed, id: number, error: DescribedError];

export class ThreadCalls {
  readonly self: number;
  readonly count: number;
  private readonly transport: ThreadTransport;
  private readonly encoder = new MessageEncoder();
  private readonly handlers = new Map<string, Handler>();
  private readonly waiting = new InFlightMap<number, PromiseWithResolvers<unknown>>();
  private lastId = 0;

  constructor(transport: ThreadTransport) {
    this.transport = transport;
    this.self = transport.self;
    this.count = transport.count;
    transport.listen((message) => this.receive(message as Message));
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
    } catch (error) {
      call.reject(error);
    }
    return call.promise as Promise<Result>;
  }

  /** Including this thread. */
  callAll<Result>(name: string, values: readonly unknown[]): Promise<Result[]> {
    const threads = Array.from({ length: this.count }, (_, thread) => thread);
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
    if (message[0] === answered) call?.resolve(message[2]);
    else call?.reject(reviveError(message[2]));
  }

  private async answer(thread: number, id: number, name: string, values: never[]): Promise<void> {
    const { encoder } = this;
    try {
      encoder.encode([answered, id, await this.handlerOf(name)(...values)]);
    } catch (thrown) {
      const error = thrown instanceof Error ? thrown : new Error(messageOf(thrown));
      encoder.encode([failed, id, describeError(error)]);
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
  return new ThreadCalls({ self: 0, count: 1, send, listen: () => {} });
}
