/** Creates an image from a snapshot of a volume, by reference. */
import Type from 'typebox';
import { declareWorkflow, type Workflow } from '#core/operations';
import type { VolumeCore } from '../core.ts';
import { holdKey } from '../key-holders.ts';
import { findRow } from '../rows.ts';
import { finishRowOperation } from '../status/operations.ts';
import { transferTimeoutMs } from './create-volume.ts';
import { ignoreMissingResource } from './missing.ts';

export function uploadImageWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.upload',
    input: Type.Object({ volumeId: Type.String(), imageId: Type.String() }),
    steps: [
      {
        name: 'snapshot',
        timeoutMs: 60_000,
        retriesMax: 5,
        run: async ({ input: { volumeId }, operation }) => {
          await core.engine.snapshot(volumeId, { id: operation.id });
          return undefined;
        },
        undo: async ({ input: { volumeId }, operation }) => {
          await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, operation.id));
          return undefined;
        },
      },
      {
        name: 'image',
        timeoutMs: transferTimeoutMs,
        retriesMax: 5,
        run: async ({ input: { volumeId, imageId }, operation, progress }) => {
          // The image needs the key. The image's deletion is not reported, so the hold is
          // permanent.
          const row = await findRow(core.db, 'volume', volumeId);
          await holdKey(core, row?.encryption_key_id, { kind: 'images', id: imageId });
          await core.images.fill(
            imageId,
            { volume: volumeId, snapshot: operation.id },
            { checksums: true, progress },
          );
          return undefined;
        },
        undo: async ({ input: { imageId } }) => {
          await core.images.abandon(imageId);
          return undefined;
        },
      },
      {
        name: 'release',
        timeoutMs: 60_000,
        retriesMax: 10,
        run: async ({ input: { volumeId }, operation }) => {
          await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, operation.id));
          return undefined;
        },
      },
    ],
    ended: (transaction, operation, { volumeId }) =>
      finishRowOperation(core, transaction, 'volume', volumeId, operation),
  });
}
