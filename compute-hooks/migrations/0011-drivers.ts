/** The driver of a server that is not QEMU's. */
import type { Transaction } from 'kysely';

export async function addDrivers({ schema }: Transaction<unknown>): Promise<void> {
  await schema.alterTable('compute_server').addColumn('driver', 'text').execute();
}
