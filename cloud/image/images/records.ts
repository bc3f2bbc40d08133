/** Reads images with their tags, properties and computed status. */

import { type RawBuilder, sql } from 'kysely';
import type { Db, ImageCore } from '../core.ts';
import { imageMissing } from '../failures.ts';
import type { ImageRow } from '../tables.ts';

export type Status = ImageRow['state'] | 'saving' | 'uploading' | 'importing';

export interface ImageRecord extends ImageRow {
  readonly status: Status;
  readonly wasImported: boolean;
  /** Whether the caller's project is a member of the (shared) image. */
  readonly isMember: boolean;
  readonly tags: readonly string[];
  readonly properties: ReadonlyMap<string, string>;
}

/** The status is computed, so an interrupted upload reverts it as soon as its lease expires. */
export function statusOf(nowUs: number): RawBuilder<Status> {
  return sql<Status>`case
    when image_image.state = 'queued' and exists (select 1 from image_task
      where image_task.image_id = image_image.id and image_task.status in ('pending', 'processing')) then 'importing'
    when image_image.state = 'queued' and exists (select 1 from image_transfer
      where image_transfer.image_id = image_image.id and image_transfer.lease_until_us > ${nowUs})
      then (select kind from image_transfer where image_transfer.image_id = image_image.id)
    when image_image.state = 'queued' and image_image.staged_id is not null then 'uploading'
    else image_image.state end`;
}

function memberOf(projectId: string | undefined): RawBuilder<number> {
  return sql<number>`case when image_image.visibility = 'shared' and exists (select 1 from image_member
    where image_member.image_id = image_image.id and image_member.member_id = ${projectId ?? ''})
    then 1 else 0 end`;
}

const importedOf = sql<number>`case when exists (select 1 from image_task
  where image_task.image_id = image_image.id) then 1 else 0 end`;

export function selectImages(core: ImageCore, db: Db, projectId: string | undefined) {
  return db
    .selectFrom('image_image')
    .selectAll('image_image')
    .select([
      statusOf(core.nowUs()).as('status'),
      memberOf(projectId).as('member'),
      importedOf.as('imported'),
    ]);
}

export async function findImage(
  core: ImageCore,
  id: string,
  options: { readonly projectId: string | undefined; readonly db?: Db },
): Promise<ImageRecord | undefined> {
  const db = options.db ?? core.db;
  const row = await selectImages(core, db, options.projectId)
    .where('image_image.id', '=', id.toLowerCase())
    .executeTakeFirst();
  if (row === undefined) return undefined;
  const [image] = await withParts(db, [row]);
  return image;
}

/** Ignores the caller's project. */
export async function requireImage(core: ImageCore, id: string): Promise<ImageRecord> {
  const image = await findImage(core, id, { projectId: undefined });
  if (image === undefined) throw imageMissing(id);
  return image;
}

type SelectedRow = ImageRow & {
  readonly status: Status;
  readonly member: number;
  readonly imported: number;
};

/** Adds tags and properties, with two queries for all rows. */
export async function withParts(db: Db, rows: readonly SelectedRow[]): Promise<ImageRecord[]> {
  const ids = rows.map(({ id }) => id);
  if (ids.length === 0) return [];
  const properties = await db
    .selectFrom('image_property')
    .selectAll()
    .where('image_id', 'in', ids)
    .orderBy('name')
    .execute();
  const tags = await db
    .selectFrom('image_tag')
    .selectAll()
    .where('image_id', 'in', ids)
    .orderBy('value')
    .execute();
  return rows.map(({ member, imported, ...row }) => ({
    ...row,
    wasImported: Number(imported) === 1,
    isMember: Number(member) === 1,
    tags: tags.filter((tag) => tag.image_id === row.id).map(({ value }) => value),
    properties: new Map(
      properties
        .filter((property) => property.image_id === row.id)
        .map(({ name, value }) => [name, value]),
    ),
  }));
}
