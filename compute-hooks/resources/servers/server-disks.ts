/** Plans a new server's disks from its image, flavor and block device mapping. */
import Type, { type Static } from 'typebox';
import { isFailure } from '#common';
import { callerOf, flagOf, type Request } from '../../caller.ts';
import type { ComputeCore, Tx } from '../../core.ts';
import { diskLetters } from '../../drivers/device-limits.ts';
import { computeFailure, refused } from '../../failures.ts';
import * as fields from '../../fields.ts';
import type { FlavorSpec } from '../../guests/flavor-spec.ts';
import type { BootImage } from '../../neighbours.ts';
import { attachmentOf } from '../../rows.ts';
import type { DiskRow, ServerRow } from '../../tables.ts';
import { checkDeviceCount } from './device-count.ts';
import { findImage } from './find-image.ts';

export const blockDevice = fields.object({
  source_type: Type.Optional(Type.Enum(['volume', 'image', 'snapshot', 'blank'])),
  destination_type: Type.Optional(Type.Enum(['local', 'volume'])),
  uuid: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
  image_id: fields.optional(fields.text),
  volume_id: fields.optional(fields.text),
  snapshot_id: fields.optional(fields.text),
  volume_size: fields.optional(fields.count(0)),
  device_name: fields.optional(fields.text),
  virtual_name: fields.optional(fields.text),
  delete_on_termination: Type.Optional(fields.flag),
  no_device: Type.Optional(Type.Unknown()),
  // Replaced when the volume is attached, as in Nova.
  connection_info: Type.Optional(Type.String()),
  guest_format: fields.optional(fields.text),
  device_type: fields.optional(fields.text),
  disk_bus: fields.optional(fields.text),
  boot_index: fields.optional(Type.Union([Type.Integer(), Type.String({ pattern: '^-?[0-9]+$' })])),
  tag: fields.optional(Type.String({ minLength: 1, maxLength: 60 })),
  volume_type: fields.optional(fields.text),
});
type Mapping = Static<typeof blockDevice>;

/** A mapping with `no_device` only suppresses one of the image's. */
export const isDevice = (mapping: Mapping): boolean =>
  !mapping.no_device ||
  Boolean(mapping.source_type ?? mapping.volume_id ?? mapping.snapshot_id ?? mapping.virtual_name);

export interface DiskRequest {
  readonly kind: 'root' | 'ephemeral' | 'swap' | 'volume';
  readonly volumeId: string | undefined;
  readonly device: string;
  readonly bootIndex: number | null;
  readonly sizeGib: number;
  readonly image?: Pick<BootImage, 'id' | 'volumeId' | 'isContainer' | 'properties'>;
  readonly deleteOnTermination: boolean;
  readonly tag: string | null;
  readonly newVolume?: NewVolume;
}

export interface NewVolume {
  readonly name?: string;
  readonly size?: number;
  readonly imageRef?: string;
  readonly snapshot_id?: string;
  readonly volume_type?: string;
}

export interface DiskPlan {
  readonly projectId: string;
  readonly flavor: FlavorSpec;
  readonly image: BootImage | undefined;
  readonly mapped: readonly Mapping[];
  readonly many: boolean;
  readonly portCount: number;
}

const gib = 2 ** 30;
const badBootSequence =
  'Block Device Mapping is Invalid: Boot sequence for the instance and image/block device mapping combination is not valid.';

export async function disksFor(
  core: ComputeCore,
  request: Request,
  plan: DiskPlan,
): Promise<DiskRequest[]> {
  const disks: Omit<DiskRequest, 'device'>[] = [];
  let root = false;
  for (const mapping of plan.mapped) {
    const bootIndex = bootIndexOf(mapping);
    if (bootIndex === 0) {
      if (root) throw refused(badBootSequence);
      root = true;
    }
    disks.push({ ...(await diskOf(core, request, plan, mapping)), bootIndex });
  }
  if (!root && plan.image !== undefined) disks.unshift(rootDiskRequest(plan.flavor, plan.image));
  else if (!root)
    throw refused(plan.mapped.length === 0 ? 'Invalid imageRef provided.' : badBootSequence);
  const { flavor } = plan;
  for (const { kind, sizeGib } of disks)
    if (kind === 'root') checkImageDisk(core, request, flavor, sizeGib);
  const added = disks.filter(({ kind }) => kind === 'ephemeral');
  if (added.reduce((sum, { sizeGib }) => sum + sizeGib, 0) > flavor.ephemeralGib)
    throw refused(
      'Block Device Mapping is Invalid: Ephemeral disks requested are larger than instance type allows.',
    );
  if (disks.filter(({ kind }) => kind === 'swap').length > 1)
    throw refused('Block Device Mapping is Invalid: More than one swap drive requested.');
  if (flavor.ephemeralGib > 0 && !disks.some(({ kind }) => kind === 'ephemeral'))
    disks.push(blank('ephemeral', flavor.ephemeralGib));
  if (flavor.swapMib > 0 && !disks.some(({ kind }) => kind === 'swap'))
    disks.push(blank('swap', Math.ceil(flavor.swapMib / 1024)));
  // Drops blank disks of size 0, and puts the boot disk first.
  const there = disks.filter(({ kind, sizeGib }) => !isBlank(kind) || sizeGib > 0);
  const ordered = there.toSorted((a, b) => Number(b.bootIndex === 0) - Number(a.bootIndex === 0));
  checkDeviceCount({ disks: ordered.length, ports: plan.portCount });
  return ordered.map((disk, at) => ({ ...disk, device: `vd${diskLetters(at)}` }));
}

