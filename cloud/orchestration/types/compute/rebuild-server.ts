/**
 * Rebuilds a server. That erases the root disk, so an image of it is taken first, and kept as long
 * as a replaced server would be. Until the stack commits, a return to the former image and user
 * data rebuilds from that copy.
 */
import { at, isEqual, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { done, type Progress, type Resource, type UserDataInfo, waiting } from '../type.ts';
import { compute } from './find-server.ts';
import { imageServer } from './server-image.ts';
import { userData } from './server-request.ts';

/** In the progress: the rebuild request may have been sent. */
const rebuildingKey = 'isRebuilding';

const names = ['image', 'user_data'];

export const untouchedByRebuild = (progress: ValueMap): readonly string[] =>
  progress[rebuildingKey] === true ? [] : names;

const rebuilds = (after: ValueMap, changed: readonly string[]): boolean =>
  changed.includes('image') ||
  (changed.includes('user_data') && after.user_data_update_policy === 'REBUILD');

export const overwrittenByRebuild: NonNullable<UserDataInfo['overwritten']> = (
  _before,
  after,
  changed,
) => (rebuilds(after, changed) ? 'the root disk of the server' : undefined);

const sourceOf = ({ image = null, user_data: text = null }: ValueMap): Value => [image, text];

/** Done when the rebuild has been requested, or none is needed. */
export async function rebuildServer(resource: Resource): Promise<Progress> {
  const { properties, before, progress, undo, rollbackSinceMs: sinceMs } = resource;
  const changed = names.filter((name) => !isEqual(properties[name] ?? null, before[name] ?? null));
  if (progress[rebuildingKey] === true) return await rebuild(resource);
  const isBack =
    changed.length > 0 &&
    progress.restore === undefined &&
    isEqual(undo?.source ?? null, sourceOf(properties));
  // A rollback erases no disk for user data that was changed without a rebuild.
  const isNeeded =
    sinceMs === undefined ? rebuilds(properties, changed) : changed.includes('image');
  if (!isBack && !isNeeded) return done();
  const isNewDisk = isBack && sinceMs !== undefined && Number(undo?.at_ms) >= sinceMs;
  if (resource.restorableSeconds > 0 && !isNewDisk) {
    const saving = await saveDisk(resource);
    if (!saving.done) return saving;
  }
  const isFirst = undo === undefined || isEqual(undo.source ?? null, sourceOf(before));
  const saved = { source: sourceOf(before), image: progress.image ?? null, at_ms: resource.nowMs };
  return waiting({
    progress: { [rebuildingKey]: true, isBack, from: (isBack ? undo?.image : null) ?? null },
    ...(isFirst && !isBack ? { undo: saved } : {}),
  });
}

async function saveDisk(resource: Resource): Promise<Progress> {
  const name = `${resource.physicalName.slice(0, 230)}-before-rebuild`;
  const { data: _, ...result } = await imageServer(resource, false, name);
  const id = result.progress?.image;
  if (id === undefined) return result;
  return { ...result, expiry: { service: 'image', path: `/v2/images/${textOf(id)}`, name } };
}

async function rebuild(resource: Resource): Promise<Progress> {
  const { properties, progress } = resource;
  const hasData = progress.isBack === true || properties.user_data_update_policy === 'REBUILD';
  const data = hasData ? await userData(resource) : {};
  const keep = at(properties, 'image_update_policy') === 'REBUILD_PRESERVE_EPHEMERAL';
  const imageRef = (await existing(resource, progress.from ?? null)) ?? properties.image ?? null;
  await resource.request({
    ...compute,
    method: 'POST',
    path: `/servers/${resource.physicalId}/action`,
    step: 'rebuild',
    version: Object.keys(data).length > 0 ? '2.57' : '2.36',
    body: { rebuild: { imageRef, ...data, ...(keep ? { preserve_ephemeral: true } : {}) } },
  });
  return done();
}

/** The copy may have expired since the failed update. */
async function existing(resource: Resource, id: Value): Promise<Value> {
  if (id === null) return null;
  const path = `/v2/images/${textOf(id)}`;
  return (await resource.get('image', path)) === undefined ? null : id;
}
