/** The tables of events and of the audit trail. */
import { sql } from 'kysely';
import {
  addColumns,
  createIndex,
  createTable,
  isPostgres,
  type MigrationDb,
  type ModuleMigrations,
} from '#core/state';
import { adjustXidOffset } from './xid-offset.ts';

export type EventRow = {
  seq: number;
  /** The ID of the writing transaction on PostgreSQL, and 0 on SQLite. See `events.ts`. */
  xid: number;
  id: string;
  type: string;
  resource_type: string | null;
  resource_id: string | null;
  project_id: string | null;
  user_id: string | null;
  request_id: string | null;
  at_us: number;
  payload: string;
};

export type AuditRow = {
  id: string;
  at_us: number;
  service: string;
  action: string;
  method: string;
  path: string;
  status: number;
  user_id: string | null;
  project_id: string | null;
  address: string;
  request_id: string;
  global_request_id: string | null;
  /** These columns are null in the records of release 0.3. */
  description: string | null;
  user_name: string | null;
  project_name: string | null;
  resource_type: string | null;
  resource_id: string | null;
  resource_name: string | null;
  /** A JSON object of texts. */
  details: string | null;
  /** The order of arrival. Null in the records of release 0.7 and earlier. */
  seq: number | null;
};

/** `name` is empty for the last `seq` that was given out. Other rows say what a target has got. */
export type AuditCursorRow = { name: string; seq: number };

export type JournalTables = { event: EventRow; audit: AuditRow; audit_cursor: AuditCursorRow };

export const journalMigrations: ModuleMigrations = {
  room: 'journal',
  steps: [
    { number: 1, name: 'events and audit', apply: createJournalTables },
    { number: 2, name: 'audit by request', apply: indexAuditByRequest },
    { number: 3, name: 'signal secrets removed from the audit trail', apply: removeSignalSecrets },
    { number: 4, name: 'offset of transaction IDs', apply: createXidOffset },
    { number: 5, name: 'names in the audit log', apply: addAuditNames },
    { number: 6, name: 'order of the audit log', apply: addAuditOrder },
  ],
  afterSteps: adjustXidOffset,
};

async function createJournalTables(db: MigrationDb): Promise<void> {
  const postgres = isPostgres(db);
  await createTable(db, 'event')
    .add('seq', postgres ? 'bigserial' : 'integer', { primaryKey: true, autoIncrement: !postgres })
    .bigint('xid', { default: postgres ? sql`(pg_current_xact_id()::text::bigint)` : 0 })
    .text('id type resource_type? resource_id? project_id? user_id? request_id?')
    .bigint('at_us')
    .text('payload')
    .execute();
  await createTable(db, 'audit')
    .text('id', { primaryKey: true })
    .bigint('at_us')
    .integer('status')
    .text('service action method path address request_id user_id? project_id? global_request_id?')
    .execute();
  for (const columns of ['xid seq', 'project_id xid seq', 'at_us'])
    await createIndex(db, 'event', columns);
  for (const columns of ['at_us id', 'user_id at_us', 'project_id at_us'])
    await createIndex(db, 'audit', columns);
}

async function indexAuditByRequest(db: MigrationDb): Promise<void> {
  await createIndex(db, 'audit', 'request_id');
}

async function removeSignalSecrets(db: MigrationDb): Promise<void> {
  await db
    .$extendTables<{ audit: { action: string; path: string } }>()
    .updateTable('audit')
    .set({ path: '/orchestration/v1/:project_id/signals/:token' })
    .where('action', '=', 'POST /v1/:project_id/signals/:token')
    .execute();
}

async function createXidOffset(db: MigrationDb): Promise<void> {
  await createTable(db, 'event_xid_offset').bigint('amount', { primaryKey: true }).execute();
}

async function addAuditNames(db: MigrationDb): Promise<void> {
  await addColumns(db, 'audit')
    .text('description? user_name? project_name?')
    .text('resource_type? resource_id? resource_name? details?')
    .execute();
}

async function addAuditOrder(db: MigrationDb): Promise<void> {
  await addColumns(db, 'audit').bigint('seq?').execute();
  await createIndex(db, 'audit', 'seq');
  await createTable(db, 'audit_cursor').text('name', { primaryKey: true }).bigint('seq').execute();
}