function bootIndexOf(mapping: Mapping): number | null {
  if (mapping.boot_index !== undefined && mapping.boot_index !== null)
    return Number(mapping.boot_index);
  // In the legacy mapping, which names devices, the first device is the boot disk.
  const older =
    mapping.source_type === undefined && (mapping.volume_id ?? mapping.snapshot_id) != null;
  return older && /(^|\/)(x?vda|sda|hda)$/.test(mapping.device_name ?? '') ? 0 : null;
}

export function rootDiskRequest(flavor: FlavorSpec, image: BootImage): Omit<DiskRequest, 'device'> {
  checkImageFits(flavor, image);
  const least = Math.max(1, Math.ceil(image.virtualBytes / gib), image.minDiskGib);
  return {
    kind: 'root',
    volumeId: undefined,
    bootIndex: 0,
    sizeGib: flavor.diskGib === 0 ? least : flavor.diskGib,
    image,
    deleteOnTermination: true,
    tag: null,
  };
}

/** No quota counts a disk that its image sizes, and the owner of an image chooses that size. */
export function checkImageDisk(
  core: ComputeCore,
  request: Request,
  flavor: FlavorSpec,
  sizeGib: number,
): void {
  const gibMax = Math.max(flavor.diskGib, core.settings.imageDiskGibMax);
  if (sizeGib > gibMax && !callerOf(request).isAdmin)
    throw refused(
      `Flavor's disk is too small for requested image. The image needs a disk of ${sizeGib} GiB, and at most ${gibMax} GiB are allowed. Use a smaller image, a flavor with a larger disk, or a volume.`,
    );
}

/** A resize never shrinks a disk, and Placement and the invoice count only the new flavor's. */
export function checkDisksFit(disks: readonly DiskRow[], from: FlavorSpec, to: FlavorSpec): void {
  const gibOf = (kind: DiskRow['kind']) =>
    disks.reduce((sum, disk) => sum + (disk.kind === kind ? disk.size_gib : 0), 0);
  if (to.diskGib === 0 && from.diskGib !== 0 && gibOf('root') > 0)
    throw refused('Resize to zero disk flavor is not allowed. Choose a flavor with a disk.');
  const isShrunk = to.diskGib !== 0 && to.diskGib < Math.max(from.diskGib, gibOf('root'));
  if (isShrunk || to.ephemeralGib < gibOf('ephemeral'))
    throw refused("Resize to a smaller disk is not possible: Flavor's disk is too small.");
}

export function checkMinRam(flavor: FlavorSpec, image: BootImage): void {
  if (flavor.memoryMib < image.minRamMib)
    throw refused("Flavor's memory is too small for requested image.");
}

export function checkImageFits(flavor: FlavorSpec, image: BootImage): void {
  checkMinRam(flavor, image);
  if (flavor.diskGib === 0) return;
  if (image.minDiskGib > flavor.diskGib)
    throw refused(
      `Flavor's disk is smaller than the minimum size specified in image metadata. Flavor disk is ${flavor.diskGib * gib} bytes, minimum size is ${image.minDiskGib * gib} bytes.`,
    );
  if (image.virtualBytes > flavor.diskGib * gib)
    throw refused(
      `Flavor's disk is too small for requested image. Flavor disk is ${flavor.diskGib * gib} bytes, image is ${image.virtualBytes} bytes.`,
    );
}

const isBlank = (kind: DiskRequest['kind']): boolean => kind === 'ephemeral' || kind === 'swap';

function blank(kind: 'ephemeral' | 'swap', sizeGib: number): Omit<DiskRequest, 'device'> {
  return {
    kind,
    volumeId: undefined,
    bootIndex: null,
    sizeGib,
    deleteOnTermination: true,
    tag: null,
  };
}

