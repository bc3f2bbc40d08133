/** The driver requirements of a new server. */
import { flagOf } from '../../caller.ts';
import { type Capability, containerDriver, qemuDriver } from '../../drivers/capabilities.ts';
import type { FlavorSpec } from '../../guests/flavor-spec.ts';
import { type DriverRequest, findDriver } from '../../hosts/driver-choice.ts';
import type { HostView } from '../../hosts/host-views.ts';
import type { BootImage } from '../../neighbours.ts';
import type { DiskRequest } from './server-disks.ts';

interface NewServer {
  readonly flavor: FlavorSpec;
  readonly image: BootImage | undefined;
  readonly disks: readonly DiskRequest[];
  readonly hints: Readonly<Record<string, unknown>>;
  readonly spec: { readonly config_drive?: unknown };
}

export function driverRequest({ flavor, image, disks, hints, spec }: NewServer): DriverRequest {
  const boot = disks.find(({ bootIndex }) => bootIndex === 0);
  const imageProperties = image?.properties ?? {};
  const needs: Capability[] = [];
  if (boot?.kind === 'volume') needs.push('bootFromVolume');
  if (disks.some((disk) => disk !== boot && disk.kind === 'volume')) needs.push('attachVolume');
  if (flagOf(spec.config_drive, 'config_drive')) needs.push('configDrive');
  if ({ ...imageProperties, ...flavor.specs }['trait:COMPUTE_NET_ATTACH_INTERFACE'] === 'required')
    needs.push('attachInterface');
  const driver = boot?.image?.isContainer === true ? containerDriver.name : undefined;
  return { flavor, imageProperties, hints, needs, driver };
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
