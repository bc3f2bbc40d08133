/** The types of the service's database and its transactions. */
import type { Kysely, Transaction } from 'kysely';
import type { MeteringTables } from './tables.ts';

export type Db = Kysely<MeteringTables>;
export type Tx = Transaction<MeteringTables>;
