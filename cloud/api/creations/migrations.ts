/** The table of keyed requests. A published step never changes: later ones alter. */
import type { ModuleMigrations } from '#cloud/state';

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
    {
      number: 1,
      name: 'creations',
      apply: async ({ schema }) => {
        await schema
          .createTable('api_creation')
          .addColumn('id', 'text', (column) => column.primaryKey())
          .addColumn('request', 'text', (column) => column.notNull())
          .addColumn('owner', 'text', (column) => column.notNull())
          .addColumn('until_us', 'bigint', (column) => column.notNull())
          .addColumn('epoch', 'integer', (column) => column.notNull())
          .addColumn('inserted', 'text', (column) => column.notNull())
          .addColumn('answer', 'text')
          .addColumn('begun_at_us', 'bigint', (column) => column.notNull())
          .execute();
        await schema
          .createIndex('api_creation_by_time')
          .on('api_creation')
          .column('begun_at_us')
          .execute();
      },
    },
    {
      number: 2,
      name: 'words',
      apply: async ({ schema }) => {
        await schema
          .alterTable('api_creation')
          .addColumn('word', 'text', (column) => column.notNull().defaultTo(''))
          .execute();
      },
    },
  ],
};
