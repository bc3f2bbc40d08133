/** `/volumes/{id}/exports`, an extension: NBD and iSCSI exports for any host. */

import Type from 'typebox';
import { closedObject, type Route } from '#core/api';
import { sortedRows } from '#core/state';
import { disconnect } from '../attachments.ts';
import { callerOf, parameter, type Request, scoped, type VolumeCaller } from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { claimSecret } from '../exports/export-records.ts';
import {
  type ExportRow,
  type ExportSpec,
  exportNamePattern,
  isExport,
  ownAddress,
  protocolFor,
} from '../exports/export-rows.ts';
import { exportDetail, exportView } from '../exports/export-views.ts';
import { completeExport, nameTaken, reserveExport } from '../exports/exports.ts';
import { holdingView, takeVolume } from '../exports/holders.ts';
import { notFound, volumeFailure } from '../failures.ts';
import { isUuid, uuid } from '../fields.ts';
import { refuseTooManyTargets } from '../iscsi/target-quota.ts';
import { refuseMirror } from '../mirrors/mirror-rules.ts';
import { findRow, targetOf, visibleRow } from '../rows.ts';
import type { VolumeRow } from '../tables.ts';
import { volumeDetailsOf } from '../volume-details.ts';

const exportsPerVolumeMax = 16;

const createBody = closedObject({
  export: closedObject({
    name: Type.Optional(Type.String({ pattern: exportNamePattern })),
    protocol: Type.Optional(Type.Union([Type.Literal('nbd'), Type.Literal('iscsi')])),
    tls: Type.Optional(Type.Boolean()),
    read_only: Type.Optional(Type.Boolean()),
    snapshot_id: Type.Optional(uuid),
  }),
});

const takeBody = closedObject({
  take: closedObject({
    host: Type.Optional(Type.String({ maxLength: 255 })),
    force: Type.Optional(Type.Union([Type.Boolean(), Type.Literal('idle')])),
    beside: Type.Optional(Type.String({ maxLength: 64 })),
  }),
});

const releaseBody = closedObject({
  release: closedObject({ generation: Type.Optional(Type.Integer({ minimum: 0 })) }),
});

export function exportRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  const path = '/volumes/:volume_id/exports';
  const target = targetOf(db, 'volume', 'volume_id');
  const exportsOf = async (request: Request) => {
    const { id } = await visibleRow(db, request, 'volume', parameter(request, 'volume_id'));
    const rows = await sortedRows(db, 'volume_attachment', { volume_id: id }, ['created_at_us']);
    return rows.filter(isExport);
  };
  const theExport = async (request: Request) => {
    const wanted = parameter(request, 'export_id');
    const row = (await exportsOf(request)).find((one) =>
      [one.id, one.export_name].includes(wanted),
    );
    if (row === undefined) throw notFound('Export', wanted.slice(0, 64));
    return row;
  };
  // The connection grants access to the data, so readers do not get it.
  const shown = async (request: Request, row: ExportRow) =>
    request.may('volume:export_create', { project_id: row.project_id })
      ? await exportDetail(core, row, callerOf(request).userId)
      : exportView(row);
  return [
    ...scoped.get(path, {
      policy: 'volume:export_get',
      target,
      handle: async (request) => {
        const rows = await exportsOf(request);
        return { body: { exports: await Promise.all(rows.map((row) => shown(request, row))) } };
      },
    }),
    ...scoped.get(`${path}/:export_id`, {
      policy: 'volume:export_get',
      target,
      handle: async (request) => ({
        body: { export: await shown(request, await theExport(request)) },
      }),
    }),
    ...scoped.post(path, {
      policy: 'volume:export_create',
      target,
      body: createBody,
      handle: async (request) => {
        const record = await core.users.newRecord(callerOf(request).token);
        const spec = { ...specOf(request.body.export), record };
        const id = parameter(request, 'volume_id');
        const row = await core.change(async (transaction) =>
          admit(core, transaction, await visibleRow(transaction, request, 'volume', id), spec),
        );
        const created = await completeExport(core, row);
        await claimSecret(core, created, { record, isNew: false });
        return { status: 201, body: { export: await shown(request, created) } };
      },
    }),
    ...scoped.post(`${path}/:export_id/take`, {
      policy: 'volume:export_create',
      target,
      body: takeBody,
      handle: async (request) => {
        const row = await theExport(request);
        const { volume_id: volume, export_name: attachment, stage } = row;
        if (stage !== 'attached')
          throw volumeFailure('refused', {
            why: `The export ${attachment} of volume ${volume} is ${stage}. Create it again.`,
          });
        const take = { ...request.body.take, volume, attachment };
        const record = await core.users.newRecord(callerOf(request).token);
        const taken = await takeVolume(core, take, async () => {
          await claimSecret(core, row, { record, isNew: true });
          return await shown(request, row);
        });
        return { body: { export: taken.shown, generation: taken.generation } };
      },
    }),
    ...scoped.post(`${path}/:export_id/release`, {
      policy: 'volume:export_delete',
      target,
      body: releaseBody,
      handle: async (request) => {
        const { volume_id: volume, export_name: name } = await theExport(request);
        await core.engine.giveBack(volume, name, request.body.release.generation);
        return { status: 204 };
      },
    }),
    ...scoped.get('/volumes/:volume_id/holders', {
      policy: 'volume:export_get',
      target,
      handle: async (request) => {
        const { id } = await visibleRow(db, request, 'volume', parameter(request, 'volume_id'));
        return { body: holdingView(await core.engine.holding(id)) };
      },
    }),
    ...scoped.delete(`${path}/:export_id`, {
      policy: 'volume:export_delete',
      target,
      handle: async (request) => {
        await disconnect(core, await theExport(request));
        return { status: 204 };
      },
    }),
  ];
}

