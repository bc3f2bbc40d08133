/** Builds a guest's spec, which includes exporting its disks and plugging its ports. */

import type { ComputeCore, ComputeHost } from '../core.ts';
import { isContainer } from '../drivers/capabilities.ts';
import type { GuestDisk, GuestPort, GuestSpec } from '../drivers/driver.ts';
import { guestUser } from '../drivers/guest-user.ts';
import { parseMap } from '../fields.ts';
import { requiredCpuFeatures } from '../hosts/cpu-traits.ts';
import { configDriveOf } from '../metadata/documents.ts';
import type { ServerPort } from '../neighbours.ts';
import { attachmentOf, disksOf, portsOf } from '../rows.ts';
import type { DiskRow, PortRow, ServerRow } from '../tables.ts';
import { addressingOf, containerSpec } from './container-spec.ts';
import { existingPorts } from './existing-ports.ts';
import { saveUefiVariables, uefiOf } from './firmware.ts';
import { cpuLimitsOf, parseFlavor } from './flavor-spec.ts';

export async function guestSpec(core: ComputeCore, server: ServerRow): Promise<GuestSpec> {
  const host = core.host(server.host);
  const flavor = parseFlavor(server.flavor_json);
  const disks: GuestDisk[] = [];
  for (const row of host.deploy ? [] : await disksOf(core.db, server.id))
    disks.push(await guestDisk(core, host, server, row));
  const ports: GuestPort[] = [];
  for (const row of host.deploy ? [] : await existingPorts(core, server))
    if (row.made === 1) ports.push(await guestPort(core, host, server, row));
  return {
    ...(await commonSpec(core, server)),
    ...(isContainer(server) && { container: containerSpec(server) }),
    cpuFeatures: requiredCpuFeatures({ ...parseMap(server.image_json), ...flavor.specs }),
    disks,
    ports,
  };
}

export async function guestDisk(
  core: ComputeCore,
  host: ComputeHost,
  server: ServerRow,
  row: DiskRow,
): Promise<GuestDisk> {
  const reach =
    row.kind === 'volume' && core.volumes !== undefined
      ? await core.volumes.connect(attachmentOf(row), {
          host: host.name,
          mountpoint: `/dev/${row.device}`,
        })
      : await core.engine
          .attach({
            id: row.id,
            volume: row.volume_id,
            note: `server ${server.id} on ${host.name}`,
          })
          .then(({ exportName, mode }) => ({ exportName, readOnly: mode === 'ro' }));
  const rescued = server.mode === 'rescued' && row.kind !== 'rescue';
  return {
    id: row.id,
    device: row.device,
    bootIndex:
      rescued || row.boot_index === null || row.boot_index < 0 ? undefined : row.boot_index,
    socketPath: host.nbdSocketPath,
    exportName: reach.exportName,
    readOnly: reach.readOnly,
    serial: row.volume_id,
  };
}

export async function guestPort(
  core: ComputeCore,
  host: ComputeHost,
  server: ServerRow,
  row: PortRow,
): Promise<GuestPort> {
  if (core.ports === undefined) throw noNetworking();
  return plugIn(host, server, await core.ports.bind(row.port_id, host.name));
}

const noNetworking = () =>
  new Error(
    'A server has a port, but networking is not configured. Check the setting network.backend',
  );

async function plugIn(host: ComputeHost, server: ServerRow, port: ServerPort): Promise<GuestPort> {
  if (host.network === undefined) throw noNetworking();
  await host.network.ensure();
  const plugged = await host.network.plug(
    {
      id: port.id,
      macAddress: port.macAddress,
      mtu: port.mtu,
      deviceId: server.id,
      ...(isContainer(server) && { kind: 'veth' as const }),
      ...(server.driver === 'libvirt' && { kind: 'bridge' as const }),
    },
    { uid: guestUser(server.id) },
  );
  return {
    id: port.id,
    macAddress: port.macAddress,
    mtu: plugged.mtu,
    tap: plugged.tap,
    vnetHeader: plugged.vnetHeader,
    enter: plugged.enter,
    ...(isContainer(server) && { addressing: addressingOf(port) }),
  };
}

/** The spec for a migration's destination. The source keeps its disks and ports. */
export async function destinationSpec(
  core: ComputeCore,
  server: ServerRow,
  host: ComputeHost,
): Promise<GuestSpec> {
  // The memory carries them too, but QEMU writes them only when the guest runs again.
  await saveUefiVariables(core, server);
  const disks: GuestDisk[] = [];
  for (const row of await disksOf(core.db, server.id)) {
    const present = await guestDisk(core, core.host(server.host), server, row);
    const { exportName } = await core.engine.offerAttachment(row.volume_id, attachmentOf(row));
    disks.push({ ...present, exportName, socketPath: host.nbdSocketPath });
  }
  const ports: GuestPort[] = [];
  for (const row of await portsOf(core.db, server.id))
    if (row.made === 1) {
      await core.ports?.bindNext(row.port_id, host.name);
      ports.push(await plugIn(host, server, await portOf(core, row)));
    }
  return { ...(await commonSpec(core, server)), disks, ports };
}

async function commonSpec(core: ComputeCore, server: ServerRow) {
  const flavor = parseFlavor(server.flavor_json);
  return {
    id: server.id,
    name: server.name,
    ...(server.driver === null ? {} : { driver: server.driver }),
    vcpus: flavor.vcpus,
    memoryMib: flavor.memoryMib,
    cpu: cpuLimitsOf(flavor),
    ...(await uefiOf(core, server)),
    configDrive: server.config_drive === 1 ? await configDriveOf(core, server) : undefined,
  };
}

const portOf = async (core: ComputeCore, row: PortRow): Promise<ServerPort> => {
  if (core.ports === undefined) throw noNetworking();
  return core.ports.get(row.port_id);
};

export const unplugPorts = (core: ComputeCore, server: ServerRow): Promise<void> =>
  unplugPortsAt(core, server, server.host);

export async function unplugPortsAt(
  core: ComputeCore,
  server: ServerRow,
  hostName: string | null,
): Promise<void> {
  // Reconciliation unplugs them when the host returns.
  if (core.fenced.has(hostName ?? '')) return;
  const { network } = core.host(hostName);
  // Without a network backend nothing is plugged. Stale ports are removed when it returns.
  if (network === undefined || network.status().state === 'missing') return;
  for (const port of await portsOf(core.db, server.id)) await network.unplug(port.port_id);
}