async function diskOf(
  core: ComputeCore,
  request: Request,
  plan: DiskPlan,
  mapping: Mapping,
): Promise<Omit<DiskRequest, 'device'>> {
  const source =
    mapping.source_type ??
    (mapping.volume_id ? 'volume' : mapping.snapshot_id ? 'snapshot' : 'blank');
  const target =
    mapping.destination_type ?? (source === 'volume' || source === 'snapshot' ? 'volume' : 'local');
  const size = mapping.volume_size == null ? undefined : Number(mapping.volume_size);
  const tag = mapping.tag ?? null;
  if (source === 'image' && target === 'local') {
    if (bootIndexOf(mapping) !== 0)
      throw refused(
        'Block Device Mapping is Invalid: Mapping image to local is not supported. Use boot_index 0, or destination_type volume.',
      );
    const image = plan.image ?? (await findImage(core, request, mapping.uuid ?? ''));
    return { ...rootDiskRequest(plan.flavor, image), tag };
  }
  if (source === 'blank' && target === 'local') {
    const { swapMib, ephemeralGib } = plan.flavor;
    if ((mapping.guest_format ?? mapping.virtual_name) !== 'swap')
      return { ...blank('ephemeral', size ?? ephemeralGib), tag };
    // Only a swap disk's size is in MiB.
    if (size !== undefined && size > swapMib)
      throw refused(
        'Block Device Mapping is Invalid: Swap drive requested is larger than instance type allows.',
      );
    return { ...blank('swap', Math.ceil((size ?? swapMib) / 1024)), tag };
  }
  if (source === 'volume' && target === 'volume') {
    if (plan.many) throw refused('Cannot attach one or more volumes to multiple instances');
    return await volumeDisk(core, plan.projectId, mapping, tag);
  }
  if (target === 'volume' && source !== 'volume')
    return await newVolumeDisk(core, request, plan, { mapping, source, size, tag });
  throw refused(
    `Block Device Mapping is Invalid: source_type ${source} cannot have destination_type ${target}. Use destination_type volume.`,
  );
}

async function newVolumeDisk(
  core: ComputeCore,
  request: Request,
  plan: DiskPlan,
  requested: {
    readonly mapping: Mapping;
    readonly source: 'image' | 'snapshot' | 'blank';
    readonly size: number | undefined;
    readonly tag: string | null;
  },
): Promise<Omit<DiskRequest, 'device'>> {
  const { mapping, source, size, tag } = requested;
  if (source !== 'snapshot' && !size)
    throw refused(
      source === 'image'
        ? "Block Device Mapping is Invalid: Images with destination_type 'volume' need to have a non-zero size specified"
        : "Block Device Mapping is Invalid: Blank volumes (source: 'blank', dest: 'volume') need to have non-zero size",
    );
  const image =
    source === 'image'
      ? await findImage(core, request, mapping.uuid ?? mapping.image_id ?? plan.image?.id ?? '')
      : undefined;
  if (image?.isContainer === true && bootIndexOf(mapping) === 0)
    throw refused(
      `Image ${image.id} is a container image, and a container cannot boot from a volume. Boot it from the image.`,
    );
  const newVolume: NewVolume = {
    ...(size ? { size } : {}),
    ...(image === undefined ? {} : { imageRef: image.id }),
    ...(source === 'snapshot' ? { snapshot_id: mapping.uuid ?? mapping.snapshot_id ?? '' } : {}),
    ...(mapping.volume_type ? { volume_type: mapping.volume_type } : {}),
  };
  const deleteOnTermination = flagOf(mapping.delete_on_termination, 'delete_on_termination');
  return { ...blank('ephemeral', size ?? 0), kind: 'volume', deleteOnTermination, tag, newVolume };
}

async function volumeDisk(
  core: ComputeCore,
  projectId: string,
  mapping: Mapping,
  tag: string | null,
): Promise<Omit<DiskRequest, 'device'>> {
  const id = mapping.uuid ?? mapping.volume_id ?? '';
  const volume = await findVolume(core, projectId, id);
  // The reservation decides whether a multiattach volume can be shared.
  if (volume.status !== 'available' && !volume.multiattach)
    throw refused(
      `Block Device Mapping is Invalid: volume ${id} is ${volume.status}, not available. Detach it, or wait until it is available.`,
    );
  if (bootIndexOf(mapping) === 0 && !volume.bootable)
    throw refused(`Block Device ${id} is not bootable.`);
  return {
    kind: 'volume',
    volumeId: volume.id,
    bootIndex: null,
    sizeGib: volume.sizeGib,
    deleteOnTermination: flagOf(mapping.delete_on_termination, 'delete_on_termination'),
    tag,
  };
}

export async function findVolume(
  core: ComputeCore,
  projectId: string,
  id: string,
  transaction?: Tx,
) {
  if (core.volumes === undefined)
    throw computeFailure('not-implemented', { what: 'Attaching volumes' });
  try {
    return await core.volumes.find(id, projectId, transaction);
  } catch (error) {
    if (isFailure(error, 'missing'))
      throw computeFailure('missing', { why: `Volume ${id} could not be found.` }, error);
    if (isFailure(error, 'invalid')) throw computeFailure('refused', { why: error.message }, error);
    throw error;
  }
}

/** Takes the volume for the server in the request's transaction, so that a rival is refused. */
export async function reserveVolume(
  core: ComputeCore,
  transaction: Tx,
  server: ServerRow,
  disk: Pick<DiskRow, 'id' | 'attachment_id' | 'volume_id'>,
): Promise<void> {
  const reservation = {
    attachmentId: attachmentOf(disk),
    volumeId: disk.volume_id,
    projectId: server.project_id,
    serverId: server.id,
  };
  try {
    await core.volumes?.reserve(reservation, transaction);
  } catch (error) {
    if (!isFailure(error, 'invalid') && !isFailure(error, 'missing')) throw error;
    throw computeFailure(
      error.kind === 'missing' ? 'missing' : 'refused',
      { why: error.message },
      error,
    );
  }
}
