/** The database options of a control plane: a PostgreSQL URL, or the SQLite log. */

import { Failure } from '#common';
import type { MasterSecret } from '#common/crypto/master-keys';
import type { StateOptions } from '#core/state';
import type { DataFolder } from '#membership/folder/data-folder';
import { restoreMarkerPath } from '#membership/folder/restore-marker';
import type { ControllerMember } from '#membership/members/member-interfaces';
import type { Rows } from '#quorum';
import { sqlitePathIn } from './database/sqlite-file.ts';
import type { FailoverContext } from './election/failover-member.ts';
import { SoleLog } from './ring-log/sole-log.ts';
import { openSqliteLog, type SqliteAccess } from './ring-log/sqlite-log.ts';

interface AccessParts {
  readonly folder: DataFolder;
  readonly masterKeys: MasterSecret;
  readonly member: ControllerMember;
  readonly tables: Rows;
}

export async function databaseAccess(
  { folder, masterKeys, member, tables }: AccessParts,
  {
    settings,
    clock,
    random,
    log,
    observers,
    machine,
  }: FailoverContext & { readonly machine: SqliteAccess },
  opened: AsyncDisposableStack,
): Promise<Partial<StateOptions>> {
  const url = member.databaseUrl;
  if (url === undefined)
    throw new Failure(
      'busy',
      'start-failed',
      'The database is unknown, because failover did not start on this member. See pileus status',
    );
  if (url !== '') return { settings: { ...settings.state, url } };
  const isRestored = folder.files.existsSync(restoreMarkerPath(folder));
  const path = sqlitePathIn(folder);
  const parts = {
    path,
    tables,
    secret: masterKeys,
    clock,
    random,
    log,
    observers,
    term: member.term,
    isRestored,
  };
  const { openSqlite, sqliteImages } = machine;
  return { commitLog: await openSqliteLog({ ...parts, openSqlite, sqliteImages }, opened) };
}

/** For a single machine whose database is SQLite. */
export function openSoleLog(
  { folder, masterKeys, tables }: Omit<AccessParts, 'member'>,
  { clock, random, log, observers, machine }: FailoverContext & { readonly machine: SqliteAccess },
): Promise<SoleLog> {
  const { openSqlite, sqliteImages } = machine;
  const parts = {
    path: sqlitePathIn(folder),
    tables,
    secret: masterKeys,
    clock,
    random,
    log,
    observers,
  };
  const isRestored = folder.files.existsSync(restoreMarkerPath(folder));
  return SoleLog.open({ ...parts, openSqlite, sqliteImages, isRestored });
}
