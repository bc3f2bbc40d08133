/** Settings of the control plane's database. */

import { declareSettings, type SettingsOf } from '#common';
import { matching, orEmpty } from '#common/setting-parsers';

export const stateSettings = declareSettings({
  url: {
    type: 'text',
    default: '',
    parse: orEmpty(matching(/^postgres(ql)?:\/\//, 'a URL that begins with postgresql://')),
    example: 'postgresql://pileus@db.example/pileus',
    about:
      'The control plane database: empty for SQLite in the data folder, or a postgresql:// URL (keep its password in ~/.pgpass).',
  },
  connectionsMax: {
    type: 'integer',
    default: 10,
    min: 1,
    max: 500,
    about: 'Maximum number of PostgreSQL connections per process.',
  },
  transactionRetriesMax: {
    type: 'integer',
    default: 30,
    min: 0,
    max: 1_000,
    about:
      'Retries of a PostgreSQL transaction after a serialization failure or deadlock, before the request gets 503.',
  },
  waitingMax: {
    type: 'integer',
    default: 20_000,
    min: 1,
    max: 1_000_000,
    about: 'Maximum number of statements queued for the database; further requests get 503.',
  },
  busyTimeoutMs: {
    type: 'integer',
    default: 5_000,
    min: 0,
    max: 60_000,
    about: 'How long a statement waits for another process to unlock the SQLite file.',
  },
  transactionTimeoutMs: {
    type: 'integer',
    default: 30_000,
    min: 100,
    max: 600_000,
    about: 'Time limit of a transaction. The timeouts of PostgreSQL connections derive from it.',
  },
});

export type StateSettings = SettingsOf<typeof stateSettings>;
