/** Selects a host's driver for a server, and rejects actions that the driver cannot perform. */
import { findRow } from '#core/state';
import type { Db, Tx } from '../core.ts';
import {
  type Capability,
  capabilityNames,
  containerDriver,
  type DriverDetails,
  driversOf,
  qemuDriver,
} from '../drivers/capabilities.ts';
import { computeFailure, refused } from '../failures.ts';
import { firmwareOf } from '../guests/firmware.ts';
import { type FlavorSpec, parseFlavor } from '../guests/flavor-spec.ts';
import { refuseUnavailableProtections } from '../guests/protections.ts';
import type { BootImage } from '../neighbours.ts';
import type { Firmware, HostRow, ServerRow } from '../tables.ts';
import { hostReport } from './host-views.ts';

export interface DriverRequest {
  readonly flavor: FlavorSpec;
  /** An image can require traits, like a flavor. */
  readonly imageProperties?: Readonly<Record<string, unknown>>;
  /** Set for a server that exists, and for a container image. */
  readonly driver?: string | undefined;
  readonly hints?: Readonly<Record<string, unknown>>;
  readonly needs?: readonly Capability[];
}

type Placed = Pick<ServerRow, 'id' | 'host' | 'driver'>;

/** The types named by the image, flavor and hints. Nova's `s==` operator is optional. */
export function requestedTypes({ flavor, imageProperties = {}, hints }: DriverRequest): string[] {
  return [
    imageProperties.img_hv_type ?? imageProperties.hypervisor_type,
    flavor.specs['capabilities:hypervisor_type'],
    ...[hints?.hypervisor_type].flat(),
  ].flatMap((type) =>
    typeof type === 'string' && type !== '' ? [type.replace(/^s==/, '').trim().toLowerCase()] : [],
  );
}

const hasTypes = ({ name, types }: DriverDetails, request: DriverRequest): boolean =>
  requestedTypes(request).every((type) => type === name || types.includes(type));

export function findDriver(host: HostRow, request: DriverRequest): DriverDetails | undefined {
  // Earlier releases ignored the types, and their servers must remain movable.
  const ignoresTypes = request.driver === qemuDriver.name;
  return driversOf(hostReport(host)).find(
    (driver) =>
      // Invariant: no property selects the container driver, which mounts disks on the host.
      (request.driver === undefined
        ? driver.name !== containerDriver.name
        : driver.name === request.driver) &&
      (ignoresTypes || hasTypes(driver, request)) &&
      (request.needs ?? []).every((capability) => driver.can.includes(capability)),
  );
}

/** A host's own problem is reported for its first driver. */
export function driverProblem(host: HostRow, request: DriverRequest): string | undefined {
  const facts = hostReport(host);
  const driver = findDriver(host, request);
  const isFirst = driver?.name === driversOf(facts)[0]?.name;
  return driver?.problem ?? (isFirst ? (facts.problem ?? undefined) : undefined);
}

export function checkSchedulable(request: DriverRequest): void {
  refuseUnavailableProtections({ ...request, specs: request.flavor.specs });
  const types = requestedTypes(request);
  if (types.some((type) => /^hyper-?v$/.test(type)))
    throw computeFailure('not-supported', {
      why: 'There is no Hyper-V driver. Remove hypervisor_type to run a VHD or VHDX image under QEMU, or attach volumes to the Hyper-V host over iSCSI.',
    });
  if (request.driver !== containerDriver.name) {
    if (types.length > 0 && hasTypes(containerDriver, request))
      throw refused(
        'A container needs a container image as its root disk. Upload an OCI, Docker or root file system archive with container_format docker.',
      );
    return;
  }
  const missing = request.needs?.find((capability) => !containerDriver.can.includes(capability));
  if (missing !== undefined)
    throw refused(
      `${capabilityNames[missing]} is not supported for containers. Omit it, or use a virtual machine image.`,
    );
}

/** Undefined for a server without a host, unless its driver is the same everywhere. */
export async function driverOfServer(
  db: Db | Tx,
  server: Placed,
): Promise<DriverDetails | undefined> {
  if (server.driver === null) return qemuDriver;
  const host = await findRow(db, 'compute_host', { name: server.host ?? '' }, ['facts_json']);
  const drivers = [...(host === undefined ? [] : driversOf(hostReport(host))), containerDriver];
  return drivers.find(({ name }) => name === server.driver);
}

export async function requireCapability(
  db: Db | Tx,
  server: Placed,
  capability: Capability,
): Promise<void> {
  const driver = await driverOfServer(db, server);
  if (driver === undefined || driver.can.includes(capability)) return;
  const canMove = capability === 'liveMigrate' && driver.can.includes('move');
  const remedy = canMove
    ? 'Stop the server first, or use a cold migration.'
    : 'Use a server of another type.';
  const why = `${capabilityNames[capability]} is not supported for server ${server.id}, whose hypervisor type is ${driver.types[0]}. ${remedy}`;
  // Nova answers these with 400, and the others with 501.
  const isRefusal = ['liveMigrate', 'screen', 'serial', 'crashDump'].includes(capability);
  throw isRefusal ? refused(why) : computeFailure('not-supported', { why });
}

export const uefiRemedy =
  'Only QEMU boots by UEFI, and its host needs the package ovmf (edk2-ovmf). If the image also boots by BIOS, remove its property hw_firmware_type.';

/** The firmware of a rebuild or a rescue, which happen on the server's own host. */
export async function firmwareOnHost(
  db: Db,
  server: ServerRow,
  image: BootImage,
): Promise<Firmware> {
  const firmware = image.isContainer === true ? null : firmwareOf(image.properties);
  if (firmware === null) return null;
  const host = await findRow(db, 'compute_host', { name: server.host ?? '' }, ['facts_json']);
  const name = server.driver ?? qemuDriver.name;
  const driver = host && driversOf(hostReport(host)).find((one) => one.name === name);
  if (driver === undefined || driver.can.includes('uefi')) return firmware;
  throw refused(
    `Image ${image.id} boots by UEFI, and the host of server ${server.id} cannot. ${uefiRemedy}`,
  );
}

/** A rebuild or a rescue keeps the server's driver. */
export async function refuseOtherDriver(
  db: Db,
  server: ServerRow,
  image: BootImage,
): Promise<void> {
  const driver = await driverOfServer(db, server);
  const flavor = { ...parseFlavor(server.flavor_json), specs: {} };
  const fitsKind = (server.driver === containerDriver.name) === (image.isContainer === true);
  const fitsType =
    driver === undefined ||
    image.id === server.image_id ||
    hasTypes(driver, { flavor, imageProperties: image.properties });
  if (!fitsKind || !fitsType)
    throw refused(
      `Image ${image.id} is for another hypervisor type than server ${server.id}. Create a new server from it instead.`,
    );
}
