/** Reads the log position of a closed, replicated SQLite file, and replays statements into it. */
import { Failure } from '#common';
import { type OpenSqlite, SqliteClient } from './client.ts';
import { changesOf, isDataChange, type LoggedStatement, positionTable } from './commit-log.ts';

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

/** Empty for a file that was never replicated. */
export const readLogPosition = (file: LoggedFile): Promise<string> =>
  withFile(file, async (client) => {
    const { rows } = await client.execute('read', `select position from ${positionTable}`, []);
    return String(rows[0]?.position);
  });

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
