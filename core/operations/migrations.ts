/** The tables of operations and their steps. */
import {
  addColumns,
  createIndex,
  createTable,
  type MigrationDb,
  type ModuleMigrations,
} from '#core/state';

export const operationMigrations: ModuleMigrations = {
  room: 'operations',
  steps: [
    { number: 1, name: 'operations', apply: createOperationTables },
    { number: 2, name: 'operations by request', apply: indexByRequest },
    { number: 3, name: 'restores', apply: addRestores },
  ],
};

async function createOperationTables(db: MigrationDb): Promise<void> {
  await createTable(db, 'operation')
    .text('id', { primaryKey: true })
    .text('workflow state project_id? user_id? request_id? resource_type? resource_id? parent_id?')
    .text('input memory')
    .integer('step')
    .text('step_name')
    .integer('step_count attempts starts')
    .bigint('progress_done? progress_total?')
    .text('progress_unit? owner?')
    .bigint('lease_epoch lease_until_us')
    .integer('cancel_asked undoing')
    .text('error?')
    .bigint('due_at_us created_at_us updated_at_us ended_at_us?')
    .index('ended_at_us due_at_us')
    .index('project_id created_at_us')
    .index('resource_type resource_id')
    .index('parent_id')
    .execute();
  await createTable(db, 'operation_step')
    .text('operation_id', { references: 'operation.id', onDelete: 'cascade' })
    .integer('number')
    .text('name state')
    .integer('attempts')
    .bigint('started_at_us ended_at_us?')
    .text('error?')
    .primaryKey('operation_id number')
    .execute();
}

async function indexByRequest(db: MigrationDb): Promise<void> {
  await createIndex(db, 'operation', 'request_id');
}

async function addRestores(db: MigrationDb): Promise<void> {
  await addColumns(db, 'operation').integer('held', { default: 0 }).execute();
  await createTable(db, 'operation_restore')
    .integer('id', { primaryKey: true })
    .bigint('generation restored_at_us?')
    .text('cause?')
    .execute();
  await db
    .$extendTables<{ operation_restore: { id: number; generation: number } }>()
    .insertInto('operation_restore')
    .values({ id: 1, generation: 0 })
    .execute();
}
