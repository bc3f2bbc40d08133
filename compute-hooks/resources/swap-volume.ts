/** `PUT …/os-volume_attachments/{id}`: volume swap, and from 2.85 `delete_on_termination`. */

import Type, { type Static } from 'typebox';
import type { Route } from '#cloud/api';
import { updateRows } from '#cloud/state';
import { isFailure } from '#common';
import { type ComputeCaller, compute, flagOf, type Request, requirePolicy } from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import { refused } from '../failures.ts';
import * as fields from '../fields.ts';
import { attachedDisk, countAttachments, serverInPath, serverTarget } from '../rows.ts';
import type { DiskRow, ServerRow } from '../tables.ts';
import { beginChange, lazyValidator } from './actions/action.ts';
import { findVolume } from './servers/server-disks.ts';
import { refuseLocked } from './servers/servers.ts';

const policy = 'os_compute_api:os-volumes-attachments';
const regularFrom = 85;

const older = lazyValidator(fields.object({ volumeId: fields.uuid }));
const newerBody = fields.object({
  volumeId: fields.uuid,
  id: Type.Optional(fields.uuid),
  serverId: Type.Optional(fields.uuid),
  device: fields.optional(Type.String({ maxLength: 255 })),
  tag: Type.Optional(Type.String({ minLength: 1, maxLength: 60 })),
  delete_on_termination: Type.Optional(fields.flag),
});
const newer = lazyValidator(newerBody);
type AttachmentSpec = Static<typeof newerBody>;

export function swapVolumeRoute(core: ComputeCore): Route<ComputeCaller> {
  const target = serverTarget(core);
  return compute.put('/servers/:server_id/os-volume_attachments/:volume_id', {
    policy: 'any-token',
    body: fields.object({ volumeAttachment: Type.Unknown() }),
    handle: async (request) => {
      const isRegular = request.minor >= regularFrom;
      (isRegular ? newer : older)(request.body.volumeAttachment);
      const spec = request.body.volumeAttachment as AttachmentSpec;
      const swaps = !isRegular || spec.volumeId !== request.params.volume_id;
      const action = `${policy}:${swaps ? 'swap' : 'update'}`;
      requirePolicy(request, action, await target(request));
      const row = await serverInPath(core, request);
      const disk = await attachedDisk(core, request, row);
      if (isRegular) await update(core, row, disk, spec);
      if (swaps) await swap(core, request, { row, disk, volumeId: spec.volumeId });
      return { status: 202 };
    },
  });
}

async function update(core: ComputeCore, row: ServerRow, disk: DiskRow, spec: AttachmentSpec) {
  const fixed = {
    id: disk.volume_id,
    serverId: row.id,
    device: `/dev/${disk.device}`,
    tag: disk.tag,
  };
  for (const [name, value] of Object.entries(fixed))
    if (
      spec[name as keyof typeof fixed] !== undefined &&
      spec[name as keyof AttachmentSpec] !== value
    )
      throw refused(`The ${name} property is not mutable`);
  if (spec.delete_on_termination === undefined) return;
  const changes = {
    delete_on_termination: flagOf(spec.delete_on_termination, 'delete_on_termination') ? 1 : 0,
  };
  await updateRows(core.db, 'compute_disk', { id: disk.id }, changes);
}

interface Swap {
  readonly row: ServerRow;
  readonly disk: DiskRow;
  readonly volumeId: string;
}

async function swap(core: ComputeCore, request: Request, { row, disk, volumeId }: Swap) {
  refuseLocked(request, row);
  const volume = await newVolume(core, row, volumeId);
  if (volume.status !== 'available')
    throw refused('Invalid volume: New volume must be detached in order to swap.');
  if (volume.sizeGib < disk.size_gib)
    throw refused('Invalid volume: New volume must be the same size or larger.');
  // QEMU copies between disks of one size only.
  if (volume.sizeGib > disk.size_gib)
    throw refused(
      'Invalid volume: New volume must be the same size; it can be extended afterwards.',
    );
  if ((await countAttachments(core.db, disk.volume_id)) > 1)
    throw refused(
      'Swapping multi-attach volumes with more than one read/write attachment is not supported.',
    );
  const other = { other_volume_id: volume.id, other_attachment_id: core.newId() };
  await beginChange(core, request, row, {
    action: 'swap_volume',
    kind: 'server.swap-volume',
    change: 'swap-volume',
    states: ['active', 'paused', 'resized'],
    input: { diskId: disk.id, volumeId: volume.id },
    also: async (transaction) => {
      await transaction.updateTable('compute_disk').set(other).where('id', '=', disk.id).execute();
    },
  });
}

/** A missing volume in the body is a bad request, not a 404. */
async function newVolume(core: ComputeCore, row: ServerRow, id: string) {
  try {
    return await findVolume(core, row.project_id, id);
  } catch (error) {
    if (!isFailure(error, 'missing')) throw error;
    throw refused(error.message);
  }
}
