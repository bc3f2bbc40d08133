/** Volume mirrors. A mirror's row has no foreign key: it outlives a deleted volume until the other region has deleted its copy. */
import type { Transaction } from 'kysely';

export async function createMirrors({ schema }: Transaction<unknown>): Promise<void> {
  await schema.alterTable('volume').addColumn('replication_status', 'text').execute();
  await schema.alterTable('volume').addColumn('mirror_of', 'text').execute();
  await schema.alterTable('volume_group').addColumn('replication', 'text').execute();
  await schema
    .createTable('volume_mirror')
    .addColumn('id', 'text', (column) => column.notNull())
    .addColumn('role', 'text', (column) => column.notNull())
    .addColumn('peer', 'text', (column) => column.notNull())
    .addColumn('is_origin', 'bigint', (column) => column.notNull())
    .addColumn('term', 'bigint', (column) => column.notNull())
    .addColumn('type_id', 'text', (column) => column.notNull())
    .addColumn('pin', 'text')
    .addColumn('pin_at_us', 'bigint', (column) => column.notNull())
    .addColumn('next_pin', 'text')
    .addColumn('next_at_us', 'bigint', (column) => column.notNull())
    .addColumn('next_offset', 'bigint', (column) => column.notNull())
    .addPrimaryKeyConstraint('volume_mirror_pk', ['id'])
    .execute();
}
