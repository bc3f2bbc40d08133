/** A page of the images that a caller may see. */

import { type RawBuilder, sql } from 'kysely';
import { type Page, readPage } from '#core/api';
import { callerOf, isAdmin, type Request } from '../caller.ts';
import type { ImageCore } from '../core.ts';
import { invalid } from '../failures.ts';
import { limitOf, orderOf, unknownMarker } from '../paging.ts';
import { targetOf } from './access.ts';
import { filtersOf } from './filters.ts';
import { findImage, type ImageRecord, selectImages, statusOf, withParts } from './records.ts';

export async function listImages(core: ImageCore, request: Request): Promise<Page<ImageRecord>> {
  const { query } = request;
  const nowUs = core.nowUs();
  const page = await readPage(selectImages(core, core.db, callerOf(request).projectId), {
    query,
    order: orderOf(query, {
      name: 'name',
      status: statusOf(nowUs),
      container_format: 'container_format',
      disk_format: 'disk_format',
      size: 'size',
      id: 'id',
      created_at: 'created_at_us',
      updated_at: 'updated_at_us',
    }),
    limit: limitOf(core, query),
    where: [...visibleTo(request), ...filtersOf(query, nowUs)],
    marker: await visibleMarker(core, request),
    unknownMarker,
  });
  return { ...page, rows: await withParts(core.db, page.rows) };
}

/**
 * A project sees public images, its own, and shared ones with the requested member status.
 * Administrators see all. Other projects' community images are listed only on request.
 */
function visibleTo(request: Request): RawBuilder<boolean>[] {
  const { projectId = '' } = callerOf(request);
  const memberStatus = request.query.get('member_status') ?? 'accepted';
  if (!['pending', 'accepted', 'rejected', 'all'].includes(memberStatus))
    throw invalid(`Invalid status: ${memberStatus.slice(0, 64)}`);
  const conditions: RawBuilder<boolean>[] = [];
  if (!isAdmin(request)) {
    const ofStatus =
      memberStatus === 'all' ? sql`` : sql`and image_member.status = ${memberStatus}`;
    conditions.push(sql<boolean>`(image_image.visibility in ('public', 'community') or image_image.owner = ${projectId}
      or (image_image.visibility = 'shared' and exists (select 1 from image_member
        where image_member.image_id = image_image.id and image_member.member_id = ${projectId} ${ofStatus})))`);
  }
  if (!request.query.get('visibility'))
    conditions.push(
      sql<boolean>`(image_image.visibility <> 'community' or image_image.owner = ${projectId})`,
    );
  return conditions;
}

async function visibleMarker(core: ImageCore, request: Request): Promise<string | null> {
  const marker = request.query.get('marker');
  if (marker === null) return null;
  const { projectId } = callerOf(request);
  const image = await findImage(core, marker, { projectId });
  if (image === undefined || !request.may('get_image', targetOf(request, image)))
    throw unknownMarker(marker);
  return image.id;
}
