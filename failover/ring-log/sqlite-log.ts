/** Connects the control plane's SQLite file to its log in the ring. */

import * as fs from 'node:fs';
import { dirname } from 'node:path';
import {
  type Clock,
  Failure,
  isFailure,
  type Logger,
  startJob,
  systemFiles,
  type WorkObservers,
} from '#common';
import {
  type CommitLog,
  checkLoggedFile,
  type LoggedStatement,
  type OpenSqlite,
  replayLog,
} from '#core/state';
import { syncFolder } from '#membership/folder/data-folder';
import { removeSqlite, retireSqlite } from '../database/sqlite-file.ts';
import { LogRows, type LogRowsParts } from './log-rows.ts';
import { type LocalCopy, type OpenOptions, RingLog } from './ring-log.ts';
import { type SqliteImages, systemImages } from './sqlite-images.ts';

/** What a simulated machine replaces. */
export interface SqliteAccess {
  /** Replaces SQLite's thread. */
  readonly openSqlite?: OpenSqlite | undefined;
  readonly sqliteImages?: SqliteImages | undefined;
}

export interface SqliteLogParts extends LogRowsParts, OpenOptions, SqliteAccess {
  readonly path: string;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

const fullPauseMs = 120_000;

/** Brings the file up to date. Call this before the file is opened. */
export async function openSqliteLog(
  parts: SqliteLogParts,
  opened: AsyncDisposableStack,
): Promise<CommitLog> {
  const { clock, log, observers } = parts;
  fs.mkdirSync(dirname(parts.path), { recursive: true, mode: 0o700 });
  const ringLog = await RingLog.open(new LogRows(parts), sqliteCopy(parts), parts);
  let failure: { readonly error: unknown; readonly atMs: number } | undefined;
  const step = async () => {
    // On full storage, each attempt briefly uses up the devices' reserve.
    if (failure !== undefined && clock.monotonicMs() - failure.atMs < fullPauseMs)
      throw failure.error;
    if (ringLog.needsCompaction)
      await ringLog.compact().catch((error: unknown) => {
        if (isFailure(error) && error.code === 'device-full')
          failure = { error, atMs: clock.monotonicMs() };
        throw error;
      });
    return 'idle' as const;
  };
  const compaction = startJob(
    { name: 'database-snapshot', step },
    { clock, log, observers, restRatio: 1, idleMs: 5_000, isPoll: true },
  );
  opened.defer(() => compaction.stop());
  return {
    nextPosition: () => ringLog.nextPosition(),
    append: (position, statements) =>
      ringLog.append(position, encodeEntry(statements)).catch(asUnavailable),
    committed: (position) => ringLog.committed(position),
  };
}

/** Services would mistake the storage's `conflict` for a conflict on one of their own rows. */
function asUnavailable(error: unknown): never {
  if (!isFailure(error) || error.kind === 'bug') throw error;
  throw new Failure(
    'unreachable',
    'state-away',
    `Cannot replicate the database change: ${error.sentence}`,
    { cause: error },
  );
}

export function sqliteCopy(
  parts: Pick<SqliteLogParts, 'path' | 'log' | keyof SqliteAccess>,
): LocalCopy {
  const { path, log, openSqlite, sqliteImages = systemImages } = parts;
  const draft = `${path}.draft`;
  return {
    position: async () => {
      try {
        return fs.existsSync(path) ? await checkLoggedFile({ path, openSqlite }) : undefined;
      } catch (error) {
        if (!isFailure(error, 'corrupt')) throw error;
        log.error({ err: error }, 'the database file is damaged');
        return undefined;
      }
    },
    setPosition: (position) => replayLog({ path, openSqlite }, [], position),
    snapshot: async (store) => {
      try {
        await sqliteImages.save({ from: path, to: draft }, store);
        return await checkLoggedFile({ path: draft, openSqlite });
      } finally {
        removeSqlite(draft);
      }
    },
    rebuild: async (snapshot, entries, position) => {
      removeSqlite(draft);
      await sqliteImages.restore(snapshot, draft);
      await replayLog({ path: draft, openSqlite }, entries.flatMap(decode), position);
      // SQLite leaves the write-ahead log behind when the final checkpoint fails.
      if (fs.existsSync(`${draft}-wal`))
        throw new Failure(
          'busy',
          'disk-full',
          `Cannot write ${draft}. Free space in the data folder`,
        );
      retireSqlite(path);
      fs.renameSync(draft, path);
      syncFolder(systemFiles, dirname(path));
      log.info({ position, entries: entries.length }, 'rebuilt the database from the ring');
    },
  };
}

export function encodeEntry(statements: readonly LoggedStatement[]): Buffer {
  const tagged = (value: unknown) => {
    if (typeof value === 'bigint') return { integer: String(value) };
    return value instanceof Uint8Array ? { base64: Buffer.from(value).toString('base64') } : value;
  };
  return Buffer.from(
    JSON.stringify(statements.map((one) => ({ ...one, parameters: one.parameters.map(tagged) }))),
  );
}

/** Needs no validation: the entry is authenticated, so `encodeEntry` wrote it. */
const decode = (entry: Buffer): LoggedStatement[] =>
  JSON.parse(entry.toString(), (_key, value) => {
    if (value?.integer !== undefined) return BigInt(value.integer);
    return value?.base64 === undefined ? value : Buffer.from(value.base64, 'base64');
  });
