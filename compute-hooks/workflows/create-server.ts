/** The workflow that creates a server's disks, ports and guest. */
import Type from 'typebox';
import { declareWorkflow, rerunLater, type Workflow } from '#core/operations';
import { tablesOf } from '#core/state';
import type { ComputeCore } from '../core.ts';
import { change, failureOf, finish } from '../operations.ts';
import { disksOf, findServer } from '../rows.ts';
import { release } from '../scheduler.ts';
import type { ComputeTables } from '../tables.ts';
import {
  dropDisk,
  ensureDisks,
  ensurePorts,
  getServer,
  releasePorts,
  removeGuest,
  startGuest,
} from './parts.ts';

const minuteMs = 60_000;

export function createServerWorkflow(core: ComputeCore): Workflow {
  return declareWorkflow({
    name: 'server.create',
    input: Type.Object({ serverId: Type.String() }),
    steps: [
      {
        name: 'disks',
        // The image of an encrypted volume is copied.
        timeoutMs: 60 * minuteMs,
        retriesMax: 3,
        // The request reserves the volumes and ports that it names.
        isBegunByRequest: () => true,
        run: async ({ input, operation }) => {
          const created = await ensureDisks(core, await getServer(core, input.serverId));
          return created ? undefined : rerunLater(operation, core.clock);
        },
        undo: async ({ input }) => {
          for (const disk of await disksOf(core.db, input.serverId))
            await dropDisk(core, disk, { force: true });
          const server = await findServer(core.db, input.serverId);
          if (server !== undefined) await releasePorts(core, server);
          return undefined;
        },
      },
      {
        name: 'ports',
        timeoutMs: 2 * minuteMs,
        retriesMax: 3,
        run: async ({ input }) => {
          await ensurePorts(core, await getServer(core, input.serverId));
          return undefined;
        },
      },
      {
        name: 'start',
        timeoutMs: 5 * minuteMs,
        retriesMax: 2,
        run: async ({ input, signal, operation }) => {
          const server = await getServer(core, input.serverId);
          if ((await core.host(server.host).deploy?.(server.id)) === false)
            return rerunLater(operation, core.clock);
          await startGuest(core, server, signal);
          return {
            commit: (transaction) =>
              change(core, tablesOf<ComputeTables>(transaction), server.id, operation, {
                made: 1,
                power: 'running',
                launched_at_us: core.clock.latestUs(),
              }),
          };
        },
        undo: async ({ input }) => {
          const server = await findServer(core.db, input.serverId);
          if (server !== undefined) await removeGuest(core, server);
          return undefined;
        },
      },
    ],
    ended: async (transaction, operation, { serverId }) => {
      const tx = tablesOf<ComputeTables>(transaction);
      const failed = failureOf(operation) !== null;
      core.passwords.delete(serverId);
      // A server that failed to build holds no allocations.
      if (failed) await release(tx, serverId);
      await finish(core, tx, serverId, operation, failed ? { host: null } : {});
    },
  });
}
