/** The real SQLite on a real file, in this thread. Each result arrives by a timer. */
import * as fs from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { gunzipSync, gzipSync } from 'node:zlib';
import { Failure } from '#common';
import type { OpenSqlite } from '#core/state';
import { sqliteFailure } from '../../../../core/state/sqlite/failures.ts';
import type { ThreadRequest } from '../../../../core/state/sqlite/protocol.ts';
import { serveSqliteFile } from '../../../../core/state/sqlite/sqlite-file.ts';
import { removeSqlite } from '../../../../failover/database/sqlite-file.ts';
import type { SqliteImages } from '../../../../failover/ring-log/sqlite-images.ts';
import type { DiskParts } from './disk.ts';

const statementMsMax = 0.4;

export function simulatedSqlite(
  { clock, random }: Pick<DiskParts, 'clock' | 'random'>,
  atExit = new Set<() => void>(),
): OpenSqlite {
  return async (open) => {
    const answer = serveSqliteFile();
    const close = () => void (atExit.delete(close) && answer({ id: 0, close: true }));
    let last: Promise<void> = Promise.resolve();
    const send = async (request: ThreadRequest) => {
      if (!atExit.has(close)) throw new Failure('closed', 'state-closed', 'The database is closed');
      const reply = answer(request);
      // Replies keep their order.
      last = last.then(() => clock.sleep(random.unit() * statementMsMax));
      await last;
      if ('error' in reply) throw sqliteFailure(reply.error);
      return reply.result;
    };
    atExit.add(close);
    await send({ id: 0, open });
    // No simulated power loss reaches the real file.
    await send({ id: 0, connection: 'write', sql: 'pragma synchronous = off', parameters: [] });
    return {
      execute: (connection, sql, parameters) => send({ id: 0, connection, sql, parameters }),
      close: async () => close(),
    };
  };
}

export function simulatedImages({ clock }: Pick<DiskParts, 'clock'>): SqliteImages {
  return {
    save: async ({ from, to }, store) => {
      await clock.sleep(statementMsMax);
      removeSqlite(to);
      // No statement runs meanwhile, and the checkpoint omits an open transaction.
      for (const suffix of ['', '-wal'])
        if (fs.existsSync(from + suffix)) fs.copyFileSync(from + suffix, to + suffix);
      const copy = new DatabaseSync(to);
      copy.exec('pragma synchronous = off; pragma wal_checkpoint(truncate)');
      copy.close();
      await store([gzipSync(fs.readFileSync(to), { level: 1 })]);
    },
    restore: async (image, path) => {
      const chunks: Buffer[] = [];
      for await (const chunk of image) chunks.push(chunk);
      fs.writeFileSync(path, gunzipSync(Buffer.concat(chunks)));
    },
  };
}
