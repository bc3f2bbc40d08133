/** The control plane's database, opened once and shared by all services. */

export type { AnyTransaction } from './commit-listeners.ts';
export {
  type InsertedRow,
  type InsertObserver,
  observeInserts,
  withoutInsertObserver,
} from './insert-observer.ts';
export type { Migration, ModuleMigrations } from './migrations.ts';
export * from './rows.ts';
export { type StateSettings, stateSettings } from './settings.ts';
export type { CommitLog, Exclusively, LoggedStatement } from './sqlite/commit-log.ts';
export { checkLoggedFile, replayLog } from './sqlite/logged-file.ts';
export { isPostgres, openState, type State, type StateOptions, tablesOf } from './state.ts';
export { addColumns, createIndex, createTable, type MigrationDb } from './table-builder.ts';

/** Loaded lazily, because it imports PostgreSQL's client. */
export const loadCopier = () => import('./copy/copy-database.ts');
export type { OpenSqlite } from './sqlite/client.ts';
