/** A minimal module with one table, for tests of the database layer. */
import { createTable, type ModuleMigrations } from '../index.ts';

export type Tables = {
  fruit: { id: string; name: string; amount: number; basket: string | null };
};

export const fruits: ModuleMigrations = {
  room: 'fruit',
  steps: [
    {
      number: 1,
      name: 'fruit',
      apply: (db) =>
        createTable(db, 'fruit')
          .text('id', { primaryKey: true })
          .text('name', { unique: true })
          .integer('amount')
          .text('basket?', { references: 'fruit.id' })
          .execute(),
    },
  ],
};

export const rowOf = (id: string, amount = 1) => ({
  id,
  name: `name of ${id}`,
  amount,
  basket: null,
});
