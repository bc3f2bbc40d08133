/** `os-volume_attachments`: attaching, listing and detaching a server's volumes. */
import Type from 'typebox';
import { assert } from '#common';
import type { Route } from '#core/api';
import { type ComputeCaller, compute, flagOf, type Request } from '../caller.ts';
import type { ComputeCore, Tx } from '../core.ts';
import { diskNames } from '../drivers/device-limits.ts';
import { computeFailure, conflicting, refused } from '../failures.ts';
import * as fields from '../fields.ts';
import { awaitSuccess } from '../operations.ts';
import { restoreQuota } from '../quotas.ts';
import {
  attachedDisk,
  attachmentOf,
  disksOf,
  noSwapColumns,
  serverInPath,
  serverTarget,
  volumesOf,
} from '../rows.ts';
import type { DiskRow, ServerRow } from '../tables.ts';
import { type ChangeSpec, startChange, withIdleServer } from './actions/action.ts';
import { checkRoomFor } from './servers/device-count.ts';
import { findVolume, reserveVolume } from './servers/server-disks.ts';
import type { View } from './servers/server-views.ts';
import { swapVolumeRoute } from './swap-volume.ts';

const attachBody = fields.object({
  volumeAttachment: fields.object({
    volumeId: fields.uuid,
    device: fields.optional(Type.String({ maxLength: 255 })),
    tag: Type.Optional(Type.String({ minLength: 1, maxLength: 60 })),
    delete_on_termination: Type.Optional(fields.flag),
  }),
});
/** A suspended guest would resume with the devices that it had, and never see a new one. */
const states = ['active', 'stopped', 'paused', 'resized', 'soft-delete'];
const attaching: ChangeSpec = {
  action: 'attach_volume',
  kind: 'server.attach-volume',
  change: 'attach-volume',
  states: [...states, 'shelved', 'shelved_offloaded'],
};
const detaching: ChangeSpec = {
  action: 'detach_volume',
  kind: 'server.detach-volume',
  change: 'detach-volume',
  // Nova refuses a suspended server, but the deletion of a suspended stack detaches its volumes.
  states: [...states, 'shelved_offloaded', 'error', 'suspended'],
};

export function volumeAttachmentRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const target = serverTarget(core);
  const path = '/servers/:server_id/os-volume_attachments';
  const policy = (name: string) => `os_compute_api:os-volumes-attachments:${name}`;
  return [
    compute.get(path, {
      policy: policy('index'),
      target,
      handle: async (request) => {
        const row = await serverInPath(core, request);
        const disks = await volumesOf(core.db, row);
        return { body: { volumeAttachments: disks.map((disk) => viewOf(request, row, disk)) } };
      },
    }),
    compute.post(path, {
      policy: policy('create'),
      target,
      body: attachBody,
      handle: async (request) => {
        const row = await serverInPath(core, request);
        const disk = await attach(core, request, row, request.body.volumeAttachment);
        return { body: { volumeAttachment: answerOf(request, row, disk) } };
      },
    }),
    compute.get(`${path}/:volume_id`, {
      policy: policy('show'),
      target,
      handle: async (request) => {
        const row = await serverInPath(core, request);
        return {
          body: {
            volumeAttachment: viewOf(request, row, await attachedDisk(core.db, request, row)),
          },
        };
      },
    }),
    swapVolumeRoute(core),
    compute.delete(`${path}/:volume_id`, {
      policy: policy('delete'),
      target,
      handle: async (request) => {
        const row = await serverInPath(core, request);
        await withIdleServer(core, request, row, detaching, async (transaction, server) => {
          const disk = await attachedDisk(transaction, request, server);
          if (disk.boot_index === 0)
            throw computeFailure('forbidden', { why: "Can't detach a root device volume" });
          // A volume that leaves a retired server counts against the quota again.
          await restoreQuota(core, transaction, disk.volume_id);
          const input = { diskId: disk.id };
          await startChange(core, transaction, request, server, { ...detaching, input });
          await core.volumes?.setDetaching(transaction, attachmentOf(disk), true);
        });
        return { status: 202 };
      },
    }),
  ];
}

