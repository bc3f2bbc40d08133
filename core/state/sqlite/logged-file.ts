/** Checks a closed, replicated SQLite file, and replays statements into it. */
import { closeSync, openSync, readSync } from 'node:fs';
import { Failure } from '#common';
import { type OpenSqlite, SqliteClient } from './client.ts';
import { changesOf, isDataChange, type LoggedStatement, positionTable } from './commit-log.ts';
import { damagedText } from './failures.ts';

interface LoggedFile {
  readonly path: string;
  readonly openSqlite?: OpenSqlite | undefined;
}

async function withFile<T>(
  { path, openSqlite = SqliteClient.start }: LoggedFile,
  work: (client: Pick<SqliteClient, 'execute'>) => Promise<T>,
): Promise<T> {
  const client = await openSqlite({ path, busyTimeoutMs: 5_000, statementsMax: 500 }, 1);
  try {
    await client.execute(
      'write',
      `create table if not exists ${positionTable} as select '' as position`,
      [],
    );
    return await work(client);
  } finally {
    await client.close();
  }
}

/**
 * Returns the position, which is empty for a file that was never replicated. Fails as `corrupt` if
 * the file is damaged. SQLite's pages have no checksums, but its own check notices a zeroed page,
 * except the last page of a long value.
 */
export async function checkLoggedFile(file: LoggedFile): Promise<string> {
  const { position, pages } = await withFile(file, async (client) => {
    const rowsOf = async (sql: string) => (await client.execute('read', sql, [])).rows;
    const [{ quick_check: verdict } = {}] = await rowsOf(
      'select * from pragma_quick_check limit 1',
    );
    if (verdict !== 'ok') throw damaged(file, String(verdict));
    const [{ position } = {}] = await rowsOf(`select position from ${positionTable}`);
    return { position, pages: await rowsOf(lastPagesOfValues) };
  });
  // Closing has moved the pages of the write-ahead log into the file.
  using opened = new DisposableStack();
  const descriptor = opened.adopt(openSync(file.path, 'r'), closeSync);
  for (const { pgoffset, pgsize } of pages) {
    const page = Buffer.alloc(Number(pgsize));
    readSync(descriptor, page, { position: Number(pgoffset) });
    if (!page.some(Boolean)) throw damaged(file, `the page at byte ${pgoffset} is empty`);
  }
  return String(position);
}

/** A shorter remainder of a value could be zero by chance. */
const lastPagesOfValues =
  "select pgoffset, pgsize from dbstat where pagetype = 'overflow' and unused > 0 and payload >= 8";

function damaged({ path }: LoggedFile, detail: string): Failure {
  return new Failure('corrupt', 'state-corrupt', damagedText, { facts: { path, detail } });
}

/** Applies the statements and sets the position, in one transaction. */
export const replayLog = (
  file: LoggedFile,
  statements: Iterable<LoggedStatement>,
  position: string,
): Promise<void> =>
  withFile(file, async (client) => {
    await client.execute('write', 'begin immediate', []);
    for (const { sql, parameters, changes } of statements) {
      const replayed = changesOf(await client.execute('write', sql, parameters));
      if (isDataChange(sql) && replayed !== changes)
        throw new Failure(
          'corrupt',
          'state-log-diverged',
          'A statement of the database log changed a different number of rows when replayed. Start the previous controller or restore a backup, and report this as a bug',
          { facts: { sql, changes, replayed } },
        );
    }
    await client.execute('write', `update ${positionTable} set position = ?`, [position]);
    await client.execute('write', 'commit', []);
  });
