/** The table of create requests that carry an idempotency key. */
import { addColumns, createTable, type MigrationDb, type ModuleMigrations } from '#core/state';

export type CreationTables = {
  api_creation: {
    /** A hash of the caller, the requested operation and the idempotency key. */
    id: string;
    /** The encrypted hash of the body. A different body with the same key is refused. */
    request: string;
    /** The lease: its owning process, its expiry, and the number of attempts. */
    owner: string;
    until_us: number;
    epoch: number;
    /** JSON: the rows that the request's transactions have inserted so far. */
    inserted: string;
    /** The response as encrypted JSON, because it may contain passwords. Null until it exists. */
    answer: string | null;
    /** The seed of the keys of nested requests to other services. It changes after a refusal. */
    word: string;
    begun_at_us: number;
  };
};

export const apiMigrations: ModuleMigrations = {
  room: 'api',
  steps: [
    { number: 1, name: 'creations', apply: createCreations },
    { number: 2, name: 'words', apply: addKeySeed },
  ],
};

async function createCreations(db: MigrationDb): Promise<void> {
  await createTable(db, 'api_creation')
    .text('id', { primaryKey: true })
    .text('request owner')
    .bigint('until_us')
    .integer('epoch')
    .text('inserted answer?')
    .bigint('begun_at_us')
    .index('begun_at_us', { name: 'api_creation_by_time' })
    .execute();
}

async function addKeySeed(db: MigrationDb): Promise<void> {
  await addColumns(db, 'api_creation').text('word', { default: '' }).execute();
}
