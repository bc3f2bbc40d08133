/** The attachments API, as compute services use it since 3.27. */

import Type, { type Static } from 'typebox';
import { closedObject, type Route } from '#core/api';
import { sortedRows } from '#core/state';
import {
  type ConnectionInfo,
  connect,
  connectionInfo,
  disconnect,
  reserve,
  setStage,
} from '../attachments.ts';
import { callerOf, parameter, type Request, scoped, type VolumeCaller } from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import { claimSecret, isSecretFor } from '../exports/export-records.ts';
import { heldByOther } from '../exports/export-views.ts';
import { volumeFailure } from '../failures.ts';
import * as fields from '../fields.ts';
import { listRows } from '../listing.ts';
import { targetOf, visibleRow } from '../rows.ts';
import type { AttachmentRow } from '../tables.ts';
import { pageReply, type View } from '../views.ts';
import { refuseOtherClient } from '../writers.ts';

const versions = { from: '3.27' };
/** A connector identifies the client and its host. Its other fields are stored unchanged. */
export const connector = Type.Object(
  {
    host: fields.optional(Type.String({ maxLength: 255 })),
    mountpoint: fields.optional(Type.String({ maxLength: 255 })),
    mode: fields.optional(Type.Union([Type.Literal('rw'), Type.Literal('ro')])),
  },
  { maxProperties: 64 },
);
const createBody = closedObject({
  attachment: closedObject({
    volume_uuid: fields.uuid,
    instance_uuid: fields.optional(fields.uuid),
    connector: fields.optional(connector),
    mode: fields.optional(Type.Union([Type.Literal('rw'), Type.Literal('ro')])),
  }),
});

export function attachmentRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  const target = targetOf(db, 'volume_attachment', 'attachment_id');
  const theAttachment = (request: Request) =>
    visibleRow(db, request, 'volume_attachment', parameter(request, 'attachment_id'));
  const detail = async (request: Request, row: AttachmentRow): Promise<View> => ({
    ...attachmentSummary(row),
    attached_at: row.attached_at_us === null ? '' : fields.timeOf(row.attached_at_us),
    detached_at: '',
    attach_mode: row.mode,
    // The connection info grants write access, so readers do not get it.
    connection_info:
      request.may('volume:attachment_update', { project_id: row.project_id }) &&
      (await isSecretFor(core, row, callerOf(request).userId))
        ? flat(await connectionInfo(core, row))
        : {},
  });
  return [
    ...scoped.get('/attachments', {
      policy: 'volume:attachment_get_all',
      versions,
      handle: async (request) =>
        pageReply(request, 'attachments', await listAttachments(core, request), attachmentSummary),
    }),
    ...scoped.get('/attachments/detail', {
      policy: 'volume:attachment_get_all',
      versions,
      handle: async (request) => {
        const page = await listAttachments(core, request);
        const views = new Map<string, View>();
        for (const row of page.rows) views.set(row.id, await detail(request, row));
        return pageReply(request, 'attachments', page, (row) => views.get(row.id) ?? {});
      },
    }),
    ...scoped.get('/attachments/:attachment_id', {
      policy: 'volume:attachment_get',
      versions,
      target,
      handle: async (request) => ({
        body: { attachment: await detail(request, await theAttachment(request)) },
      }),
    }),
    ...scoped.post('/attachments', {
      policy: 'volume:attachment_create',
      versions,
      body: createBody,
      handle: async (request) => {
        const spec = request.body.attachment;
        const mode = (request.version.minor >= 54 ? spec.mode : undefined) ?? spec.connector?.mode;
        const found = await visibleRow(core.db, request, 'volume', spec.volume_uuid);
        await refuseOtherClient(core, found);
        const row = await core.change(async (transaction) => {
          const volume = await visibleRow(transaction, request, 'volume', spec.volume_uuid);
          if (volume.multiattach === 1 && volume.bootable === 1) refuseSharedBoot(request, volume);
          return await reserve(core, transaction, volume, {
            serverId: spec.instance_uuid ?? null,
            mode: mode ?? 'rw',
          });
        });
        // Clients that only reserve send either an empty connector or none.
        const from = Object.keys(spec.connector ?? {}).length > 0 ? spec.connector : null;
        const undo = async (error: unknown): Promise<never> => {
          // The caller gets no ID with which it could delete the reservation.
          await disconnect(core, row, { force: true });
          throw error;
        };
        const after = from ? await connectCaller(core, request, row, from).catch(undo) : row;
        return { body: { attachment: await detail(request, after) } };
      },
    }),
    ...scoped.put('/attachments/:attachment_id', {
      policy: 'volume:attachment_update',
      versions,
      target,
      body: closedObject({ attachment: closedObject({ connector }) }),
      handle: async (request) => {
        const row = await theAttachment(request);
        const spec = request.body.attachment.connector;
        if (row.connected === 1 && row.host !== null && spec.host && spec.host !== row.host)
          throw volumeFailure('refused', {
            why: `Invalid attachment: ${row.id} is already connected to host ${row.host}. Create a new attachment for another host.`,
          });
        const after = await connectCaller(core, request, row, spec);
        return { body: { attachment: await detail(request, after) } };
      },
    }),
    ...scoped.post('/attachments/:attachment_id/action', {
      policy: 'volume:attachment_complete',
      versions: { from: '3.44' },
      target,
      body: closedObject({ 'os-complete': fields.nullable(Type.Unknown()) }),
      handle: async (request) => {
        // This also works without a connector, for clients that attach by other means.
        const row = await theAttachment(request);
        await setStage(core, row, 'attached', { attached_at_us: core.clock.nowUs() });
        return { status: 204 };
      },
    }),
    ...scoped.delete('/attachments/:attachment_id', {
      policy: 'volume:attachment_delete',
      versions,
      target,
      handle: async (request) => {
        const row = await theAttachment(request);
        await disconnect(core, row);
        // The volume is free now, and may already have been deleted.
        const { volume_id } = row;
        const attachments = await sortedRows(db, 'volume_attachment', { volume_id }, [
          'created_at_us',
        ]);
        return { body: { attachments: attachments.map(attachmentSummary) } };
      },
    }),
  ];
}

