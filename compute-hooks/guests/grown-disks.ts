/** A volume that has grown while a server has it: its guest sees the new size at once. */

import { insertRows, updateRows } from '#cloud/state';
import { messageOf } from '#common';
import type { ComputeCore } from '../core.ts';
import { findServer } from '../rows.ts';

const gib = 2 ** 30;

export async function diskGrown(
  core: ComputeCore,
  volumeId: string,
  sizeGib: number,
): Promise<void> {
  const disks = await core.db
    .selectFrom('compute_disk')
    .innerJoin('compute_server', 'compute_server.id', 'compute_disk.server_id')
    .select(['compute_disk.id', 'compute_server.id as server', 'compute_server.host'])
    .where('compute_disk.volume_id', '=', volumeId)
    .where('compute_disk.kind', '=', 'volume')
    .where('compute_server.deleted_at_us', 'is', null)
    .execute();
  // Hypervisors hear of a size when they connect, and come back by themselves.
  if (disks.length > 0) await core.engine.reconnect(volumeId);
  for (const { id, server, host } of disks) {
    await updateRows(core.db, 'compute_disk', { id }, { size_gib: sizeGib });
    // One that is off or asleep finds the size when it starts.
    if (host === null) continue;
    const startedUs = core.clock.nowUs();
    const isResized = await resizeInGuest(core, { server, host, disk: id }, sizeGib * gib);
    await record(core, server, { startedUs, message: isResized ? null : 'Error' });
  }
}

/** In the server's history, where clients look for the end of it. */
async function record(
  core: ComputeCore,
  serverId: string,
  { startedUs, message }: { readonly startedUs: number; readonly message: string | null },
): Promise<void> {
  const server = await findServer(core.db, serverId);
  if (server === undefined) return;
  const id = core.newId();
  await insertRows(core.db, 'compute_action', {
    id,
    server_id: serverId,
    request_id: `req-${id}`,
    action: 'extend_volume',
    project_id: server.project_id,
    user_id: server.user_id,
    host: server.host,
    message,
    detail: null,
    started_at_us: startedUs,
    ended_at_us: core.clock.nowUs(),
  });
}

/** The volume has grown already: a hypervisor that is away, or cannot grow a disk that it has open, does not take that back. */
async function resizeInGuest(
  core: ComputeCore,
  { server, host, disk }: { readonly server: string; readonly host: string; readonly disk: string },
  sizeBytes: number,
): Promise<boolean> {
  try {
    const { hypervisor } = core.host(host);
    if ((await hypervisor.power(server)) !== 'off')
      await hypervisor.resizeDisk(server, disk, sizeBytes);
    return true;
  } catch (error) {
    core.log.warn(
      { err: error, server, disk },
      `could not notify the guest of an extended volume: ${messageOf(error)}`,
    );
    return false;
  }
}