function specOf(input: {
  readonly name?: string;
  readonly protocol?: 'nbd' | 'iscsi';
  readonly tls?: boolean;
  readonly read_only?: boolean;
  readonly snapshot_id?: string;
}): ExportSpec {
  const { name, protocol, tls, snapshot_id: snapshot } = input;
  const { read_only: isReadOnly = snapshot !== undefined } = input;
  if (snapshot !== undefined && !isReadOnly)
    throw volumeFailure('invalid-input', {
      why: 'A snapshot cannot be written. Omit read_only, or export a clone of it.',
    });
  if (tls === true && protocol === 'iscsi')
    throw volumeFailure('invalid-input', { why: 'iSCSI has no TLS. Omit tls, or use NBD.' });
  // The engine has other attachments under such names.
  if (name !== undefined && (name === ownAddress.id || isUuid(name)))
    throw volumeFailure('invalid-input', {
      why: `An export cannot be named ${ownAddress.id} or by a UUID. Choose another name.`,
    });
  return {
    name,
    protocol: protocolFor(protocol === 'iscsi', tls),
    mode: isReadOnly ? 'ro' : 'rw',
    snapshot,
  };
}

/** A repeated request with the same name and options returns the same export. */
async function admit(
  core: VolumeCore,
  transaction: Tx,
  volume: VolumeRow,
  spec: Parameters<typeof reserveExport>[3],
): Promise<ExportRow> {
  refuseMirror(volume);
  const { snapshot } = spec;
  if (
    snapshot &&
    (await findRow(transaction, 'volume_snapshot', snapshot))?.volume_id !== volume.id
  )
    throw notFound('Snapshot', snapshot);
  const { attachments, status } = await volumeDetailsOf(transaction, volume);
  const row = await reserveExport(core, transaction, volume, spec);
  const isSame =
    spec.protocol === undefined
      ? row.export_protocol !== 'iscsi'
      : row.export_protocol === spec.protocol;
  if (!isSame) throw nameTaken(volume.id, row.export_name);
  if (attachments.some(({ id }) => id === row.id)) return row;
  if (!['available', 'in-use', 'attaching', 'detaching'].includes(status))
    throw volumeFailure('invalid-volume', {
      why: `Volume ${volume.id} status must be available or in-use to export it, but the current status is ${status}.`,
    });
  if (row.mode === 'rw' && volume.multiattach === 0 && !attachments.every(isExport))
    throw volumeFailure('invalid-volume', {
      why: `Volume ${volume.id} is attached, and its type does not allow several writers. Detach it, or export it read-only.`,
    });
  if (attachments.filter(isExport).length >= exportsPerVolumeMax)
    throw volumeFailure('over-quota', {
      why: `Volume ${volume.id} already has ${exportsPerVolumeMax} exports, which is the limit. Delete one.`,
    });
  if (spec.protocol === 'iscsi') await refuseTooManyTargets(core, transaction, volume.project_id);
  return row;
}
