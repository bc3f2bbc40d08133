/**
 * Deletes a replica or a fragment. A copy that its primary lacks may be on a handoff, from which
 * repair would copy it back, and it would then keep its space until garbage collection.
 */
import type { BlobKey } from '#wire';
import type { Core } from '../core.ts';
import type { Replica } from '../replica.ts';

/** Fails only if the primary fails. `onAbsent` is called unless the primary has deleted a copy. */
export async function deleteCopy(
  primary: Replica,
  key: BlobKey,
  onAbsent: () => void,
): Promise<void> {
  let wasThere = false;
  try {
    wasThere = await primary.call('blob', 0, async (device) => {
      // A device that is being refilled refuses the query, but not the deletion.
      const [stat] = await Promise.allSettled([device.statBlob(key)]);
      await device.deleteBlob(key);
      return stat.status === 'fulfilled' && stat.value !== undefined;
    });
  } finally {
    if (!wasThere) onAbsent();
  }
}

/** In the background. A copy that cannot be deleted is left to garbage collection. */
export function deleteFromHandoffs(handoffs: readonly Replica[], key: BlobKey): void {
  const remove = (handoff: Replica) => handoff.call('blob', 0, (device) => device.deleteBlob(key));
  void Promise.allSettled(handoffs.filter(({ isDown }) => !isDown).map(remove));
}

/**
 * Deletes the blob from the `former` primaries of a ring change that are not among the present
 * `owners`.
 */
export function deleteFromFormer(
  core: Core,
  key: BlobKey,
  { former, owners }: { readonly former: readonly number[]; readonly owners: readonly Replica[] },
): void {
  const left = former.filter((id) => !owners.some(({ device }) => device === id));
  if (left.length === 0) return;
  const holders = core.all.filter(({ device }) => left.includes(device));
  deleteFromHandoffs(holders, key);
}
