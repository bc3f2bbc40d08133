/**
 * A rebuild erases the root disk, so an image of the disk is taken first. It is kept as long as a replaced server would be. Until the stack commits,
 * returning to the former image and user data rebuilds from that copy.
 */
import { at, isEqual, textOf, type Value, type ValueMap } from '../../template/value.ts';
import { done, type HeldData, type Progress, type Resource, waiting } from '../type.ts';
import { compute } from './find-server.ts';
import { imageServer } from './server-image.ts';
import { userData } from './server-request.ts';

/** In the progress: the rebuild may have been asked for. */
const rebuildingKey = 'isRebuilding';

const names = ['image', 'user_data'];

export const untouchedByRebuild = (progress: ValueMap): readonly string[] =>
  progress[rebuildingKey] === true ? [] : names;

const rebuilds = (after: ValueMap, changed: readonly string[]): boolean =>
  changed.includes('image') ||
  (changed.includes('user_data') && after.user_data_update_policy === 'REBUILD');

export const overwrittenByRebuild: NonNullable<HeldData['overwritten']> = (
  _before,
  after,
  changed,
) => (rebuilds(after, changed) ? 'the root disk of the server' : undefined);

const sourceOf = ({ image = null, user_data: text = null }: ValueMap): Value => [image, text];

/** Done when the rebuild has been asked for, or none is needed. */
export async function rebuildServer(thing: Resource): Promise<Progress> {
  const { properties, before, progress, undo, rollbackSinceMs: sinceMs } = thing;
  const changed = names.filter((name) => !isEqual(properties[name] ?? null, before[name] ?? null));
  if (progress[rebuildingKey] === true) return await rebuild(thing);
  const isBack =
    changed.length > 0 &&
    progress.restore === undefined &&
    isEqual(undo?.source ?? null, sourceOf(properties));
  // A rollback erases no disk for user data that was changed without a rebuild.
  const isWanted =
    sinceMs === undefined ? rebuilds(properties, changed) : changed.includes('image');
  if (!isBack && !isWanted) return done();
  const isNewDisk = isBack && sinceMs !== undefined && Number(undo?.at_ms) >= sinceMs;
  if (thing.restorableSeconds > 0 && !isNewDisk) {
    const saving = await saveDisk(thing);
    if (!saving.done) return saving;
  }
  const isFirst = undo === undefined || isEqual(undo.source ?? null, sourceOf(before));
  const saved = { source: sourceOf(before), image: progress.image ?? null, at_ms: thing.nowMs };
  return waiting({
    progress: { [rebuildingKey]: true, isBack, from: (isBack ? undo?.image : null) ?? null },
    ...(isFirst && !isBack ? { undo: saved } : {}),
  });
}

async function saveDisk(thing: Resource): Promise<Progress> {
  const name = `${thing.physicalName.slice(0, 230)}-before-rebuild`;
  const { data: _, ...news } = await imageServer(thing, false, name);
  const id = news.progress?.image;
  if (id === undefined) return news;
  return { ...news, expiry: { service: 'image', path: `/v2/images/${textOf(id)}`, name } };
}

async function rebuild(thing: Resource): Promise<Progress> {
  const { properties, progress } = thing;
  const hasData = progress.isBack === true || properties.user_data_update_policy === 'REBUILD';
  const data = hasData ? await userData(thing) : {};
  const keep = at(properties, 'image_update_policy') === 'REBUILD_PRESERVE_EPHEMERAL';
  const imageRef = (await existing(thing, progress.from ?? null)) ?? properties.image ?? null;
  await thing.ask({
    ...compute,
    method: 'POST',
    path: `/servers/${thing.physicalId}/action`,
    step: 'rebuild',
    version: Object.keys(data).length > 0 ? '2.57' : '2.36',
    body: { rebuild: { imageRef, ...data, ...(keep ? { preserve_ephemeral: true } : {}) } },
  });
  return done();
}

/** The copy may have expired since the failed update. */
async function existing(thing: Resource, id: Value): Promise<Value> {
  if (id === null) return null;
  const path = `/v2/images/${textOf(id)}`;
  return (await thing.ask({ service: 'image', method: 'GET', path })) === undefined ? null : id;
}
