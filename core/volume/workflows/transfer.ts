/** Completes an accepted transfer in the engine. Nobody can use the volume until then. */
import Type from 'typebox';
import { declareWorkflow, type Workflow } from '#core/operations';
import type { VolumeCore } from '../core.ts';
import { ownAddress } from '../exports/export-rows.ts';
import { finishRowOperation } from '../status/operations.ts';
import { deleteUndoPoints } from '../undo-points.ts';
import { ignoreMissingResource } from './missing.ts';

export function transferWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.transfer',
    input: Type.Object({
      volumeId: Type.String(),
      project: Type.String(),
      /** The history before this time has what the previous owner has overwritten. */
      keptSinceUs: Type.Number(),
    }),
    pointOfNoReturn: 'move',
    steps: [
      {
        name: 'move',
        timeoutMs: 60_000,
        retriesMax: 10,
        run: async ({ input: { volumeId, project, keptSinceUs } }) => {
          // The recipient must not get what a revert has removed.
          await ignoreMissingResource(() => deleteUndoPoints(core, volumeId));
          // The previous owner may have passed on the address that `pileus volume show` printed.
          await ignoreMissingResource(() => core.engine.detach(volumeId, ownAddress.id));
          await ignoreMissingResource(() => core.engine.change(volumeId, { project, keptSinceUs }));
          return undefined;
        },
      },
    ],
    ended: (transaction, operation, { volumeId }) =>
      finishRowOperation(core, transaction, 'volume', volumeId, operation),
  });
}
