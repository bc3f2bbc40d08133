/** `PUT …/os-volume_attachments/{id}`: volume swap, and from 2.85 `delete_on_termination`. */

import Type, { type Static } from 'typebox';
import { isFailure } from '#common';
import type { Route } from '#core/api';
import { updateRows } from '#core/state';
import { type ComputeCaller, compute, flagOf, type Request, requirePolicy } from '../caller.ts';
import type { ComputeCore, Tx } from '../core.ts';
import { refused } from '../failures.ts';
import * as fields from '../fields.ts';
import { attachedDisk, countAttachments, serverInPath, serverTarget } from '../rows.ts';
import type { DiskRow, ServerRow } from '../tables.ts';
import { type ChangeSpec, lazyValidator, startChange, withIdleServer } from './actions/action.ts';
import { findVolume, reserveVolume } from './servers/server-disks.ts';

const policy = 'os_compute_api:os-volumes-attachments';
const regularFrom = 85;
const swapping: ChangeSpec = {
  action: 'swap_volume',
  kind: 'server.swap-volume',
  change: 'swap-volume',
  states: ['active', 'paused', 'resized'],
};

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
      const apply = async (transaction: Tx, server: ServerRow) => {
        const disk = await attachedDisk(transaction, request, server);
        if (isRegular) await update(transaction, server, disk, spec);
        if (swaps)
          await swap(core, transaction, request, { server, disk, volumeId: spec.volumeId });
      };
      if (swaps) await withIdleServer(core, request, row, swapping, apply);
      else await core.change((transaction) => apply(transaction, row));
      return { status: 202 };
    },
  });
}

async function update(transaction: Tx, row: ServerRow, disk: DiskRow, spec: AttachmentSpec) {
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
  await updateRows(transaction, 'compute_disk', { id: disk.id }, changes);
}

interface Swap {
  readonly server: ServerRow;
  readonly disk: DiskRow;
  readonly volumeId: string;
}

async function swap(core: ComputeCore, transaction: Tx, request: Request, spec: Swap) {
  const { server, disk } = spec;
  const volume = await newVolume(core, transaction, spec);
  if (volume.status !== 'available')
    throw refused('Invalid volume: New volume must be detached in order to swap.');
  if (volume.sizeGib < disk.size_gib)
    throw refused('Invalid volume: New volume must be the same size or larger.');
  // QEMU copies between disks of one size only.
  if (volume.sizeGib > disk.size_gib)
    throw refused(
      'Invalid volume: New volume must be the same size; it can be extended afterwards.',
    );
  if ((await countAttachments(transaction, disk.volume_id)) > 1)
    throw refused(
      'Swapping multi-attach volumes with more than one read/write attachment is not supported.',
    );
  const attachment_id = core.newId();
  const other = { other_volume_id: volume.id, other_attachment_id: attachment_id };
  await updateRows(transaction, 'compute_disk', { id: disk.id }, other);
  const input = { diskId: disk.id, volumeId: volume.id };
  await startChange(core, transaction, request, server, { ...swapping, input });
  await reserveVolume(core, transaction, server, { ...disk, attachment_id, volume_id: volume.id });
}

/** A missing volume in the body is a bad request, not a 404. */
async function newVolume(core: ComputeCore, transaction: Tx, { server, volumeId }: Swap) {
  try {
    return await findVolume(core, server.project_id, volumeId, transaction);
  } catch (error) {
    if (!isFailure(error, 'missing')) throw error;
    throw refused(error.message);
  }
}
