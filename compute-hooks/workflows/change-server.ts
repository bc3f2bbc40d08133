/**
 * The workflow for changes of an existing server. One idempotent step applies the change and
 * returns the new row. A second step deletes what it replaced, once it can no longer fail.
 */
import { Failure, isFailure } from '#common';
import { declareWorkflow, type Operation, rerunLater, type Workflow } from '#core/operations';
import { tablesOf } from '#core/state';
import type { ComputeCore } from '../core.ts';
import { endMigration } from '../moves.ts';
import { change, failureOf, finish } from '../operations.ts';
import type { ComputeTables, ServerRow } from '../tables.ts';
import { type Change, Input } from './changes/change.ts';
import { deviceChanges } from './changes/devices.ts';
import { evacuationChanges } from './changes/evacuate.ts';
import { imageChanges } from './changes/images.ts';
import { liveChanges } from './changes/live-migrate.ts';
import { moveChanges } from './changes/moves.ts';
import { powerChanges } from './changes/power.ts';
import { rebuildChanges } from './changes/rebuild.ts';
import { retireChanges } from './changes/retire.ts';
import { shelveChanges } from './changes/shelve.ts';
import { swapChanges } from './changes/swap-volume.ts';
import { getServer } from './parts.ts';

const changes: Readonly<Record<string, Change>> = {
  ...powerChanges,
  ...rebuildChanges,
  ...moveChanges,
  ...evacuationChanges,
  ...liveChanges,
  ...shelveChanges,
  ...retireChanges,
  ...imageChanges,
  ...deviceChanges,
  ...swapChanges,
};

const hourMs = 3_600_000;
const releaseTriesMax = 5;

export function changeServerWorkflow(core: ComputeCore): Workflow {
  const the = (name: string): Change => {
    const entry = Object.hasOwn(changes, name) ? changes[name] : undefined;
    if (entry !== undefined) return entry;
    throw new Failure(
      'bug',
      'unknown-change',
      'The server operation is unknown to this controller. Upgrade all controllers to the same version',
      { facts: { name } },
    );
  };
  const writer = (serverId: string, operation: Operation) => (values: Partial<ServerRow>) =>
    core.change((transaction) => change(core, transaction, serverId, operation, values));
  return declareWorkflow({
    name: 'server.change',
    input: Input,
    pointOfNoReturn: 'release',
    steps: [
      {
        name: 'change',
        timeoutMs: hourMs,
        retriesMax: 2,
        isBegunByRequest: (spec) => changes[spec.change]?.isBegunByRequest === true,
        run: async ({ input: spec, operation, signal, progress }) => {
          const server = await getServer(core, spec.serverId);
          const write = writer(server.id, operation);
          const step = { server, input: spec.input, operation, signal, progress, write };
          const result = await the(spec.change).run(core, step);
          if (result?.again === true)
            return { ...rerunLater(operation, core.clock), remember: result.remember ?? {} };
          return {
            // Written last, because a client that sees the new state may start the next change.
            remember: { row: result?.row ?? {} },
            commit: async (untyped) => {
              await result?.commit?.(tablesOf<ComputeTables>(untyped));
            },
          };
        },
        undo: async ({ input: spec, operation, signal }) => {
          const { undo } = the(spec.change);
          if (undo === undefined) return undefined;
          const server = await getServer(core, spec.serverId);
          const write = writer(server.id, operation);
          await undo(core, { server, input: spec.input, operation, signal, write });
          return undefined;
        },
      },
      {
        name: 'release',
        timeoutMs: hourMs,
        retriesMax: releaseTriesMax,
        run: async ({ input: spec, attempt }) => {
          try {
            await the(spec.change).release?.(core, spec);
          } catch (error) {
            if (!isFailure(error) || attempt < releaseTriesMax) throw error;
            // The server is complete, and must not stay locked.
            const facts = { err: error, server: spec.serverId };
            core.log.warn(facts, 'a replaced disk could not be deleted');
          }
          return undefined;
        },
      },
    ],
    ended: async (untyped, operation, spec) => {
      const transaction = tablesOf<ComputeTables>(untyped);
      core.passwords.delete(spec.serverId);
      const row = operation.memory.row as Partial<ServerRow> | undefined;
      if (operation.state === 'succeeded' && row !== undefined && Object.keys(row).length > 0)
        await change(core, transaction, spec.serverId, operation, row);
      if (failureOf(operation) !== null)
        await the(spec.change).failed?.(core, transaction, { ...spec, operation });
      await endMigration(core, transaction, operation);
      await finish(core, transaction, spec.serverId, operation);
    },
  });
}
