import type { ModuleMigrations } from '#core/state';
import { createSecretTables } from './0001-secret.ts';
import { createStaleCopies } from './0002-key-copies.ts';

export const secretMigrations: ModuleMigrations = {
  room: 'secret',
  steps: [
    { number: 1, name: 'secret', apply: createSecretTables },
    { number: 2, name: 'key copies', apply: createStaleCopies },
  ],
};
