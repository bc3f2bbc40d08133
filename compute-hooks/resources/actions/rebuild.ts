/** Rebuild, the undo of a revert, and rescue. */

import Type from 'typebox';
import { isFailure } from '#common';
import type { ReimageSource } from '#core/api';
import { callerOf, type Request } from '../../caller.ts';
import type { ComputeCore, Tx } from '../../core.ts';
import { computeFailure, refused } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { flavorWithRoot, parseFlavor } from '../../guests/flavor-spec.ts';
import { filesJson, personality } from '../../guests/injected-files.ts';
import { refuseUnavailableProtections } from '../../guests/protections.ts';
import { checkUserData } from '../../guests/user-data.ts';
import { requireDriverAccess } from '../../hosts/container-access.ts';
import { firmwareOnHost, refuseOtherDriver } from '../../hosts/driver-choice.ts';
import type { BootImage } from '../../neighbours.ts';
import { keepPassword, newPassword } from '../../passwords.ts';
import { countAttachments, disksOf, findServer } from '../../rows.ts';
import { vmState } from '../../status.ts';
import type { DiskRow, ServerRow } from '../../tables.ts';
import { listUndoPoints, refuseFurtherUndoPoint } from '../../undo-points.ts';
import { findKeypair } from '../keypairs.ts';
import { hostnameOf } from '../servers/create-server.ts';
import { findImage } from '../servers/find-image.ts';
import {
  checkImageDisk,
  checkImageFits,
  checkMinRam,
  findVolume,
} from '../servers/server-disks.ts';
import { changedReply } from '../servers/servers.ts';
import {
  type Action,
  accepted,
  beginChange,
  changeAction,
  lazyValidator,
  startChange,
  withIdleServer,
} from './action.ts';

const rebuildBody = fields.object({
  imageRef: Type.String({ minLength: 1, maxLength: 255 }),
  name: Type.Optional(fields.name),
  adminPass: Type.Optional(Type.String()),
  metadata: Type.Optional(fields.metadata),
  preserve_ephemeral: Type.Optional(fields.flag),
  'OS-DCF:diskConfig': Type.Optional(Type.Enum(['AUTO', 'MANUAL'])),
  accessIPv4: Type.Optional(Type.String({ maxLength: 64 })),
  accessIPv6: Type.Optional(Type.String({ maxLength: 64 })),
  personality: Type.Optional(personality),
  description: fields.optional(fields.text),
  key_name: fields.optional(fields.text),
  user_data: fields.optional(Type.String({ maxLength: 65_535 })),
  hostname: Type.Optional(Type.String({ minLength: 1, maxLength: 63 })),
  trusted_image_certificates: fields.optional(Type.Array(Type.String({ maxLength: 255 }))),
});
type Rebuild = Type.Static<typeof rebuildBody>;

const reimageFrom = 93;
const rebuilding = {
  action: 'rebuild',
  kind: 'server.rebuild',
  states: ['active', 'stopped', 'error'],
} as const;

const sourceOf = ({ id, volumeId }: BootImage) => ({ sourceId: volumeId ?? null, imageId: id });

/** Plans a new root disk. Undefined for a server that boots from a volume. */
async function newRoot(core: ComputeCore, transaction: Tx, server: ServerRow, image: BootImage) {
  const root = (await disksOf(transaction, server.id)).find(({ kind }) => kind === 'root');
  if (root === undefined) {
    checkMinRam(parseFlavor(server.flavor_json), image);
    return undefined;
  }
  checkImageFits(flavorWithRoot(parseFlavor(server.flavor_json), [root]), image);
  const input = { ...swapOf(core, root), isRevert: isSnapshotOf(server, image) };
  if (input.isRevert) await refuseFurtherUndoPoint(core, transaction, server.id);
  return { change: 'rebuild', input: { ...input, ...sourceOf(image) } };
}

const swapOf = (core: ComputeCore, root: DiskRow) => ({
  diskId: root.id,
  newVolumeId: core.newId(),
  oldVolumeId: root.volume_id,
});

const isSnapshotOf = (server: ServerRow, image: BootImage): boolean =>
  image.properties.instance_uuid === server.id;

