/** The main thread's client of the SQLite thread. */
import type { EventEmitter } from 'node:events';
import { Worker } from 'node:worker_threads';
import { Failure } from '#common';
import { stateClosed } from '../engine.ts';
import { sqliteFailure } from './failures.ts';
import type {
  ConnectionName,
  SqlValue,
  StatementResult,
  ThreadReply,
  ThreadRequest,
  ThreadStart,
} from './protocol.ts';

interface Pending {
  readonly resolve: (result: StatementResult) => void;
  readonly reject: (error: unknown) => void;
}

/** What the client uses of a `Worker`. */
export interface ThreadHandle extends Pick<EventEmitter, 'on'> {
  postMessage(request: ThreadRequest): void;
  ref(): void;
  unref(): void;
  terminate(): unknown;
}

// The process's flags, such as a profiler or `--eval`, must not apply to the thread.
const startThread = () => new Worker(new URL('./thread.ts', import.meta.url), { execArgv: [] });

/** A thread serves one client at a time, and is then reused. */
class SqliteThread {
  readonly handle: ThreadHandle;
  client: SqliteClient | undefined;
  isGone = false;

  constructor(handle: ThreadHandle = startThread()) {
    this.handle = handle;
    this.handle.on('message', (reply: ThreadReply) => this.client?.settle(reply));
    this.handle.on('error', (error) => this.end(threadFailure(error)));
    this.handle.on('exit', () => this.end(stateClosed()));
  }

  private end(failure: Failure): void {
    this.isGone = true;
    this.client?.end(failure);
  }
}

/** Starting a thread costs more than opening a file, and tests open thousands. */
const idleThreads: SqliteThread[] = [];
const idleThreadsMax = 4;

/** Lets the thread start while the caller loads the rest of its program. */
export function prepareSqliteThread(): void {
  if (idleThreads.length > 0) return;
  const thread = new SqliteThread();
  thread.handle.unref();
  idleThreads.push(thread);
}

export type OpenSqlite = (
  start: ThreadStart,
  waitingMax: number,
) => Promise<Pick<SqliteClient, 'execute' | 'close'>>;

export class SqliteClient {
  private readonly thread: SqliteThread;
  private readonly pending = new Map<number, Pending>();
  private readonly waitingMax: number;
  private nextId = 1;
  private ended: Failure | undefined;

  private constructor(thread: SqliteThread, waitingMax: number) {
    this.thread = thread;
    this.waitingMax = waitingMax;
    thread.client = this;
  }

  /** Resolves when the file is open. Tests may pass a `handle` in place of a thread. */
  static async start(
    start: ThreadStart,
    waitingMax: number,
    handle?: ThreadHandle,
  ): Promise<SqliteClient> {
    const idle = handle === undefined ? idleThreads.pop() : new SqliteThread(handle);
    const client = new SqliteClient(idle?.isGone === false ? idle : new SqliteThread(), waitingMax);
    try {
      await client.send((id) => ({ id, open: start }));
    } catch (error) {
      client.releaseThread();
      throw error;
    }
    return client;
  }

  execute(
    connection: ConnectionName,
    sql: string,
    parameters: readonly SqlValue[],
  ): Promise<StatementResult> {
    if (this.pending.size >= this.waitingMax) {
      const facts = { waiting: this.pending.size };
      return Promise.reject(
        new Failure(
          'busy',
          'too-many-waiting',
          'Too many statements are queued for the database. Retry later',
          { facts },
        ),
      );
    }
    return this.send((id) => ({ id, connection, sql, parameters }));
  }

  async close(): Promise<void> {
    if (this.ended !== undefined) return;
    const done = this.send((id) => ({ id, close: true }));
    this.ended = stateClosed();
    await done;
    this.releaseThread();
  }

  private releaseThread(): void {
    this.ended ??= stateClosed();
    this.thread.client = undefined;
    if (this.thread.isGone) return;
    if (this.thread.handle instanceof Worker && idleThreads.length < idleThreadsMax)
      idleThreads.push(this.thread);
    else void this.thread.handle.terminate();
  }

  private send(make: (id: number) => ThreadRequest): Promise<StatementResult> {
    if (this.ended !== undefined) return Promise.reject(this.ended);
    const id = this.nextId++;
    return new Promise((resolve, reject) => {
      if (this.pending.size === 0) this.thread.handle.ref();
      this.pending.set(id, { resolve, reject });
      this.thread.handle.postMessage(make(id));
    });
  }

  /** Called only by `SqliteThread`. */
  settle(reply: ThreadReply): void {
    const waiting = this.pending.get(reply.id);
    this.pending.delete(reply.id);
    // An idle database must not keep the process alive; a statement in flight does.
    if (this.pending.size === 0) this.thread.handle.unref();
    if ('error' in reply) waiting?.reject(sqliteFailure(reply.error));
    else waiting?.resolve(reply.result);
  }

  /** Called only by `SqliteThread`. */
  end(failure: Failure): void {
    this.ended ??= failure;
    const waiting = [...this.pending.values()];
    this.pending.clear();
    for (const entry of waiting) entry.reject(this.ended);
  }
}

const threadFailure = (error: unknown) =>
  sqliteFailure({ message: error instanceof Error ? error.message : String(error), sqliteCode: 0 });
