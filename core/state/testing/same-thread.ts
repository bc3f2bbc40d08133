/**
 * SQLite in the calling thread, for the tests of services. Waking another thread costs more than
 * most statements do. The tests of this module and of real processes use the thread.
 */
import { EventEmitter } from 'node:events';
import { type OpenSqlite, SqliteClient, type ThreadHandle } from '../sqlite/client.ts';
import type { ThreadRequest } from '../sqlite/protocol.ts';
import { serveSqliteFile } from '../sqlite/sqlite-file.ts';

const sqliteBusy = 5;

/** As with a thread, requests run in order, and each reply comes in a later turn of the loop. */
class SameThread extends EventEmitter implements ThreadHandle {
  private readonly answer = serveSqliteFile();
  private readonly waiting: ThreadRequest[] = [];

  postMessage(request: ThreadRequest): void {
    if (this.waiting.push(request) === 1) setImmediate(() => this.runNext());
  }

  private runNext(): void {
    const [request] = this.waiting;
    if (request === undefined) return;
    const reply = this.answer(request);
    // The lock is held by another connection of this thread, which SQLite's own wait would stop.
    if ('error' in reply && reply.error.sqliteCode === sqliteBusy) {
      setTimeout(() => this.runNext(), 1);
      return;
    }
    this.waiting.shift();
    if (this.waiting.length > 0) setImmediate(() => this.runNext());
    this.emit('message', reply);
  }

  ref(): void {}
  unref(): void {}
  terminate(): void {}
}

export const openInSameThread: OpenSqlite = async (start, waitingMax) => {
  const open = { ...start, busyTimeoutMs: 0 };
  const client = await SqliteClient.start(open, waitingMax, new SameThread());
  // No test cuts the power of a real disk.
  await client.execute('write', 'pragma synchronous = off', []);
  return client;
};