/** Plans a rebuild from an undo point. */
async function planUndo(core: ComputeCore, transaction: Tx, server: ServerRow, id: string) {
  const point = (await listUndoPoints(core, transaction, server.id)).find((one) => one.id === id);
  const boot = (await disksOf(transaction, server.id)).find(({ boot_index }) => boot_index === 0);
  if (point === undefined || boot === undefined)
    throw refused(
      `Server ${server.id} has no undo point ${id}, or it has expired. List them with GET /servers/${server.id}/undo-points.`,
    );
  await refuseFurtherUndoPoint(core, transaction, server.id, { spare: 4 });
  const { image_id, image_json, firmware } = point;
  const common = { rests: vmState(server) === 'stopped', row: { image_id, image_json, firmware } };
  if (boot.kind === 'root') {
    const source = { sourceId: id, imageId: image_id, isRevert: true };
    return { change: 'rebuild', input: { ...common, ...swapOf(core, boot), ...source } };
  }
  const [volumeId, image] = [boot.volume_id, { copyOf: id }];
  await checkReimage(core, transaction, volumeId, image);
  const input = { ...common, volumeId, image, undoPointId: core.newId() };
  return { change: 'rebuild-volume', input };
}

/** Plans to reuse the boot volume. */
async function sameVolume(
  core: ComputeCore,
  transaction: Tx,
  request: Request,
  row: ServerRow,
  image: BootImage,
) {
  const disks = await disksOf(transaction, row.id);
  const volume = disks.find(({ boot_index }) => boot_index === 0);
  if (volume === undefined || core.volumes === undefined)
    throw refused(`Instance ${row.id} has no boot disk to rebuild. Create a new server instead.`);
  const { volume_id: volumeId } = volume;
  if (request.minor >= reimageFrom) {
    await checkReimage(core, transaction, volumeId, image);
    const undo = isSnapshotOf(row, image) && { undoPointId: core.newId() };
    if (undo) await refuseFurtherUndoPoint(core, transaction, row.id);
    return { change: 'rebuild-volume', input: { volumeId, image, ...undo } };
  }
  const { imageProperties } = await findVolume(core, row.project_id, volumeId, transaction);
  if (imageProperties.image_id !== image.id)
    throw refused('Unable to rebuild with a different image for a volume-backed server.');
  return { change: 'rebuild-volume', input: { volumeId } };
}

async function checkReimage(
  { volumes }: ComputeCore,
  transaction: Tx,
  volumeId: string,
  image: ReimageSource,
): Promise<void> {
  if ((await countAttachments(transaction, volumeId)) > 1)
    throw refused(
      `Invalid volume: Volume ${volumeId} is attached to other servers as well. Detach it from them first.`,
    );
  try {
    await volumes?.checkReimage(volumeId, image, transaction);
  } catch (error) {
    if (!isFailure(error, 'invalid')) throw error;
    throw refused(error.message, { problem: error.facts.problem });
  }
}

const addressOf = (text: string | undefined, version: 4 | 6) =>
  text === undefined ? undefined : fields.address(text, version);

async function changedBy(core: ComputeCore, spec: Rebuild, row: ServerRow, userId: string) {
  const key = spec.key_name ? await findKeypair(core.db, userId, spec.key_name) : undefined;
  if (spec.key_name && key === undefined) throw refused('Invalid key_name provided.');
  const optional = <K extends keyof ServerRow>(column: K, value: ServerRow[K] | undefined) =>
    value === undefined ? {} : { [column]: value };
  return {
    ...optional('name', spec.name?.trim()),
    ...optional('metadata_json', spec.metadata && JSON.stringify(spec.metadata)),
    ...optional('description', spec.description),
    ...optional('access_ip_v4', addressOf(spec.accessIPv4, 4)),
    ...optional('access_ip_v6', addressOf(spec.accessIPv6, 6)),
    ...optional('disk_config', spec['OS-DCF:diskConfig']),
    ...optional('user_data', spec.user_data),
    ...optional('files_json', spec.personality && filesJson(spec.personality)),
    ...optional('hostname', spec.hostname ?? (spec.name && hostnameOf(spec.name, row.id))),
    ...(spec.key_name === undefined
      ? {}
      : { key_name: key?.name ?? null, key_data: key?.public_key ?? null }),
  };
}

export function setAdminPassword(
  core: ComputeCore,
  row: ServerRow,
  requested: { readonly adminPass?: string },
): string {
  const password = requested.adminPass ?? newPassword(core);
  keepPassword(core, row.id, password);
  return password;
}

