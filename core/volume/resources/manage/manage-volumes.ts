/** Managing and unmanaging the engine's volumes. No data is copied. */

import Type, { type Static } from 'typebox';
import { closedObject, type Route } from '#core/api';
import { callerOf, projectOf, type Request, type VolumeCaller } from '../../caller.ts';
import { refuseWhileCloning } from '../../changes/readiness.ts';
import type { VolumeCore } from '../../core.ts';
import { volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { refuseWithoutTarget } from '../../mirrors/mirror-rules.ts';
import { markUnmanaged } from '../../operator/adoption.ts';
import { operatorUser } from '../../operator/parts.ts';
import { countExisting, insertVolume, volumeAmounts } from '../../quotas.ts';
import {
  blankVolumeColumns,
  findRow,
  hasSnapshots,
  newRowColumns,
  type Reader,
  touchRow,
  visibleRow,
} from '../../rows.ts';
import { typeAllowsMultiattach } from '../../specs.ts';
import { recordVolumeUsage } from '../../status/usage.ts';
import type { VolumeRow } from '../../tables.ts';
import { volumeDetailsOf } from '../../volume-details.ts';
import { typeSettingsOf } from '../../workflows/create-volume.ts';
import { backupPinsOf, removeRows } from '../../workflows/delete-volume.ts';
import { ignoreMissingResource } from '../../workflows/missing.ts';
import { refuseWriters } from '../../writers.ts';
import { onDuplicate } from '../constraint-errors.ts';
import { encryptionOf } from '../types/type-encryption.ts';
import { defaultType, visibleType } from '../types/types.ts';
import { volumeDetail } from '../volume-views.ts';
import { bootableOf, byReference, checkHost, manageableVolumes } from './manageable.ts';
import { manageableRoutes } from './manageable-routes.ts';

const body = closedObject({
  volume: closedObject({
    ref: Type.Unknown(),
    host: fields.optional(fields.text),
    cluster: fields.optional(fields.text),
    ...fields.described,
    volume_type: fields.optional(fields.text),
    availability_zone: fields.optional(fields.text),
    metadata: fields.optional(fields.metadata),
    bootable: Type.Optional(fields.flagOrNull),
  }),
});
type VolumeSpec = Static<typeof body>['volume'];

export function manageVolumeRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  return manageableRoutes(core, {
    plural: 'volumes',
    olderPath: '/os-volume-manage',
    policies: {
      list: 'volume_extension:list_manageable',
      manage: 'volume_extension:volume_manage',
    },
    body,
    list: (request) => manageableVolumes(core, request),
    manage: async (request) => {
      const row = await manage(core, request, request.body.volume);
      const details = await volumeDetailsOf(core.db, row);
      return { status: 202, body: { volume: volumeDetail(core, request, details) } };
    },
  });
}

async function manage(core: VolumeCore, request: Request, spec: VolumeSpec): Promise<VolumeRow> {
  checkHost(core, spec.host);
  const projectId = projectOf(request);
  const type = spec.volume_type
    ? await visibleType(core.db, request, spec.volume_type)
    : await defaultType(core, projectId);
  if (encryptionOf(type) !== undefined)
    throw volumeFailure('refused', {
      why: 'Invalid volume type: Managing to an encrypted volume type is not supported.',
    });
  await refuseWithoutTarget(core, type);
  const zone = spec.availability_zone || core.settings.zone;
  if (zone !== core.settings.zone)
    throw volumeFailure('invalid-input', { why: `Availability zone '${zone}' is invalid.` });
  const candidate = byReference(await manageableVolumes(core, request), spec.ref);
  const row: VolumeRow = {
    ...blankVolumeColumns,
    id: candidate.id,
    project_id: projectId,
    user_id: callerOf(request).userId,
    name: fields.trimmed(spec.name),
    description: fields.trimmed(spec.description),
    size_gib: candidate.sizeGib,
    type_id: type.id,
    zone,
    bootable: bootableOf(spec.bootable),
    multiattach: typeAllowsMultiattach(type) ? 1 : 0,
    metadata_json: JSON.stringify(spec.metadata ?? {}),
    encryption_key_id: null,
    ...newRowColumns(core.clock.nowUs(), 1),
  };
  const taken = () =>
    volumeFailure('invalid-volume', {
      why: 'Unable to manage existing volume. The volume is already managed',
    });
  await onDuplicate(taken, () =>
    core.changeOf(projectId, async (transaction) => {
      const adopted = await findRow(transaction, 'volume', row.id);
      if (adopted?.user_id !== operatorUser)
        return await insertVolume(core, transaction, row, type.name);
      if (adopted.project_id !== projectId || adopted.operation_id !== null) throw taken();
      const { user_id, name, description, type_id, bootable, multiattach, metadata_json } = row;
      const given = { user_id, name, description, type_id, bootable, multiattach, metadata_json };
      await touchRow(core, transaction, 'volume', row.id, given);
      const amounts = volumeAmounts(type.name, adopted.size_gib);
      await countExisting(core, transaction, projectId, row.id, amounts);
      await recordVolumeUsage(core, transaction, 'volume', row.id);
    }),
  );
  await core.engine.change(row.id, await typeSettingsOf(core, type.id));
  return row;
}

/** Deletes the rows, and leaves the volume in the engine under the administrator's project. */
export async function unmanage(core: VolumeCore, request: Request, id: string): Promise<void> {
  const check = async (from: Reader) => {
    const row = await visibleRow(from, request, 'volume', id);
    const { status } = await volumeDetailsOf(from, row);
    if (row.encryption_key_id !== null)
      throw volumeFailure('refused', { why: 'Unmanaging encrypted volumes is not supported.' });
    if (status !== 'available' || row.group_id !== null || (await hasSnapshots(from, id)))
      throw volumeFailure('invalid-volume', {
        why: 'Volume status must be available or error or error_restoring or error_extending or error_managing and must not be migrating, attached, belong to a group, have snapshots, awaiting a transfer, or be disassociated from snapshots after volume transfer.',
      });
  };
  await check(core.db);
  await refuseWriters(core, id, { change: 'unmanaged' });
  const pins = await backupPinsOf(core, id);
  // The engine's project only affects listings, so a refusal below loses nothing.
  await core.engine.change(id, { project: projectOf(request) });
  await core.change(async (transaction) => {
    await check(transaction);
    await refuseWhileCloning(transaction, 'source_volid', id);
    await removeRows(core, transaction, id);
    await markUnmanaged(transaction, id);
  });
  for (const pin of pins) await ignoreMissingResource(() => core.engine.deleteSnapshot(id, pin));
}
