/** `os-volume_attachments`: attaching, listing and detaching a server's volumes. */
import Type from 'typebox';
import type { Route } from '#cloud/api';
import { type ComputeCaller, compute, flagOf, type Request } from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import { computeFailure, conflicting, refused } from '../failures.ts';
import * as fields from '../fields.ts';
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
import { beginChange } from './actions/action.ts';
import { deviceLetters, findVolume } from './servers/server-disks.ts';
import type { View } from './servers/server-views.ts';
import { refuseLocked } from './servers/servers.ts';
import { swapVolumeRoute } from './swap-volume.ts';

const attachBody = fields.object({
  volumeAttachment: fields.object({
    volumeId: fields.uuid,
    device: fields.optional(Type.String({ maxLength: 255 })),
    tag: Type.Optional(Type.String({ minLength: 1, maxLength: 60 })),
    delete_on_termination: Type.Optional(fields.flag),
  }),
});
const states = ['active', 'stopped', 'paused', 'suspended', 'resized', 'soft-delete'];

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
        refuseLocked(request, row);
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
          body: { volumeAttachment: viewOf(request, row, await attachedDisk(core, request, row)) },
        };
      },
    }),
    swapVolumeRoute(core),
    compute.delete(`${path}/:volume_id`, {
      policy: policy('delete'),
      target,
      handle: async (request) => {
        const row = await serverInPath(core, request);
        refuseLocked(request, row);
        const disk = await attachedDisk(core, request, row);
        if (disk.boot_index === 0)
          throw computeFailure('forbidden', { why: "Can't detach a root device volume" });
        await beginChange(core, request, row, {
          action: 'detach_volume',
          kind: 'server.detach-volume',
          change: 'detach-volume',
          states: [...states, 'shelved_offloaded', 'error'],
          input: { diskId: disk.id },
          also: async (transaction) => {
            // A volume that leaves a retired server counts against the quota again.
            await restoreQuota(core, transaction, disk.volume_id);
            await core.volumes?.setDetaching(transaction, attachmentOf(disk), true);
          },
        });
        return { status: 202 };
      },
    }),
  ];
}

async function attach(
  core: ComputeCore,
  request: Request,
  row: ServerRow,
  spec: Type.Static<typeof attachBody>['volumeAttachment'],
): Promise<DiskRow> {
  if (spec.tag !== undefined && request.minor < 49)
    throw refused('The field tag requires microversion 2.49 or later');
  const volume = await findVolume(core, row.project_id, spec.volumeId);
  const shared = volume.multiattach && volume.status === 'in-use' && request.minor >= 60;
  if (volume.status !== 'available' && !shared)
    throw refused(
      `Invalid volume: Volume ${volume.id} status must be available or downloading to reserve, but the current status is ${volume.status}.`,
    );
  const taken = (await disksOf(core.db, row.id)).map(({ device }) => device);
  const requested = spec.device?.split('/').at(-1);
  const named = requested !== undefined && /^vd[a-z]$/.test(requested) ? requested : undefined;
  if (named !== undefined && taken.includes(named))
    throw conflicting(`The supplied device path (/dev/${named}) is in use.`);
  const free = [...deviceLetters]
    .map((letter) => `vd${letter}`)
    .find((name) => !taken.includes(name));
  const device = named ?? free;
  if (device === undefined)
    throw computeFailure('forbidden', {
      why: 'The server has no free device name. Detach a volume first.',
    });
  const disk: DiskRow = {
    id: core.newId(),
    server_id: row.id,
    kind: 'volume',
    volume_id: volume.id,
    device,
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
  const operation = await beginChange(core, request, row, {
    action: 'attach_volume',
    kind: 'server.attach-volume',
    change: 'attach-volume',
    states: [...states, 'shelved', 'shelved_offloaded'],
    input: { diskId: disk.id },
    also: async (transaction) => {
      await transaction.insertInto('compute_disk').values(disk).execute();
    },
  });
  // Clients use the disk as soon as they have the response.
  await core.operations.outcome(operation);
  return disk;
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
