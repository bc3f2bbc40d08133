/** Volume actions that extend, revert and set flags. */

import Type from 'typebox';
import { parseIsoTime } from '#common';
import { flagOf, type Request } from '../../caller.ts';
import { beginExtend } from '../../changes/extend.ts';
import { requestRevert } from '../../changes/revert.ts';
import type { VolumeCore } from '../../core.ts';
import type { Db, Tx } from '../../database.ts';
import { volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { touchRow, visibleRow } from '../../rows.ts';
import { snapshotStatus } from '../../status/status.ts';
import type { VolumeRow } from '../../tables.ts';
import { listUndoPoints } from '../../undo-points.ts';
import { volumeDetailsOf } from '../../volume-details.ts';
import { restoreVolume } from '../discarded.ts';
import { type Action, accepted, action } from './action.ts';

export function changeActions(core: VolumeCore): readonly Action[] {
  return [
    action({
      name: 'os-extend',
      policy: 'volume:extend',
      body: Type.Object({ new_size: fields.sizeGib }),
      run: async (request, volume, { new_size: size }) => {
        await extend(core, request, volume.id, fields.gibOf(size));
        return accepted;
      },
    }),
    action({
      name: 'revert',
      policy: 'volume:revert_to_snapshot',
      since: 40,
      body: Type.Object({ snapshot_id: fields.uuid }),
      run: async (request, { id }, { snapshot_id: snapshotId }) => {
        await revertToLatest(core, request, id, snapshotId);
        return accepted;
      },
    }),
    action({
      name: 'pileus-revert',
      policy: 'volume:revert_to_snapshot',
      body: Type.Object({
        snapshot_id: Type.Optional(fields.uuid),
        as_of: Type.Optional(Type.String({ maxLength: 64 })),
        undo_point_id: Type.Optional(Type.String({ maxLength: 64 })),
      }),
      run: async (request, { id }, point) => {
        await revertToAny(core, request, id, point);
        return accepted;
      },
    }),
    action({
      name: 'pileus-release',
      policy: 'volume:export_delete',
      body: Type.Unknown(),
      run: async (_request, { id }) => {
        await core.engine.releaseWriters(id);
        return accepted;
      },
    }),
    action({
      name: 'restore',
      policy: 'volume:delete',
      body: Type.Unknown(),
      run: async (_request, volume) => {
        await restoreVolume(core, volume);
        return accepted;
      },
    }),
    action({
      name: 'os-update_readonly_flag',
      policy: 'volume:update_readonly_flag',
      body: Type.Object({ readonly: fields.flag }),
      run: (request, { id }, { readonly }) =>
        core.change(async (transaction) => {
          const volume = await visibleRow(transaction, request, 'volume', id);
          const { status } = await volumeDetailsOf(transaction, volume);
          // Clients send this right after the create request, so it need not wait for the volume.
          if (!['available', 'creating', 'downloading'].includes(status))
            throw volumeFailure('invalid-volume', {
              why: `Volume ${id} status must be available to update readonly flag, but current status is: ${status}.`,
            });
          const flag = flagOf(readonly, 'readonly') ? 1 : 2;
          await touchRow(core, transaction, 'volume', id, { readonly: flag });
          return accepted;
        }),
    }),
    action({
      name: 'os-set_bootable',
      policy: 'volume:update',
      body: Type.Object({ bootable: fields.flag }),
      run: async (_request, volume, { bootable }) => {
        const flag = flagOf(bootable, 'bootable') ? 1 : 0;
        await touchRow(core, core.db, 'volume', volume.id, { bootable: flag });
        return {};
      },
    }),
  ];
}

async function extend(
  core: VolumeCore,
  request: Request,
  volumeId: string,
  toGib: number,
): Promise<void> {
  await core.change(async (transaction) => {
    const volume = await visibleRow(transaction, request, 'volume', volumeId);
    const { status } = await volumeDetailsOf(transaction, volume);
    const attached = status === 'in-use' && request.version.minor >= 42;
    if (status !== 'available' && !attached)
      throw volumeFailure('invalid-volume', {
        why: `Volume ${volumeId} status must be available to extend, but current status is: ${status}.`,
      });
    if (
      attached &&
      !request.may('volume:extend_attached_volume', { project_id: volume.project_id })
    )
      throw volumeFailure('forbidden-action', { action: 'volume:extend_attached_volume' });
    const fromGib = volume.size_gib;
    if (toGib <= fromGib)
      throw volumeFailure('invalid-input', {
        why: `New size for extend must be greater than current size. (current: ${fromGib}, extended: ${toGib}).`,
      });
    await beginExtend(core, transaction, request, { volume, toBytes: toGib * 2 ** 30 });
  });
}

/** Cinder's own action accepts less than `pileus-revert`. */
async function revertToLatest(
  core: VolumeCore,
  request: Request,
  volumeId: string,
  snapshotId: string,
): Promise<void> {
  const check = async (transaction: Tx, volume: VolumeRow) => {
    const latest = await transaction
      .selectFrom('volume_snapshot')
      .selectAll()
      .where('volume_id', '=', volumeId)
      // A schedule must not keep a client from returning to the latest snapshot that the client
      // took.
      .where((row) => row.or([row('scheduled', '=', 0), row('id', '=', snapshotId)]))
      .orderBy('created_at_us', 'desc')
      .executeTakeFirst();
    if (latest === undefined)
      throw volumeFailure('refused', { why: `Volume ${volumeId} doesn't have any snapshots.` });
    if (latest.id !== snapshotId)
      throw volumeFailure('refused', {
        why: `Specified snapshot ${snapshotId} is None or not the latest one of volume ${volumeId}.`,
      });
    if (latest.size_gib !== volume.size_gib)
      throw volumeFailure('refused', {
        why: `Can't revert volume ${volumeId} to its latest snapshot ${snapshotId}. The volume size must be equal to the snapshot size.`,
      });
    const { status } = await volumeDetailsOf(transaction, volume);
    if (status !== 'available' || snapshotStatus(latest) !== 'available')
      throw volumeFailure('refused-conflict', {
        why: `Can't revert volume ${volumeId}: volume and snapshot must be available.`,
      });
  };
  const find = (from: Db | Tx) => visibleRow(from, request, 'volume', volumeId);
  await requestRevert(core, request, { to: { snapshot: snapshotId }, find, check });
}

async function revertToAny(
  core: VolumeCore,
  request: Request,
  id: string,
  point: { snapshot_id?: string; as_of?: string; undo_point_id?: string },
): Promise<void> {
  const refused = (why: string) => volumeFailure('refused', { why });
  const { snapshot_id: snapshot, as_of: time, undo_point_id: undo } = point;
  const atMs = Math.floor((parseIsoTime(time ?? '') ?? Number.NaN) / 1000);
  const given = [snapshot, undo, time].filter((one) => one !== undefined);
  if (given.length !== 1 || (time !== undefined && Number.isNaN(atMs)))
    throw refused('Give either snapshot_id, undo_point_id, or as_of as an ISO 8601 time.');
  if (undo !== undefined && !(await listUndoPoints(core, id)).some((one) => one.id === undo))
    throw refused(
      `Volume ${id} has no undo point ${undo}, or it has expired. List them with GET /volumes/${id}/undo-points.`,
    );
  if (snapshot !== undefined) await visibleRow(core.db, request, 'volume_snapshot', snapshot);
  const pin = snapshot ?? undo;
  await requestRevert(core, request, {
    to: pin === undefined ? { atMs } : { snapshot: pin },
    find: (from) => visibleRow(from, request, 'volume', id),
  });
}
