/** Translates SQLite's result codes to failures: https://sqlite.org/rescode.html */
import { Failure } from '#common';
import type { StatementError } from './protocol.ts';

export const damagedText =
  'The SQLite database is damaged. A start rebuilds it from its second copy: run pileus down and pileus up. If that fails, restore a backup with pileus backup restore';

const primaryOf = (extended: number): number => extended & 0xff;

export function sqliteFailure(error: StatementError): Failure {
  const options = { facts: { sqlite: error.sqliteCode }, cause: new Error(error.message) };
  switch (error.sqliteCode) {
    case 2067: // SQLITE_CONSTRAINT_UNIQUE
    case 1555: // SQLITE_CONSTRAINT_PRIMARYKEY
      return new Failure(
        'conflict',
        'unique-violation',
        'A database record with this key already exists. Use another name or ID',
        options,
      );
    case 787: // SQLITE_CONSTRAINT_FOREIGNKEY
      return new Failure(
        'conflict',
        'foreign-key-violation',
        'A related database record is missing or still in use. Check the related resources and retry',
        options,
      );
    case 8458: // SQLITE_IOERR_CORRUPTFS, which a read of a bad sector returns
      // Not `corrupt`: the error may pass, and the file may be newer than its second copy.
      return new Failure(
        'unreachable',
        'disk-error',
        'The SQLite database cannot be read. Check the disk and start again. If a sector stays bad, run pileus down, move state/pileus.sqlite* out of the data folder, and run pileus up, which rebuilds the database from its second copy',
        options,
      );
  }
  switch (primaryOf(error.sqliteCode)) {
    case 5: // SQLITE_BUSY
    case 6: // SQLITE_LOCKED
      return new Failure(
        'busy',
        'state-locked',
        'Another process has locked the SQLite database. Stop that process, or retry later',
        options,
      );
    case 13: // SQLITE_FULL
      return new Failure(
        'busy',
        'disk-full',
        'The disk that holds the SQLite database is full. Free space in the data folder',
        options,
      );
    case 8: // SQLITE_READONLY
      return new Failure(
        'denied',
        'state-read-only',
        'The SQLite database is read-only. Check the permissions and mount options of the data folder',
        options,
      );
    case 10: // SQLITE_IOERR
    case 14: // SQLITE_CANTOPEN
      return new Failure(
        'unreachable',
        'disk-error',
        'The SQLite database cannot be opened, read or written. Check the disk, its quota, and the permissions of the data folder',
        options,
      );
    case 11: // SQLITE_CORRUPT
    case 26: // SQLITE_NOTADB
      return new Failure('corrupt', 'state-corrupt', damagedText, options);
    default:
      return new Failure(
        'bug',
        'bad-statement',
        'SQLite rejected a statement. Report this as a bug',
        options,
      );
  }
}
