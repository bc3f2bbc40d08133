/** Volume actions that retype and rotate the key. */

import Type from 'typebox';
import type { Request } from '../../caller.ts';
import { refuseWhileCloning } from '../../changes/readiness.ts';
import type { VolumeCore } from '../../core.ts';
import type { Tx } from '../../database.ts';
import { volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { refuseWithoutTarget } from '../../mirrors/mirror-rules.ts';
import { reserveVolumeQuota, volumeAmounts } from '../../quotas.ts';
import { hasSnapshots, visibleRow } from '../../rows.ts';
import { typeAllowsMultiattach } from '../../specs.ts';
import { beginRowOperation } from '../../status/operations.ts';
import type { VolumeRow } from '../../tables.ts';
import { refuseUndoPoints } from '../../undo-points.ts';
import { volumeDetailsOf } from '../../volume-details.ts';
import { refuseWriters } from '../../writers.ts';
import { encryptionOf } from '../types/type-encryption.ts';
import { visibleType } from '../types/types.ts';
import { type Action, accepted, action } from './action.ts';

export function retypeActions(core: VolumeCore): readonly Action[] {
  return [
    action({
      name: 'os-retype',
      policy: 'volume:retype',
      body: Type.Object({
        new_type: Type.String({ minLength: 1, maxLength: 255 }),
        migration_policy: fields.optional(
          Type.Union([Type.Literal('on-demand'), Type.Literal('never')]),
        ),
      }),
      run: async (request, volume, { new_type: name, migration_policy: policy }) => {
        await beginRetype(core, request, volume.id, { name, mayCopy: policy === 'on-demand' });
        return accepted;
      },
    }),
    // An extension: Cinder cannot change a volume's key.
    action({
      name: 'pileus:rotate-key',
      policy: 'volume:retype',
      body: Type.Object({}),
      run: async (request, volume) => {
        await beginRekey(core, request, volume.id);
        return accepted;
      },
    }),
  ];
}

async function beginRetype(
  core: VolumeCore,
  request: Request,
  volumeId: string,
  input: { readonly name: string; readonly mayCopy: boolean },
): Promise<void> {
  const type = await visibleType(core.db, request, input.name);
  await refuseWithoutTarget(core, type);
  const now = await visibleRow(core.db, request, 'volume', volumeId);
  const changesAccess =
    typeAllowsMultiattach(type) !== (now.multiattach === 1) ||
    (encryptionOf(type) !== undefined) !== (now.encryption_key_id !== null);
  if (changesAccess) await refuseWriters(core, volumeId, { change: 'retyped' });
  await core.change(async (transaction) => {
    const volume = await visibleRow(transaction, request, 'volume', volumeId);
    const { status, type: before } = await volumeDetailsOf(transaction, volume);
    refuseUnlessUsable(volume, status, 'retype');
    if (before === undefined || before.id === type.id)
      throw volumeFailure('invalid-input', {
        why: `New volume_type same as original: ${type.name}.`,
      });
    const multiattach = typeAllowsMultiattach(type);
    if (status === 'in-use' && multiattach !== (volume.multiattach === 1))
      throw volumeFailure('invalid-input', {
        why: 'The multiattach capability of an in-use volume cannot be changed. Detach the volume first.',
      });
    const encrypted = encryptionOf(type) !== undefined;
    const converts = encrypted !== (volume.encryption_key_id !== null);
    if (converts) {
      await refuseUnlessCopied(transaction, volume, status, input.mayCopy);
      await refuseUndoPoints(core, volumeId);
    }
    // During the retype, the volume counts against both types' quotas.
    const amounts = volumeAmounts(type.name, volume.size_gib);
    await reserveVolumeQuota(core, transaction, volume.project_id, volumeId, amounts);
    await beginRowOperation(core, transaction, request, {
      table: 'volume',
      id: volumeId,
      kind: 'volume.retype',
      workflow: converts ? 'volume.migrate' : 'volume.retype',
      input: {
        volumeId,
        fromTypeId: before.id,
        toTypeId: type.id,
        multiattach,
        ...(converts ? { toKeyId: encrypted ? core.newId() : null } : {}),
      },
      projectId: volume.project_id,
    });
  });
}

/** Changing encryption rewrites the data, so Cinder's conditions for a migration apply. */
async function refuseUnlessCopied(
  transaction: Tx,
  volume: VolumeRow,
  status: string,
  mayCopy: boolean,
): Promise<void> {
  if (status !== 'available')
    throw volumeFailure('invalid-input', {
      why: `Retype cannot change encryption requirements for in-use volume: ${volume.id}.`,
    });
  if (!mayCopy)
    throw volumeFailure('refused', {
      why: 'Volume migration failed: Retype requires migration but is not allowed. Set the migration policy to on-demand.',
    });
  if (await hasSnapshots(transaction, volume.id))
    throw volumeFailure('invalid-volume', { why: 'Volume must not have snapshots.' });
  await refuseWhileCloning(transaction, 'source_volid', volume.id);
}

async function beginRekey(core: VolumeCore, request: Request, volumeId: string): Promise<void> {
  await core.change(async (transaction) => {
    const volume = await visibleRow(transaction, request, 'volume', volumeId);
    const { status } = await volumeDetailsOf(transaction, volume);
    refuseUnlessUsable(volume, status, 'rotate its key');
    if (volume.encryption_key_id === null)
      throw volumeFailure('invalid-volume', {
        why: `Volume ${volumeId} is not encrypted. Retype it to an encrypted type first.`,
      });
    await beginRowOperation(core, transaction, request, {
      table: 'volume',
      id: volumeId,
      kind: 'volume.rekey',
      input: { volumeId, fromKeyId: volume.encryption_key_id, toKeyId: core.newId() },
      projectId: volume.project_id,
    });
  });
}

function refuseUnlessUsable(volume: VolumeRow, status: string, to: string): void {
  if (status === 'available' || status === 'in-use') return;
  throw volumeFailure('invalid-volume', {
    why: `Volume ${volume.id} status must be available or in-use to ${to}, but current status is: ${status}.`,
  });
}
