/** Images, their contents, properties, tags and members, transfers and tasks. */
import { sql } from 'kysely';
import { createIndex, createTable, type MigrationDb } from '#core/state';

export async function createImageTables(db: MigrationDb): Promise<void> {
  await createTable(db, 'image_content')
    .text('id state md5? sha512? format? volume_state volume_id? volume_reason source?')
    .bigint('size? virtual_size? created_at_us')
    .primaryKey('id')
    .index('sha512', { unique: true, where: sql<boolean>`state = 'stored'` })
    .execute();
  await createTable(db, 'image_image')
    .text('id owner? name? visibility container_format? disk_format? state reason checksum?')
    .text('os_hash_value? content_id? staged_id?')
    .bigint('protected os_hidden min_disk min_ram size? virtual_size? created_at_us updated_at_us')
    .primaryKey('id')
    .foreignKey('content_id', 'image_content')
    .foreignKey('staged_id', 'image_content')
    .index('owner')
    .index('visibility')
    .index('created_at_us id')
    .index('content_id')
    .execute();
  await createTable(db, 'image_property')
    .text('image_id name value')
    .foreignKey('image_id', 'image_image', { onDelete: 'cascade' })
    .primaryKey('image_id name')
    .execute();
  await createTable(db, 'image_tag')
    .text('image_id value')
    .foreignKey('image_id', 'image_image', { onDelete: 'cascade' })
    .primaryKey('image_id value')
    .execute();
  await createTable(db, 'image_member')
    .text('image_id member_id status')
    .bigint('created_at_us updated_at_us')
    .foreignKey('image_id', 'image_image', { onDelete: 'cascade' })
    .primaryKey('image_id member_id')
    .execute();
  await createTable(db, 'image_transfer')
    .text('image_id kind content_id holder')
    .bigint('lease_until_us')
    .foreignKey('image_id', 'image_image', { onDelete: 'cascade' })
    .primaryKey('image_id')
    .execute();
  await createIndex(db, 'image_member', 'member_id');
  await createTable(db, 'image_task')
    .text('id type status owner? image_id? user_id request_id input result? message')
    .bigint('created_at_us updated_at_us expires_at_us?')
    .primaryKey('id')
    .index('image_id status', { name: 'image_task_by_image_id' })
    .execute();
}
