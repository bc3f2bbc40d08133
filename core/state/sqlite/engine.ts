/** The SQLite engine. It has one writer at a time, so every transaction holds every lock. */
import { dirname } from 'node:path';
import { Kysely } from 'kysely';
import { type Clock, type Disk, isFailure } from '#common';
import type { Engine } from '../engine.ts';
import { insertObserverPlugin } from '../insert-observer.ts';
import type { StateSettings } from '../settings.ts';
import { type OpenSqlite, SqliteClient } from './client.ts';
import { type CommitLog, LoggingExecutor } from './commit-log.ts';
import { sqliteThreadDialect } from './dialect.ts';
import { SqliteWriteLock } from './write-lock.ts';

// Enough for all fixed statements. Statements beyond that number are prepared again.
const statementsMax = 500;

export interface SqliteOptions {
  readonly path: string;
  readonly settings: StateSettings;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly commitLog: CommitLog | undefined;
  readonly openSqlite?: OpenSqlite | undefined;
}

export async function sqliteEngine({
  path,
  settings,
  disk,
  clock,
  commitLog,
  openSqlite = SqliteClient.start,
}: SqliteOptions): Promise<Engine> {
  await ensureFile(disk, path);
  const client = await openSqlite(
    { path, busyTimeoutMs: settings.busyTimeoutMs, statementsMax },
    settings.waitingMax,
  );
  const writeLock = new SqliteWriteLock(settings.waitingMax);
  commitLog?.bind?.((work) => writeLock.within('transaction', work));
  const db = new Kysely<unknown>({
    dialect: sqliteThreadDialect({
      client: commitLog === undefined ? client : new LoggingExecutor(client, commitLog),
      clock,
      transactionTimeoutMs: settings.transactionTimeoutMs,
      writeLock,
    }),
    plugins: [insertObserverPlugin],
  });
  return {
    db,
    transaction: (work) => db.transaction().execute(work),
    locked: (_name, work) => work(db),
    close: () => client.close(),
  };
}

/** Creates the file before SQLite does, so that it and its journal are private from the start. */
async function ensureFile(disk: Disk, path: string): Promise<void> {
  await disk.makeDirectory(dirname(path));
  if (await disk.exists(path)) return;
  try {
    const file = await disk.open(path, 'create');
    await file.sync();
    await file.close();
  } catch (error) {
    // Another process has created it concurrently.
    if (!isFailure(error, 'conflict')) throw error;
  }
  await disk.syncDirectory(dirname(path));
}
