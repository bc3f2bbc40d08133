/** The driver requirements of a new server. */
import { flagOf } from '../../caller.ts';
import type { ComputeCore, Tx } from '../../core.ts';
import { type Capability, containerDriver, qemuDriver } from '../../drivers/capabilities.ts';
import { firmwareOf } from '../../guests/firmware.ts';
import type { FlavorSpec } from '../../guests/flavor-spec.ts';
import { refuseUnavailableProtections } from '../../guests/protections.ts';
import { type DriverRequest, findDriver } from '../../hosts/driver-choice.ts';
import type { HostView } from '../../hosts/host-views.ts';
import type { BootImage } from '../../neighbours.ts';
import type { Firmware } from '../../tables.ts';
import { type DiskRequest, findVolume } from './server-disks.ts';

interface NewServer {
  readonly flavor: FlavorSpec;
  readonly image: BootImage | undefined;
  readonly disks: readonly DiskRequest[];
  readonly hints: Readonly<Record<string, unknown>>;
  /** Known once the boot volume exists. */
  readonly firmware?: Firmware;
  readonly spec: { readonly config_drive?: unknown };
}

export function driverRequest({
  flavor,
  image,
  disks,
  hints,
  spec,
  firmware,
}: NewServer): DriverRequest {
  const boot = disks.find(({ bootIndex }) => bootIndex === 0);
  const imageProperties = image?.properties ?? {};
  const needs: Capability[] = [];
  if (firmware === 'uefi') needs.push('uefi');
  if (boot?.kind === 'volume') needs.push('bootFromVolume');
  if (disks.some((disk) => disk !== boot && disk.kind === 'volume')) needs.push('attachVolume');
  if (flagOf(spec.config_drive, 'config_drive')) needs.push('configDrive');
  if ({ ...imageProperties, ...flavor.specs }['trait:COMPUTE_NET_ATTACH_INTERFACE'] === 'required')
    needs.push('attachInterface');
  const driver = boot?.image?.isContainer === true ? containerDriver.name : undefined;
  return { flavor, imageProperties, hints, needs, driver };
}

/** The boot disk decides. A volume has the properties of the image that it was made from. */
export async function bootFirmware(
  core: ComputeCore,
  transaction: Tx,
  { projectId, disks }: { readonly projectId: string; readonly disks: readonly DiskRequest[] },
): Promise<Firmware> {
  const { image, volumeId } = disks.find(({ bootIndex }) => bootIndex === 0) ?? {};
  if (image?.isContainer === true) return null;
  const imageProperties =
    volumeId === undefined
      ? (image?.properties ?? {})
      : (await findVolume(core, projectId, volumeId, transaction)).imageProperties;
  refuseUnavailableProtections({ imageProperties });
  return firmwareOf(imageProperties);
}

export function storedDriver(
  hosts: readonly HostView[],
  host: string,
  request: DriverRequest,
): string | null {
  const chosen = hosts.find(({ row }) => row.name === host);
  const name = chosen && findDriver(chosen.row, request)?.name;
  return name === undefined || name === qemuDriver.name ? null : name;
}
