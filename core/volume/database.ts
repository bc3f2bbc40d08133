/** The types of the service's database and its transactions. */
import type { Kysely, Transaction } from 'kysely';
import type { VolumeTables } from './tables.ts';

export type Db = Kysely<VolumeTables>;
export type Tx = Transaction<VolumeTables>;
