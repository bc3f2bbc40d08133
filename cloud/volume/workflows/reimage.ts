/** A volume's content is replaced by a clone of an image's disk. */
import Type, { type Static } from 'typebox';
import { declareWorkflow, rerunLater, type Workflow } from '#cloud/operations';
import type { VolumeCore } from '../core.ts';
import { finishRowOperation } from '../status/operations.ts';
import { makeVolume } from './create-volume.ts';
import { replacementSteps } from './replace-content.ts';

const input = Type.Object({
  volumeId: Type.String(),
  imageId: Type.String(),
  imageMetadata: Type.Record(Type.String(), Type.String()),
});

export function reimageWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.reimage',
    input,
    ...replacementSteps<Static<typeof input>>(
      core,
      {
        timeoutMs: 60_000,
        retriesMax: 3,
        run: async ({ input: { imageId }, operation }) =>
          (await core.images.volumeOf(imageId)) === undefined
            ? rerunLater(operation, core.clock)
            : undefined,
      },
      {
        columns: async ({ imageMetadata }) => ({
          image_metadata_json: JSON.stringify(imageMetadata),
          bootable: 1,
        }),
        fill: (row, replace, { input: { imageId }, signal, progress }) =>
          makeVolume(core, row, { kind: 'image', imageId }, { signal, progress, replace }),
      },
    ),
    ended: (transaction, operation, { volumeId }) =>
      finishRowOperation(core, transaction, 'volume', volumeId, operation),
  });
}
