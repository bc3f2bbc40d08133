/** A retired server has its own time until which it can be restored. */
import type { Transaction } from 'kysely';

export async function addRetirement({ schema }: Transaction<unknown>): Promise<void> {
  await schema.alterTable('compute_server').addColumn('retired_until_us', 'bigint').execute();
}
