/** Attaches and detaches disks and ports: by hot plug, or at the server's next start. */

import { deleteRows, updateRows } from '#core/state';
import type { ComputeCore } from '../../core.ts';
import { guestDisk, guestPort } from '../../guests/guest-spec.ts';
import { attachmentOf, disksOf, portsOf } from '../../rows.ts';
import type { DiskRow, PortRow, ServerRow } from '../../tables.ts';
import { ignoreMissing } from '../missing.ts';
import { dropDisk, ensureDisk, ensurePorts } from '../parts.ts';
import type { Change, ChangeResult, ChangeStep } from './change.ts';

const isUp = async (core: ComputeCore, server: ServerRow): Promise<boolean> =>
  server.host !== null && (await core.host(server.host).hypervisor.power(server.id)) !== 'off';

/** A guest's saved memory cannot be loaded without one of its devices. */
const afterDetach = ({ power }: ServerRow): ChangeResult | undefined =>
  power === 'suspended' ? { row: { power: 'stopped' } } : undefined;

async function theDisk(core: ComputeCore, step: Pick<ChangeStep, 'server' | 'input'>) {
  const disks = await disksOf(core.db, step.server.id);
  return disks.find(({ id }) => id === String(step.input.diskId));
}

async function thePort(core: ComputeCore, step: Pick<ChangeStep, 'server' | 'input'>) {
  const ports = await portsOf(core.db, step.server.id);
  return ports.find(({ port_id }) => port_id === String(step.input.portId));
}

async function plugDisk(core: ComputeCore, server: ServerRow, disk: DiskRow): Promise<void> {
  if (server.host !== null && (await isUp(core, server))) {
    const host = core.host(server.host);
    await host.hypervisor.plugDisk(server.id, await guestDisk(core, host, server, disk));
  }
  await core.volumes?.complete(attachmentOf(disk));
}

async function unplugDisk(
  core: ComputeCore,
  server: ServerRow,
  disk: DiskRow,
  signal: AbortSignal,
): Promise<void> {
  if (server.host !== null && core.hosts.has(server.host))
    await core.host(server.host).hypervisor.unplugDisk(server.id, disk.id, signal);
  await dropDisk(core, disk);
  await deleteRows(core.db, 'compute_disk', { id: disk.id });
}

async function dropPort(
  core: ComputeCore,
  server: ServerRow,
  port: PortRow,
  signal: AbortSignal,
): Promise<void> {
  if (server.host !== null && core.hosts.has(server.host)) {
    const host = core.host(server.host);
    await host.hypervisor.unplugPort(server.id, port.port_id, signal);
    if (host.network?.status().state !== 'missing') await host.network?.unplug(port.port_id);
  }
  await ignoreMissing(async () => core.ports?.release(port.port_id, server.id));
  await deleteRows(core.db, 'compute_port', { port_id: port.port_id });
}

export const deviceChanges: Readonly<Record<string, Change>> = {
  'attach-volume': {
    isBegunByRequest: true,
    run: async (core, step) => {
      const disk = await theDisk(core, step);
      if (disk === undefined) return undefined;
      await ensureDisk(core, step.server, disk);
      await plugDisk(core, step.server, disk);
      return {
        commit: async (transaction) => {
          await updateRows(transaction, 'compute_disk', { id: disk.id }, { connected: 1 });
        },
      };
    },
    undo: async (core, step) => {
      const disk = await theDisk(core, step);
      if (disk !== undefined) await unplugDisk(core, step.server, disk, step.signal);
    },
  },
  'detach-volume': {
    run: async (core, step) => {
      const disk = await theDisk(core, step);
      if (disk !== undefined) await unplugDisk(core, step.server, disk, step.signal);
      return afterDetach(step.server);
    },
    failed: async (core, transaction, { serverId, input }) => {
      const disks = await disksOf(transaction, serverId);
      const disk = disks.find(({ id }) => id === String(input.diskId));
      if (disk !== undefined)
        await core.volumes?.setDetaching(transaction, attachmentOf(disk), false);
    },
  },
  'attach-port': {
    isBegunByRequest: true,
    run: async (core, step) => {
      const { server } = step;
      await ensurePorts(core, server);
      const port = await thePort(core, step);
      if (port === undefined || server.host === null || !(await isUp(core, server)))
        return undefined;
      const host = core.host(server.host);
      await host.hypervisor.plugPort(server.id, await guestPort(core, host, server, port));
      return undefined;
    },
    undo: async (core, step) => {
      const port = await thePort(core, step);
      if (port !== undefined) await dropPort(core, step.server, port, step.signal);
    },
  },
  'detach-port': {
    run: async (core, step) => {
      const port = await thePort(core, step);
      if (port !== undefined) await dropPort(core, step.server, port, step.signal);
      return afterDetach(step.server);
    },
  },
};
