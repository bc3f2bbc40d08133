/**
 * Finishes `volume.convert`, the retype of earlier releases; new retypes are `volume.migrate`. That
 * workflow copied the volume to another volume, `copyId`, and then deleted the original, so from
 * its second step on the copy may be the only data.
 */
import Type, { type Static } from 'typebox';
import { declareWorkflow, type Workflow } from '#core/operations';
import type { VolumeCore } from '../core.ts';
import { ensureVolumeKey, releaseKey } from '../key-holders.ts';
import {
  contentFor,
  requireVolumeRow,
  transferTimeoutMs,
  typeSettingsOf,
} from './create-volume.ts';
import { ignoreMissingResource } from './missing.ts';
import { fillStep, releaseStep } from './replace-content.ts';
import { commitNewType, migratedColumns, retypeMigrationFields } from './retype.ts';

const input = Type.Object({
  ...retypeMigrationFields,
  copyId: Type.String(),
  fromKeyId: Type.Union([Type.String(), Type.Null()]),
});

export function convertWorkflow(core: VolumeCore): Workflow {
  const release = releaseStep(core);
  return declareWorkflow({
    name: 'volume.convert',
    input,
    pointOfNoReturn: 'unpin',
    steps: [
      {
        name: 'copy',
        timeoutMs: transferTimeoutMs,
        retriesMax: 5,
        run: async ({ input: { volumeId, copyId, toKeyId }, operation }) => {
          const row = { ...(await requireVolumeRow(core, volumeId)), encryption_key_id: toKeyId };
          await ensureVolumeKey(core, row);
          await core.engine.snapshot(volumeId, { id: operation.id });
          const from = { bytes: await core.engine.contents(volumeId, operation.id) };
          await core.engine.create({ ...contentFor(row), id: copyId, name: copyId, from });
          return undefined;
        },
        undo: async ({ input: { volumeId, copyId, toKeyId }, operation }) => {
          await ignoreMissingResource(() => core.engine.delete(copyId, { force: true }));
          await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, operation.id));
          await releaseKey(core, toKeyId, { kind: 'volumes', id: volumeId });
          return undefined;
        },
      },
      {
        name: 'unpin',
        timeoutMs: 60_000,
        retriesMax: 10,
        run: async ({ input: { volumeId }, operation }) => {
          await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, operation.id));
          return undefined;
        },
      },
      fillStep<Static<typeof input>>(core, {
        columns: async (input) => migratedColumns(input),
        fill: async (row, replace, { input: { copyId } }) => {
          const terms = await typeSettingsOf(core, row.type_id);
          const from = { volume: copyId };
          await core.engine.create({ ...contentFor(row), ...terms, from, replace });
          return true;
        },
      }),
      {
        ...release,
        run: async (step) => {
          const { copyId, fromKeyId } = step.input;
          await ignoreMissingResource(() => core.engine.delete(copyId, { force: true }));
          return await release.run({ ...step, memory: { oldKeyId: fromKeyId } });
        },
      },
    ],
    ended: (transaction, operation, input) => commitNewType(core, transaction, operation, input),
  });
}
