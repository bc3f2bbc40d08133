/** Administrative volume actions, such as resetting the status. */

import Type from 'typebox';
import { unlessMissing } from '#core/operations';
import { requestDelete } from '../../changes/delete.ts';
import type { VolumeCore } from '../../core.ts';
import { volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { setOperationColumns, visibleRow } from '../../rows.ts';
import { overrideStatus, parseStatusOverride } from '../../status/status-override.ts';
import { unmanage } from '../manage/manage-volumes.ts';
import { poolOf } from '../volume-views.ts';
import { type Action, accepted, action } from './action.ts';

const actions = 'volume_extension:volume_admin_actions';
const statusField = fields.optional(Type.String({ maxLength: 64 }));

export function adminActions(core: VolumeCore): readonly Action[] {
  return [
    action({
      name: 'os-reset_status',
      policy: `${actions}:reset_status`,
      body: Type.Object({
        status: statusField,
        attach_status: statusField,
        migration_status: statusField,
      }),
      run: async (_request, volume, input) => {
        const { status } = input;
        if (!status && !input.attach_status && !input.migration_status)
          throw volumeFailure('invalid-input', {
            why: "Must specify 'status', 'attach_status' or 'migration_status' for update.",
          });
        // `attach_status` is derived and volumes never migrate, so both fields are ignored.
        if (!status) return accepted;
        const override = parseStatusOverride('volume', status);
        if (override === 'available') await recheckVolume(core, volume.id);
        else
          await core.change((transaction) =>
            overrideStatus(transaction, 'volume', volume.id, override),
          );
        return accepted;
      },
    }),
    action({
      name: 'os-force_delete',
      policy: `${actions}:force_delete`,
      body: Type.Unknown(),
      run: async (request, volume) => {
        await requestDelete(
          core,
          request,
          (from) => visibleRow(from, request, 'volume', volume.id),
          { cascade: true, force: true },
        );
        return accepted;
      },
    }),
    action({
      name: 'os-unmanage',
      policy: 'volume_extension:volume_unmanage',
      body: Type.Unknown(),
      run: async (request, volume) => {
        await unmanage(core, request, volume.id);
        return accepted;
      },
    }),
    action({
      name: 'os-migrate_volume',
      policy: `${actions}:migrate_volume`,
      body: Type.Object({
        host: fields.optional(fields.text),
        cluster: fields.optional(fields.text),
        force_host_copy: Type.Optional(fields.flag),
        lock_volume: Type.Optional(fields.flag),
      }),
      run: async (_request, volume, { host, cluster }) => {
        const destination = host ?? cluster ?? '';
        // There is one pool. The ring moves data between devices, regardless of volumes.
        if (destination === poolOf(core) || destination === core.host)
          throw volumeFailure('invalid-input', {
            why: `Destination host must be different than the current host of volume ${volume.id}.`,
          });
        throw volumeFailure('refused', { why: `No available service named ${destination}.` });
      },
    }),
    action({
      name: 'os-migrate_volume_completion',
      policy: `${actions}:migrate_volume_completion`,
      body: Type.Object({ new_volume: fields.uuid, error: fields.optional(fields.flag) }),
      run: async (_request, volume) => {
        throw volumeFailure('invalid-volume', { why: `Volume ${volume.id} is not migrating.` });
      },
    }),
  ];
}

/** Clears the status override, and sets the volume's state by whether the engine has it. */
export async function recheckVolume(core: VolumeCore, id: string): Promise<void> {
  const exists = (await unlessMissing(core.engine.get(id))) !== undefined;
  await core.change((transaction) =>
    setOperationColumns(transaction, 'volume', id, {
      made: exists ? 1 : 0,
      failure: exists ? null : 'The volume is not in the storage.',
      said_status: null,
    }),
  );
}