type AttachmentSpec = Type.Static<typeof attachBody>['volumeAttachment'];

async function attach(
  core: ComputeCore,
  request: Request,
  row: ServerRow,
  spec: AttachmentSpec,
): Promise<DiskRow> {
  if (spec.tag !== undefined && request.minor < 49)
    throw refused('The field tag requires microversion 2.49 or later');
  // A transaction cannot ask the block gateway for the volume's clients.
  await findVolume(core, row.project_id, spec.volumeId);
  const begun = await withIdleServer(core, request, row, attaching, async (transaction, server) => {
    const disk = await addDisk(core, transaction, request, server, spec);
    const change = { ...attaching, input: { diskId: disk.id } };
    return { disk, operationId: await startChange(core, transaction, request, server, change) };
  });
  // Clients use the disk as soon as they have the response.
  const what = `Attaching volume ${spec.volumeId} to server ${row.id}`;
  await awaitSuccess(core, begun.operationId, what);
  return begun.disk;
}

/** Takes the volume and a device name. */
async function addDisk(
  core: ComputeCore,
  transaction: Tx,
  request: Request,
  server: ServerRow,
  spec: AttachmentSpec,
): Promise<DiskRow> {
  const volume = await findVolume(core, server.project_id, spec.volumeId, transaction);
  // The reservation decides whether a multiattach volume can be shared.
  if (volume.status !== 'available' && !(volume.multiattach && request.minor >= 60))
    throw refused(
      `Invalid volume: Volume ${volume.id} status must be available or downloading to reserve, but the current status is ${volume.status}.`,
    );
  await checkRoomFor(transaction, server.id, 'disks');
  const disk: DiskRow = {
    id: core.newId(),
    server_id: server.id,
    kind: 'volume',
    volume_id: volume.id,
    device: deviceNameFor(await disksOf(transaction, server.id), spec.device),
    boot_index: null,
    size_gib: volume.sizeGib,
    source_id: null,
    image_id: null,
    delete_on_termination: flagOf(spec.delete_on_termination, 'delete_on_termination') ? 1 : 0,
    tag: spec.tag ?? null,
    connected: 0,
    created_at_us: core.clock.nowUs(),
    ...noSwapColumns,
  };
  await reserveVolume(core, transaction, server, disk);
  await transaction.insertInto('compute_disk').values(disk).execute();
  return disk;
}

/** The requested name if it is one of a virtio disk, and otherwise the first free one. */
function deviceNameFor(disks: readonly DiskRow[], path: string | null | undefined): string {
  const taken = disks.map(({ device }) => device);
  const requested = diskNames.find((name) => name === path?.split('/').at(-1));
  if (requested !== undefined && taken.includes(requested))
    throw conflicting(`The supplied device path (/dev/${requested}) is in use.`);
  const device = requested ?? diskNames.find((name) => !taken.includes(name));
  assert(device !== undefined, 'a server with room for a disk has a free device name');
  return device;
}

/** Unlike GET, this response includes `id` in every microversion. */
function answerOf({ minor }: Request, row: ServerRow, disk: DiskRow): View {
  return {
    id: disk.volume_id,
    serverId: row.id,
    volumeId: disk.volume_id,
    device: `/dev/${disk.device}`,
    ...(minor >= 70 ? { tag: disk.tag } : {}),
    ...(minor >= 79 ? { delete_on_termination: disk.delete_on_termination === 1 } : {}),
  };
}

function viewOf(request: Request, row: ServerRow, disk: DiskRow): View {
  const { id, ...view } = answerOf(request, row, disk);
  return request.minor < 89
    ? { id, ...view }
    : { ...view, attachment_id: attachmentOf(disk), bdm_uuid: disk.id };
}
