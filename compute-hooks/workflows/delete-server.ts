/** The workflow that preempts any operation and deletes a server's guest, ports and disks. */
import Type from 'typebox';
import { declareWorkflow, hasEnded, rerunLater, type Workflow } from '#core/operations';
import { findRow, tablesOf } from '#core/state';
import type { ComputeCore } from '../core.ts';
import { finish } from '../operations.ts';
import { attachmentOf, disksOf } from '../rows.ts';
import { release } from '../scheduler.ts';
import type { ComputeTables, DiskRow, ServerRow } from '../tables.ts';
import { deleteUndoPoints } from '../undo-points.ts';
import { dropDisk, getServer, releasePorts, removeGuest } from './parts.ts';

export function deleteServerWorkflow(core: ComputeCore): Workflow {
  return declareWorkflow({
    name: 'server.delete',
    input: Type.Object({
      serverId: Type.String(),
      before: Type.Union([Type.String(), Type.Null()]),
    }),
    // A half-deleted server is useless, so the deletion is retried until it succeeds.
    pointOfNoReturn: 'settle',
    steps: [
      {
        name: 'settle',
        timeoutMs: 60_000,
        retriesMax: 3,
        run: async ({ input: { before }, operation: own }) => {
          if (before === null) return undefined;
          const operation = await core.operations.find(before);
          if (operation === undefined || hasEnded(operation)) return undefined;
          await core.operations.cancel(before);
          return rerunLater(own, core.clock);
        },
      },
      {
        name: 'guest',
        timeoutMs: 120_000,
        retriesMax: 5,
        run: async ({ input }) => {
          const server = await getServer(core, input.serverId);
          await removeGuest(core, server);
          await releasePorts(core, server);
          return undefined;
        },
      },
      {
        name: 'disks',
        timeoutMs: 300_000,
        retriesMax: 5,
        run: async ({ input: { serverId } }) => {
          const server = await getServer(core, serverId);
          for (const disk of await disksOf(core.db, serverId)) {
            if (disk.kind === 'volume' && disk.delete_on_termination === 1)
              await deleteVolume(core, server, disk);
            else await dropDisk(core, disk, { force: true });
          }
          await deleteUndoPoints(core, serverId);
          return undefined;
        },
      },
    ],
    ended: async (transaction, operation, { serverId }) => {
      const tx = tablesOf<ComputeTables>(transaction);
      if (operation.state === 'succeeded') {
        for (const table of [
          'compute_disk',
          'compute_port',
          'compute_console',
          'compute_uefi',
        ] as const)
          await tx.deleteFrom(table).where('server_id', '=', serverId).execute();
        await release(tx, serverId);
        await core.quotas.release(tx, serverId);
      }
      const deleted = { deleted_at_us: core.clock.latestUs(), group_id: null };
      await finish(core, tx, serverId, operation, operation.state === 'succeeded' ? deleted : {});
    },
  });
}

/** A failed creation has released its volumes, and their owner may have used them since. */
async function deleteVolume(core: ComputeCore, server: ServerRow, disk: DiskRow): Promise<void> {
  await core.volumes?.releaseAndDelete({
    attachmentId: attachmentOf(disk),
    volumeId: disk.volume_id,
    projectId: server.project_id,
    unusedSinceUs: server.made === 0 ? await creationEndUs(core, server) : undefined,
  });
}

async function creationEndUs({ db }: ComputeCore, server: ServerRow): Promise<number> {
  const action = await findRow(db, 'compute_action', { server_id: server.id, action: 'create' }, [
    'ended_at_us',
  ]);
  return action?.ended_at_us ?? server.created_at_us;
}
