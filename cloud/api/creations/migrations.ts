/** The table of create requests that carry an idempotency key. */
import { addColumns, createTable, type MigrationDb, type ModuleMigrations } from '#cloud/state';

export type CreationTables = {
  api_creation: {
    /** Hash of who asked, for what, under which key. */
    id: string;
    /** Sealed hash of the body: another one under the same key is refused. */
    request: string;
    /** The process that works on it, until when it surely does, and how often it was begun. */
    owner: string;
    until_us: number;
    epoch: number;
    /** JSON: which rows its transactions have inserted so far. */
    inserted: string;
    /** Sealed JSON, since answers may hold passwords; null until there is one. */
    answer: string | null;
    /** What the keys of things that it has made elsewhere derive from; another one after a refusal. */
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
