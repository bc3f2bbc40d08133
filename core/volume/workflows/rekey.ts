/** Key rotation: the volume's data key is wrapped by a new key, and the data stays as it is. */

import Type from 'typebox';
import { declareWorkflow, type Workflow } from '#core/operations';
import type { VolumeCore } from '../core.ts';
import { ensureVolumeKey, releaseKey } from '../key-holders.ts';
import { finishRowOperation } from '../status/operations.ts';
import { requireVolumeRow } from './create-volume.ts';
import { ignoreMissingResource } from './missing.ts';
import { setVolume } from './retype.ts';

const minuteMs = 60_000;

/** The old key no longer opens the volume, and is deleted unless backups or images need it. */
export function rekeyWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.rekey',
    input: Type.Object({
      volumeId: Type.String(),
      fromKeyId: Type.String(),
      toKeyId: Type.String(),
    }),
    pointOfNoReturn: 'release',
    steps: [
      {
        name: 'key',
        timeoutMs: minuteMs,
        retriesMax: 5,
        run: async ({ input: { volumeId, toKeyId } }) => {
          const row = await requireVolumeRow(core, volumeId);
          await ensureVolumeKey(core, { ...row, encryption_key_id: toKeyId });
          await core.engine.rekey(volumeId, toKeyId);
          return {
            commit: (transaction) =>
              setVolume(core, transaction, volumeId, { encryption_key_id: toKeyId }),
          };
        },
        undo: async ({ input: { volumeId, fromKeyId, toKeyId } }) => {
          await ignoreMissingResource(() => core.engine.rekey(volumeId, fromKeyId));
          await releaseKey(core, toKeyId, { kind: 'volumes', id: volumeId });
          return {
            commit: (transaction) =>
              setVolume(core, transaction, volumeId, { encryption_key_id: fromKeyId }),
          };
        },
      },
      {
        name: 'release',
        timeoutMs: minuteMs,
        retriesMax: 10,
        run: async ({ input: { volumeId, fromKeyId } }) => {
          await releaseKey(core, fromKeyId, { kind: 'volumes', id: volumeId });
          return undefined;
        },
      },
    ],
    ended: (transaction, operation, { volumeId }) =>
      finishRowOperation(core, transaction, 'volume', volumeId, operation),
  });
}