export const rebuildActions: Readonly<Record<string, Action>> = {
  rebuild: {
    policy: 'os_compute_api:servers:rebuild',
    check: lazyValidator(rebuildBody),
    run: async (core, request, row, spec: Rebuild) => {
      if (spec.trusted_image_certificates)
        throw computeFailure('not-implemented', {
          what: 'Validation by trusted image certificates',
        });
      if (spec.preserve_ephemeral)
        throw refused('The current driver does not support preserving ephemeral partitions.');
      checkUserData(spec.user_data);
      const image = await findImage(core, request, spec.imageRef);
      await refuseOtherDriver(core.db, row, image);
      refuseUnavailableProtections({ imageProperties: image.properties });
      const firmware = await firmwareOnHost(core.db, row, image);
      await requireDriverAccess(core, request, row.driver);
      const fromRequest = await changedBy(core, spec, row, callerOf(request).userId);
      const changed = await withIdleServer(core, request, row, rebuilding, async (tx, server) => {
        const root = await newRoot(core, tx, server, image);
        const plan = root ?? (await sameVolume(core, tx, request, server, image));
        const columns = {
          ...fromRequest,
          ...(root === undefined ? {} : { image_id: image.id }),
          image_json: JSON.stringify(image.properties),
          // Before that microversion, a boot volume keeps its content.
          ...((root !== undefined || request.minor >= reimageFrom) && { firmware }),
        };
        const input = { ...plan.input, rests: vmState(server) === 'stopped', row: columns };
        await startChange(core, tx, request, server, { ...rebuilding, change: plan.change, input });
        return columns;
      });
      // Before any wait, because the operation is about to start the guest.
      const adminPass = setAdminPassword(core, row, spec);
      // As in Nova, the response shows the new values, although a GET shows the old ones for now.
      const now = { ...((await findServer(core.db, row.id)) ?? row), ...changed };
      // This response calls the attribute `user_data`.
      const { 'OS-EXT-SRV-ATTR:user_data': _, ...shown } = await changedReply(core, request, now);
      const server = {
        ...shown,
        adminPass,
        ...(request.minor >= 54 ? { key_name: now.key_name } : {}),
        ...(request.minor >= 57 ? { user_data: now.user_data } : {}),
      };
      return { status: 202, body: { server } };
    },
  },
  'pileus-undo-revert': {
    policy: 'os_compute_api:servers:rebuild',
    check: lazyValidator(fields.object({ id: fields.uuid })),
    run: async (core, request, row, { id }: { id: string }) => {
      await requireDriverAccess(core, request, row.driver);
      await withIdleServer(core, request, row, rebuilding, async (tx, server) => {
        const plan = await planUndo(core, tx, server, id);
        await startChange(core, tx, request, server, { ...rebuilding, ...plan });
      });
      return accepted;
    },
  },
  rescue: {
    policy: 'os_compute_api:os-rescue',
    check: lazyValidator(
      fields.nullable(
        fields.object({
          adminPass: Type.Optional(Type.String()),
          rescue_image_ref: Type.Optional(fields.uuid),
        }),
      ),
    ),
    run: async (core, request, row, spec: { rescue_image_ref?: string; adminPass?: string }) => {
      const ref = spec.rescue_image_ref ?? row.image_id;
      if (ref === null)
        throw refused(
          `Instance ${row.id} cannot be rescued: it has no image. Set rescue_image_ref.`,
        );
      const image = await findImage(core, request, ref);
      await refuseOtherDriver(core.db, row, image);
      const sizeGib = Math.max(1, Math.ceil(image.virtualBytes / 2 ** 30));
      checkImageDisk(core, request, parseFlavor(row.flavor_json), sizeGib);
      await beginChange(core, request, row, {
        action: 'rescue',
        kind: 'server.rescue',
        change: 'rescue',
        states: ['active', 'stopped', 'error'],
        input: {
          diskId: core.newId(),
          volumeId: core.newId(),
          ...sourceOf(image),
          sizeGib,
          firmware: await firmwareOnHost(core.db, row, image),
        },
      });
      return { status: 200, body: { adminPass: setAdminPassword(core, row, spec) } };
    },
  },
  unrescue: changeAction('os-unrescue', {
    action: 'unrescue',
    kind: 'server.unrescue',
    change: 'unrescue',
    states: ['rescued'],
  }),
};
