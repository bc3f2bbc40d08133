/** The storage has no record of a withdrawn transfer offer, so a restore ends every offer. */
import type { Differences } from '#core/operations';
import { deleteRows, findRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { TransferRow } from '../tables.ts';

export async function isRestoredOffer(core: VolumeCore, offer: TransferRow): Promise<boolean> {
  const recovery = await core.operations.restore.recovery();
  return recovery !== undefined && offer.created_at_us < recovery.sinceUs;
}

export async function* compareOffers(core: VolumeCore): Differences {
  for (const offer of await findRows(core.db, 'volume_transfer', {})) {
    if (!(await isRestoredOffer(core, offer))) continue;
    yield {
      resource: 'volume',
      id: offer.volume_id,
      projectId: offer.source_project_id,
      kind: 'changed',
      detail: 'has a transfer offer that may have been withdrawn after the backup',
      repair: async () => {
        await deleteRows(core.db, 'volume_transfer', { id: offer.id });
        return 'the offer is deleted';
      },
    };
  }
}