/** This API has the data at the top level, while the older actions nest it under `data`. */
function flat({ data, ...kind }: ConnectionInfo): View {
  return { ...data, ...kind };
}

export async function connectCaller(
  core: VolumeCore,
  request: Request,
  row: AttachmentRow,
  spec: Static<typeof connector>,
): Promise<AttachmentRow> {
  const from = { ...spec, host: spec.host ?? undefined, mountpoint: spec.mountpoint ?? undefined };
  const { token, userId } = callerOf(request);
  const refuseOthers = async (now: AttachmentRow) => {
    if (now.connected === 1 && !(await isSecretFor(core, now, userId)))
      throw volumeFailure('refused-conflict', {
        why: `Invalid attachment: ${row.id}. ${heldByOther}`,
      });
  };
  await refuseOthers(row);
  const record = await core.users.newRecord(token);
  const connected = await connect(core, row, from, JSON.stringify(record));
  // Another user may have connected at the same time.
  await refuseOthers(connected);
  await claimSecret(core, row, { record, isNew: false });
  return connected;
}

function refuseSharedBoot(request: Request, volume: { readonly project_id: string }): void {
  const action = 'volume:multiattach_bootable_volume';
  if (!request.may(action, { project_id: volume.project_id }))
    throw volumeFailure('forbidden-action', { action });
}

function attachmentSummary(row: AttachmentRow): View {
  return {
    id: row.id,
    status: row.stage,
    instance: row.server_id,
    volume_id: row.volume_id,
  };
}

function listAttachments(core: VolumeCore, request: Request) {
  const { query } = request;
  const status = query.get('status') ?? query.get('attach_status');
  return listRows(core, request, 'volume_attachment', {
    filters: ['volume_id', 'instance_id', 'id'],
    sortKeys: ['volume_id'],
    keep: (batch) => batch.filter((row) => status === null || row.stage === status),
  });
}
