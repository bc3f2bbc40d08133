/**
 * Records durability `local` in volumes of older releases, whose type chose it. Without that record
 * they would become `replicated` on several machines.
 */

import { isFailure } from '#common';
import { findRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import { engineTypeSettings } from '../specs.ts';

async function findLocalVolumes({ db }: VolumeCore): Promise<string[]> {
  const ids: string[] = [];
  for (const type of await db.selectFrom('volume_type').select(['id', 'specs_json']).execute()) {
    if (engineTypeSettings(type.specs_json).durability !== 'local') continue;
    const rows = await findRows(db, 'volume', { type_id: type.id }, ['id']);
    for (const { id } of rows) ids.push(id);
  }
  return ids;
}

export async function recordLocalDurability(core: VolumeCore): Promise<void> {
  const { engine, log } = core;
  for (const id of await findLocalVolumes(core)) {
    try {
      if ((await engine.get(id)).durabilityChosen !== true)
        await engine.change(id, { durability: 'local' });
    } catch (error) {
      if (isFailure(error, 'missing')) continue;
      log.warn(
        { err: error, volumeId: id },
        "could not apply a volume type's durability; retrying at the next start",
      );
    }
  }
}
