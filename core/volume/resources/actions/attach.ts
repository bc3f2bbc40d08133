/** The attach actions that predate the attachments API. Some clients still use them. */

import Type from 'typebox';
import { sortedRows, updateRows } from '#core/state';
import { connectionInfo, disconnect, endConnection, reserve } from '../../attachments.ts';
import type { Request } from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { Tx } from '../../database.ts';
import { isExport } from '../../exports/export-rows.ts';
import { volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { type Reader, visibleRow } from '../../rows.ts';
import type { AttachmentRow, VolumeRow } from '../../tables.ts';
import { volumeDetailsOf } from '../../volume-details.ts';
import { refuseOtherClient } from '../../writers.ts';
import { connectCaller, connector } from '../attachments.ts';
import { type Action, accepted, action } from './action.ts';
import { recheckVolume } from './administration.ts';

const nothing = Type.Unknown();
const actions = 'volume_extension:volume_actions';

const isWaiting = ({ stage }: AttachmentRow) => stage === 'reserved' || stage === 'attaching';

const update = (transaction: Tx, { id }: AttachmentRow, changes: Partial<AttachmentRow>) =>
  updateRows(transaction, 'volume_attachment', { id }, changes);

export function attachActions(core: VolumeCore): readonly Action[] {
  const all = (volume: VolumeRow, db: Reader = core.db) =>
    sortedRows(db, 'volume_attachment', { volume_id: volume.id }, ['created_at_us']);
  // These actions guess which attachment is meant, and must not take an export for that attachment.
  const own = async (volume: VolumeRow, db?: Reader) =>
    (await all(volume, db)).filter((row) => !isExport(row));
  /** Runs `work` on the volume and its attachments as they are in its transaction. */
  const change = <T>(
    request: Request,
    { id }: VolumeRow,
    work: (transaction: Tx, volume: VolumeRow, rows: readonly AttachmentRow[]) => Promise<T>,
  ) =>
    core.change(async (transaction) => {
      const volume = await visibleRow(transaction, request, 'volume', id);
      return await work(transaction, volume, await own(volume, transaction));
    });
  const take = (transaction: Tx, volume: VolumeRow) =>
    reserve(core, transaction, volume, { serverId: null, mode: 'rw', stage: 'attaching' });
  const move = (request: Request, named: VolumeRow, from: string, stage: string) =>
    change(request, named, async (transaction, volume, rows) => {
      const moving = rows.filter((row) => row.stage === from);
      if (moving.length === 0) {
        const { status } = await volumeDetailsOf(transaction, volume);
        throw volumeFailure('invalid-volume', {
          why: `Volume ${volume.id} is ${status}, which does not allow this action. Check its attachments and retry.`,
        });
      }
      for (const row of moving) await update(transaction, row, { stage });
      return accepted;
    });
  return [
    action({
      name: 'os-reserve',
      policy: `${actions}:reserve`,
      body: nothing,
      run: async (request, volume) => {
        await refuseOtherClient(core, volume);
        await change(request, volume, take);
        return accepted;
      },
    }),
    action({
      name: 'os-unreserve',
      policy: `${actions}:unreserve`,
      body: nothing,
      run: async (request, volume) => {
        const leaving = await change(request, volume, async (transaction, _volume, rows) => {
          const waiting = rows.filter(isWaiting);
          // `os-attach` must not complete an attachment that is about to be deleted.
          for (const row of waiting) await update(transaction, row, { stage: 'detaching' });
          return waiting;
        });
        for (const row of leaving) await disconnect(core, row);
        return accepted;
      },
    }),
    action({
      name: 'os-initialize_connection',
      policy: `${actions}:initialize_connection`,
      body: Type.Object({ connector }),
      run: async (request, named, { connector: input }) => {
        await refuseOtherClient(core, named);
        const row = await change(
          request,
          named,
          async (transaction, volume, rows) => rows.at(-1) ?? (await take(transaction, volume)),
        );
        const connected = await connectCaller(core, request, row, input);
        return { body: { connection_info: await connectionInfo(core, connected) } };
      },
    }),
    action({
      name: 'os-terminate_connection',
      policy: `${actions}:terminate_connection`,
      body: Type.Object({ connector: fields.nullable(connector) }),
      run: async (_request, volume, { connector: input }) => {
        const rows = (await own(volume)).filter((row) => !input?.host || row.host === input.host);
        for (const row of rows) {
          const isAttached = row.stage === 'attached' || row.stage === 'detaching';
          // No `os-detach` follows for a volume that was never attached, so delete the row here.
          await (isAttached ? endConnection(core, row) : disconnect(core, row));
        }
        return accepted;
      },
    }),
    action({
      name: 'os-attach',
      policy: `${actions}:attach`,
      body: Type.Object({
        instance_uuid: fields.optional(fields.uuid),
        host_name: fields.optional(fields.text),
        mountpoint: Type.String({ minLength: 1, maxLength: 255 }),
        mode: Type.Optional(Type.Union([Type.Literal('rw'), Type.Literal('ro')])),
      }),
      run: async (request, named, input) => {
        await refuseOtherClient(core, named);
        return await change(request, named, async (transaction, volume, rows) => {
          if (input.mode === 'rw' && volume.readonly === 1)
            throw volumeFailure('invalid-volume', {
              why: `Invalid attaching mode 'rw' for volume ${volume.id}.`,
            });
          const row = rows.find(isWaiting) ?? (await take(transaction, volume));
          await update(transaction, row, {
            stage: 'attached',
            server_id: input.instance_uuid ?? null,
            host: input.host_name ?? row.host,
            mountpoint: input.mountpoint,
            mode: input.mode ?? row.mode,
            attached_at_us: core.clock.nowUs(),
          });
          return accepted;
        });
      },
    }),
    action({
      name: 'os-begin_detaching',
      policy: `${actions}:begin_detaching`,
      body: nothing,
      run: (request, volume) => move(request, volume, 'attached', 'detaching'),
    }),
    action({
      name: 'os-roll_detaching',
      policy: `${actions}:roll_detaching`,
      body: nothing,
      run: (request, volume) => move(request, volume, 'detaching', 'attached'),
    }),
    action({
      name: 'os-detach',
      policy: `${actions}:detach`,
      body: Type.Object({ attachment_id: fields.optional(fields.uuid) }),
      run: async (_request, volume, { attachment_id: id }) => {
        await detach(core, await (id ? all : own)(volume), id ?? undefined, false);
        return accepted;
      },
    }),
    action({
      name: 'os-force_detach',
      policy: 'volume_extension:volume_admin_actions:force_detach',
      body: Type.Object({
        attachment_id: fields.optional(fields.uuid),
        connector: fields.optional(connector),
      }),
      run: async (_request, volume, { attachment_id: id }) => {
        await detach(core, await all(volume), id ?? undefined, true);
        // Administrators first reset the volume to `error`, and expect it to be available now.
        if (volume.said_status && volume.operation_id === null)
          await recheckVolume(core, volume.id);
        return accepted;
      },
    }),
  ];
}

async function detach(
  core: VolumeCore,
  rows: readonly AttachmentRow[],
  id: string | undefined,
  force: boolean,
): Promise<void> {
  // Cinder accepts this for a detached volume, because clients retry after a lost response.
  const leaving = id === undefined ? rows : rows.filter((row) => row.id === id);
  if (id === undefined && leaving.length > 1 && !force)
    throw volumeFailure('invalid-volume', {
      why: 'Detach volume failed: More than one attachment, but no attachment_id provided.',
    });
  for (const row of leaving) await disconnect(core, row, { force });
}
