/**
 * Ends what a removed region had in identity: its endpoints, its token keys, and the shared token
 * keys, whose private part it knows.
 *
 * Invariant: a removal is cleaned up once, by the region's ID. The shared key that replaces the
 * others lists that ID, so a region that takes the name later is left alone.
 */
import { deleteRows, findRow } from '#core/state';
import type { IdentityCore, Tx } from '../core.ts';
import type { Db, TokenKeyRow } from '../tables.ts';
import { labelsOf } from '../tokens/keyring.ts';
import type { RegionView } from './region-link.ts';

export interface RemovalPlan {
  /** The removals that have not been cleaned up. */
  readonly pending: RegionView['removedRegions'];
  /** The keys with which a removed region could sign. */
  readonly exposed: readonly TokenKeyRow[];
  /** False until a shared key lists the removals, which the keys of release 0.3 do not. */
  readonly isTracked: boolean;
}

export async function planRemovals(db: Db, { removedRegions }: RegionView): Promise<RemovalPlan> {
  const keys = await db.selectFrom('identity_token_key').selectAll().execute();
  const lists = keys.map((key) => labelsOf(key).removed).filter((ids) => ids !== undefined);
  const isTracked = lists.length > 0;
  const pending = removedRegions.filter(({ id }) => !lists.some((ids) => ids.includes(id)));
  const isExposed = (key: TokenKeyRow) => {
    const { region, removed } = labelsOf(key);
    if (region !== undefined) return removedRegions.some(({ id }) => id === region);
    if (removed !== undefined) return removedRegions.some(({ id }) => !removed.includes(id));
    return pending.some(({ atUs }) => isTracked || key.created_at_us <= atUs);
  };
  return { pending, exposed: keys.filter(isExposed), isTracked };
}

export const isDone = ({ pending, exposed, isTracked }: RemovalPlan): boolean =>
  isTracked && pending.length + exposed.length === 0;

/** Call inside a change. */
export async function applyRemovals(core: IdentityCore, db: Tx, view: RegionView): Promise<void> {
  const plan = await planRemovals(db, view);
  if (isDone(plan)) return;
  const joined = [view.self, ...view.peers.map(({ name }) => name)];
  for (const { name: region_id } of plan.pending) {
    if (joined.includes(region_id)) continue;
    await deleteRows(db, 'identity_endpoint', { region_id });
    const child = await findRow(db, 'identity_region', { parent_region_id: region_id });
    if (child === undefined) await deleteRows(db, 'identity_region', { id: region_id });
  }
  await core.keyring.rotate(
    db,
    view.removedRegions.map(({ id }) => id),
  );
  for (const { kid } of plan.exposed) await deleteRows(db, 'identity_token_key', { kid });
}
