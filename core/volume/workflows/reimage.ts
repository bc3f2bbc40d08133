/** A volume's content is replaced by a clone of an image's disk, or of a server's undo point. */
import Type, { type Static } from 'typebox';
import { declareWorkflow, rerunLater, type Workflow } from '#core/operations';
import type { VolumeCore } from '../core.ts';
import { finishRowOperation } from '../status/operations.ts';
import { makeVolume } from './create-volume.ts';
import { replacementSteps } from './replace-content.ts';

const input = Type.Union([
  Type.Object({
    volumeId: Type.String(),
    imageId: Type.String(),
    imageMetadata: Type.Record(Type.String(), Type.String()),
  }),
  Type.Object({ volumeId: Type.String(), copyOf: Type.String() }),
]);

export function reimageWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.reimage',
    input,
    ...replacementSteps<Static<typeof input>>(
      core,
      {
        timeoutMs: 60_000,
        retriesMax: 3,
        run: async ({ input, operation }) =>
          'imageId' in input && (await core.images.volumeOf(input.imageId)) === undefined
            ? rerunLater(operation, core.clock)
            : undefined,
      },
      {
        columns: async (input) => ({
          ...('imageId' in input && { image_metadata_json: JSON.stringify(input.imageMetadata) }),
          bootable: 1,
        }),
        fill: (row, replace, { input, signal, progress }) => {
          const from =
            'imageId' in input
              ? ({ kind: 'image', imageId: input.imageId } as const)
              : ({ kind: 'volume', volumeId: input.copyOf } as const);
          return makeVolume(core, row, from, { signal, progress, replace });
        },
      },
    ),
    ended: (transaction, operation, { volumeId }) =>
      finishRowOperation(core, transaction, 'volume', volumeId, operation),
  });
}
