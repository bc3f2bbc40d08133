/** API views of servers, by microversion. */

import { createHash } from 'node:crypto';
import { isoSeconds } from '#common';
import { findRow } from '#core/state';
import type { Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { microsTimestamp, parseList, parseMap } from '../../fields.ts';
import { withoutEnvironment } from '../../guests/container-environment.ts';
import { pluggedPorts } from '../../guests/existing-ports.ts';
import { flavorWithRoot, parseFlavor } from '../../guests/flavor-spec.ts';
import { driverOfServer } from '../../hosts/driver-choice.ts';
import { isUp } from '../../hosts/host-views.ts';
import type { ServerPort } from '../../neighbours.ts';
import { restorableUntilUs } from '../../soft-delete.ts';
import { isBroken, powerState, serverStatus, taskState, vmState } from '../../status.ts';
import type { DiskRow, ServerRow } from '../../tables.ts';

export type View = Record<string, unknown>;

export interface LoadedServer {
  readonly row: ServerRow;
  readonly ports: readonly ServerPort[];
  /** Its volumes and its root disk. */
  readonly disks: readonly DiskRow[];
  /** The driver's capabilities; absent for QEMU. */
  readonly capabilities?: readonly string[] | undefined;
}

const oneQueryMax = 500;

export async function loadServers(
  core: ComputeCore,
  rows: readonly ServerRow[],
): Promise<LoadedServer[]> {
  const details: LoadedServer[] = [];
  const capabilities = new Map<string, readonly string[] | undefined>();
  for (let from = 0; from < rows.length; from += oneQueryMax) {
    const batch = rows.slice(from, from + oneQueryMax);
    const ids = batch.map(({ id }) => id);
    const ports = await pluggedPorts(core, batch);
    const disks = await core.db
      .selectFrom('compute_disk')
      .selectAll()
      .where('server_id', 'in', ids)
      .where('kind', 'in', ['volume', 'root'])
      .orderBy('created_at_us')
      .execute();
    const portsOf = Map.groupBy(ports, (port) => port.deviceId);
    const disksOf = Map.groupBy(disks, (disk) => disk.server_id);
    for (const row of batch) {
      const key = `${row.driver} ${row.host}`;
      if (row.driver !== null && !capabilities.has(key))
        capabilities.set(key, (await driverOfServer(core.db, row))?.can);
      details.push({
        row,
        capabilities: capabilities.get(key),
        ports: portsOf.get(row.id) ?? [],
        disks: disksOf.get(row.id) ?? [],
      });
    }
  }
  return details;
}

export function linksOf(request: Request, collection: string, id: string): View[] {
  return [
    { rel: 'self', href: `${request.baseUrl}/v2.1/${collection}/${id}` },
    { rel: 'bookmark', href: `${request.baseUrl}/${collection}/${id}` },
  ];
}

export function serverSummary(request: Request, row: ServerRow): View {
  return { id: row.id, name: row.name, links: linksOf(request, 'servers', row.id) };
}

/** Only those who may change a container's environment see its values. */
export function metadataView(request: Request, row: ServerRow): Record<string, string> {
  const metadata = parseMap(row.metadata_json);
  const target = { project_id: row.project_id, user_id: row.user_id };
  const mayChange = request.may('os_compute_api:server-metadata:update', target);
  return mayChange ? metadata : withoutEnvironment(metadata);
}

export interface DetailOptions {
  /** True when showing one server rather than a listing. */
  readonly alone?: boolean;
  readonly hostStatus?: string;
}

export function serverDetail(
  core: ComputeCore,
  request: Request,
  facts: LoadedServer,
  options: DetailOptions = {},
): View {
  const { row, ports } = facts;
  const { minor } = request;
  const isDeleted = row.deleted_at_us !== null;
  const volumes = facts.disks.filter(({ kind }) => kind === 'volume');
  return {
    ...serverSummary(request, row),
    status: serverStatus(row),
    tenant_id: row.project_id,
    user_id: row.user_id,
    metadata: metadataView(request, row),
    hostId: hostIdOf(row),
    image: imageView(request, row),
    flavor: flavorView(request, facts),
    created: isoSeconds(row.created_at_us),
    updated: isoSeconds(row.updated_at_us),
    addresses: addressesOf(ports),
    accessIPv4: row.access_ip_v4,
    accessIPv6: row.access_ip_v6,
    ...(minor >= 93 &&
      facts.capabilities && {
        'pileus:driver': row.driver,
        'pileus:capabilities': facts.capabilities,
      }),
    ...(minor >= 93 &&
      row.mode === 'soft-deleted' &&
      !isDeleted && { 'pileus:restorable_until': isoSeconds(restorableUntilUs(core, row)) }),
    'OS-DCF:diskConfig': row.disk_config,
    ...(withProgress.has(serverStatus(row)) ? { progress: progressOf(core, row) } : {}),
    'OS-EXT-AZ:availability_zone': row.host === null ? '' : (row.zone ?? core.settings.zone),
    config_drive: row.config_drive === 1 ? 'True' : '',
    key_name: row.key_name,
    'OS-SRV-USG:launched_at': microsTimestamp(row.launched_at_us),
    'OS-SRV-USG:terminated_at': microsTimestamp(row.deleted_at_us),
    ...(isBroken(row) || isDeleted ? faultOf(request, row) : {}),
    ...securityGroupsOf(ports),
    ...administratorView(request, row),
    'OS-EXT-STS:task_state': taskState(row),
    'OS-EXT-STS:vm_state': vmState(row),
    'OS-EXT-STS:power_state': powerState(row),
    'os-extended-volumes:volumes_attached': volumes.map((disk) => ({
      id: disk.volume_id,
      ...(minor >= 3 ? { delete_on_termination: disk.delete_on_termination === 1 } : {}),
    })),
    ...(minor >= 9 ? { locked: row.locked_by !== null } : {}),
    ...(minor >= 16 && request.may('os_compute_api:servers:show:host_status')
      ? { host_status: hostStatusOf(row, options.hostStatus) }
      : {}),
    ...(minor >= 19 ? { description: row.description } : {}),
    ...(minor >= 26 ? { tags: parseList(row.tags_json) } : {}),
    ...(minor >= 63 ? { trusted_image_certificates: null } : {}),
    ...(minor >= 71 && options.alone === true
      ? { server_groups: row.group_id === null ? [] : [row.group_id] }
      : {}),
    ...(minor >= 73 ? { locked_reason: row.locked_reason } : {}),
  };
}

function progressOf(core: ComputeCore, { operation_id }: ServerRow): number {
  const { totalBytes = 0, leftBytes = 0 } = core.moving.get(operation_id ?? '') ?? {};
  return totalBytes === 0 ? 0 : Math.floor(100 * (1 - leftBytes / totalBytes));
}

const withProgress = new Set([
  'ACTIVE',
  'BUILD',
  'REBUILD',
  'RESIZE',
  'VERIFY_RESIZE',
  'MIGRATING',
]);

const hostStatusOf = (row: ServerRow, status: string | undefined) =>
  row.host === null ? '' : (status ?? 'UP');

/** An opaque `hostId`, which distinguishes hosts without revealing their names. */
function hostIdOf(row: ServerRow): string {
  if (row.host === null) return '';
  return createHash('sha224').update(`${row.project_id}${row.host}`).digest('hex');
}

function imageView(request: Request, row: ServerRow): View | string {
  if (row.image_id === null) return '';
  const href = `${request.baseUrl}/images/${row.image_id}`;
  return { id: row.image_id, links: [{ rel: 'bookmark', href }] };
}

function flavorView(request: Request, { row, disks }: LoadedServer): View {
  const flavor = parseFlavor(row.flavor_json);
  if (request.minor < 47) {
    const href = `${request.baseUrl}/flavors/${flavor.id}`;
    return { id: flavor.id, links: [{ rel: 'bookmark', href }] };
  }
  return {
    vcpus: flavor.vcpus,
    ram: flavor.memoryMib,
    disk: flavorWithRoot(flavor, disks).diskGib,
    ephemeral: flavor.ephemeralGib,
    swap: flavor.swapMib,
    original_name: flavor.name,
    extra_specs: flavor.specs,
  };
}

export function addressesOf(ports: readonly ServerPort[]): Record<string, View[]> {
  const addresses: Record<string, View[]> = {};
  for (const port of ports) {
    const view = (version: number, addr: string, type: string) => ({
      version,
      addr,
      'OS-EXT-IPS:type': type,
      'OS-EXT-IPS-MAC:mac_addr': port.macAddress,
    });
    const list = addresses[port.networkName] ?? [];
    addresses[port.networkName] = list;
    for (const ip of port.fixedIps) {
      list.push(view(ip.version, ip.address, 'fixed'));
      for (const floating of ip.floating ?? []) list.push(view(4, floating, 'floating'));
    }
  }
  return addresses;
}

function securityGroupsOf(ports: readonly ServerPort[]): View {
  const names = [...new Set(ports.flatMap((port) => port.securityGroups.map(({ name }) => name)))];
  return names.length === 0 ? {} : { security_groups: names.map((name) => ({ name })) };
}

function faultOf(request: Request, row: ServerRow): View {
  if (row.failure === null) return {};
  return {
    fault: {
      code: 500,
      created: isoSeconds(row.failed_at_us ?? row.updated_at_us),
      message: row.failure,
      ...(request.caller?.isAdmin ? { details: `${row.operation_kind}: ${row.failure}` } : {}),
    },
  };
}

function administratorView(request: Request, row: ServerRow): View {
  const hostname = { 'OS-EXT-SRV-ATTR:hostname': row.hostname };
  if (!request.may('os_compute_api:os-extended-server-attributes'))
    return request.minor >= 90 ? hostname : {};
  return {
    'OS-EXT-SRV-ATTR:host': row.host,
    'OS-EXT-SRV-ATTR:instance_name': `instance-${row.id.slice(0, 8)}`,
    'OS-EXT-SRV-ATTR:hypervisor_hostname': row.host,
    ...(request.minor >= 3
      ? {
          'OS-EXT-SRV-ATTR:reservation_id': row.reservation_id,
          'OS-EXT-SRV-ATTR:launch_index': row.launch_index,
          ...hostname,
          'OS-EXT-SRV-ATTR:kernel_id': '',
          'OS-EXT-SRV-ATTR:ramdisk_id': '',
          'OS-EXT-SRV-ATTR:root_device_name': '/dev/vda',
          'OS-EXT-SRV-ATTR:user_data': row.user_data,
        }
      : {}),
  };
}

export async function hostStatus(core: ComputeCore, row: ServerRow): Promise<string> {
  if (row.host === null) return '';
  const host = await findRow(core.db, 'compute_host', { name: row.host });
  if (host === undefined || !isUp(core, host)) return host?.forced_down === 1 ? 'DOWN' : 'UNKNOWN';
  return host.disabled === 1 ? 'MAINTENANCE' : 'UP';
}
