/** A frozen backend (`volume host set --disable`) serves I/O, but creates and deletes nothing. */

import { deleteRows, findRow } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Db, Tx } from '../database.ts';
import { volumeFailure } from '../failures.ts';

const idOf = (core: VolumeCore) => `frozen/${core.host}@pileus`;

export async function isFrozen(core: VolumeCore, db: Db | Tx = core.db): Promise<boolean> {
  const row = await findRow(db, 'volume_disabled_service', { id: idOf(core) }, ['id']);
  return row !== undefined;
}

export async function refuseFrozen(core: VolumeCore, db: Db | Tx): Promise<void> {
  if (await isFrozen(core, db))
    throw volumeFailure('invalid-input', {
      why: 'Modification operations are not allowed on frozen storage backends.',
    });
}

export async function freeze(core: VolumeCore): Promise<void> {
  const row = { id: idOf(core), reason: null, since_us: core.clock.nowUs() };
  await core.db
    .insertInto('volume_disabled_service')
    .values(row)
    .onConflict((conflict) => conflict.column('id').doNothing())
    .execute();
}

export async function thaw(core: VolumeCore): Promise<void> {
  await deleteRows(core.db, 'volume_disabled_service', { id: idOf(core) });
}
