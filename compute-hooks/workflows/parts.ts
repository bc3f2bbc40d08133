/** Idempotent workflow steps that create and remove a server's disks, ports and guest. */

import { Failure } from '#common';
import { updateRows } from '#core/state';
import type { ComputeCore } from '../core.ts';
import { isContainer } from '../drivers/capabilities.ts';
import { existingPorts } from '../guests/existing-ports.ts';
import { saveUefiVariables } from '../guests/firmware.ts';
import { guestSpec, unplugPorts } from '../guests/guest-spec.ts';
import { attachmentOf, disksOf, findServer, portsOf } from '../rows.ts';
import type { DiskRow, ServerRow } from '../tables.ts';
import { ignoreMissing } from './missing.ts';

export const gib = 2 ** 30;

/** A volume's name has at most 255 characters, all of which a server's name may take. */
export const diskName = (server: Pick<ServerRow, 'name'>, suffix: string): string =>
  `${server.name.slice(0, 240).toWellFormed()} ${suffix}`;

export async function getServer(core: ComputeCore, id: string): Promise<ServerRow> {
  const row = await findServer(core.db, id);
  if (row !== undefined) return row;
  throw new Failure(
    'missing',
    'server-row-missing',
    'The server was deleted during the operation. Choose another server',
    {
      facts: { id },
    },
  );
}

/** Returns false while a disk's new volume, or its image's volume, is still being created. */
export async function ensureDisks(core: ComputeCore, server: ServerRow): Promise<boolean> {
  const ready: DiskRow[] = [];
  for (const row of await disksOf(core.db, server.id)) {
    const disk =
      row.kind === 'volume' && (await isFilling(core, server, row))
        ? undefined
        : await withSource(core, server, row);
    if (disk === undefined) return false;
    ready.push(disk);
  }
  for (const disk of ready) await ensureDisk(core, server, disk);
  return true;
}

/** Resolves the disk's source volume. Undefined while the image is being converted. */
export async function withSource(
  core: ComputeCore,
  server: ServerRow,
  disk: DiskRow,
): Promise<DiskRow | undefined> {
  if (disk.source_id !== null || disk.image_id === null) return disk;
  const source_id = await core.images.volumeOf(disk.image_id, { isContainer: isContainer(server) });
  return source_id === undefined ? undefined : { ...disk, source_id };
}

async function isFilling(core: ComputeCore, server: ServerRow, disk: DiskRow): Promise<boolean> {
  const volume = await core.volumes?.find(disk.volume_id, server.project_id);
  return volume?.status === 'creating' || volume?.status === 'downloading';
}

export async function ensureDisk(
  core: ComputeCore,
  server: ServerRow,
  disk: DiskRow,
): Promise<void> {
  if (disk.kind === 'volume') {
    await core.volumes?.reserve({
      attachmentId: attachmentOf(disk),
      volumeId: disk.volume_id,
      projectId: server.project_id,
      serverId: server.id,
    });
    return;
  }
  await core.engine.create({
    id: disk.volume_id,
    name: diskName(server, disk.device),
    project: server.project_id,
    sizeBytes: disk.size_gib * gib,
    ...(disk.source_id === null ? {} : { from: { volume: disk.source_id } }),
  });
}

/** Revokes access to the disk, and deletes it unless it belongs to the volume service. */
export async function dropDisk(
  core: ComputeCore,
  disk: DiskRow,
  options: { readonly force?: boolean } = {},
): Promise<void> {
  if (disk.kind === 'volume') {
    await ignoreMissing(async () => core.volumes?.release(attachmentOf(disk), options));
    return;
  }
  await ignoreMissing(() => core.engine.detach(disk.volume_id, disk.id, options));
  await ignoreMissing(() => core.engine.delete(disk.volume_id, { force: true, cascade: true }));
}

/** Closes the disks' connections, so that another host can open a stopped server's disks. */
export async function closeDisks(core: ComputeCore, server: ServerRow): Promise<void> {
  for (const disk of await disksOf(core.db, server.id))
    if (disk.kind !== 'volume')
      await ignoreMissing(() => core.engine.detach(disk.volume_id, disk.id));
}

export async function ensurePorts(core: ComputeCore, server: ServerRow): Promise<void> {
  const { ports } = core;
  if (ports === undefined || server.host === null) return;
  for (const row of await existingPorts(core, server)) {
    const device = {
      projectId: server.project_id,
      deviceId: server.id,
      deviceOwner: `compute:${server.zone ?? core.settings.zone}`,
      host: server.host,
      dnsName: server.hostname,
    };
    if (row.adopted === 1) await ports.adopt(row.port_id, device);
    else
      await ports.create({
        ...device,
        id: row.port_id,
        networkId: row.network_id,
        securityGroups: JSON.parse(server.groups_json) as string[],
        ...(row.fixed_ip === null ? {} : { fixedIps: [{ ipAddress: row.fixed_ip }] }),
      });
    await updateRows(core.db, 'compute_port', { port_id: row.port_id }, { made: 1 });
  }
}

export async function releasePorts(core: ComputeCore, server: ServerRow): Promise<void> {
  for (const row of await portsOf(core.db, server.id))
    await ignoreMissing(async () => core.ports?.release(row.port_id, server.id));
}

export async function startGuest(
  core: ComputeCore,
  server: ServerRow,
  signal: AbortSignal,
): Promise<void> {
  const host = core.host(server.host);
  const spec = await guestSpec(core, server);
  await host.hypervisor.start(spec, signal);
  await completeDisks(core, server);
  if (spec.ports.length > 0)
    await core.ports?.waitUp(
      spec.ports.map(({ id }) => id),
      signal,
    );
}

async function completeDisks(core: ComputeCore, server: ServerRow): Promise<void> {
  for (const disk of await disksOf(core.db, server.id))
    if (disk.kind === 'volume') await core.volumes?.complete(attachmentOf(disk));
}

export async function removeGuest(core: ComputeCore, server: ServerRow): Promise<void> {
  if (server.host === null || !core.hosts.has(server.host)) return;
  await saveUefiVariables(core, server);
  await core.host(server.host).hypervisor.remove(server.id);
  await unplugPorts(core, server);
}

/** Lets the guest shut down, and powers it off after `compute.stopGraceMs`. */
export const stopGuest = async (core: ComputeCore, server: ServerRow): Promise<void> =>
  core.host(server.host).hypervisor.stop(server.id, { graceMs: core.settings.stopGraceMs });
