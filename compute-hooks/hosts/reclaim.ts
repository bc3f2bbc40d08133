/** Deletes soft-deleted servers and undo points whose retention time has passed. */
import { ownerOf } from '../availability/eligibility.ts';
import type { ComputeCore, Db, Tx } from '../core.ts';
import { beginDelete } from '../resources/servers/servers.ts';
import { softDeleteMs } from '../soft-delete.ts';
import { deleteExpiredUndoPoints } from '../undo-points.ts';

const atOnceMax = 100;

export async function reclaimServers(core: ComputeCore): Promise<void> {
  if (await core.operations.restore.holdsDeletions()) return;
  for (const { id } of await due(core, core.db).limit(atOnceMax).execute())
    await core.change(async (transaction) => {
      // Its owner may have restored it since it was listed.
      const server = await due(core, transaction).where('id', '=', id).executeTakeFirst();
      if (server === undefined) return;
      await beginDelete(core, transaction, ownerOf(core, server), server);
    });
  await deleteExpiredUndoPoints(core);
}

function due(core: ComputeCore, db: Db | Tx) {
  const nowUs = core.clock.earliestUs();
  return db
    .selectFrom('compute_server')
    .selectAll()
    .where('mode', '=', 'soft-deleted')
    .where('operation_id', 'is', null)
    .where('deleted_at_us', 'is', null)
    .where((row) =>
      row.or([
        row('retired_until_us', '<=', nowUs),
        row.and([
          row('retired_until_us', 'is', null),
          row('updated_at_us', '<=', nowUs - softDeleteMs(core, true) * 1000),
        ]),
      ]),
    );
}
