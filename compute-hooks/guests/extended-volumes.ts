/** Propagates the extension of an attached volume to its guests. */

import { messageOf } from '#common';
import { insertRows, updateRows } from '#core/state';
import type { ComputeCore } from '../core.ts';
import { findServer } from '../rows.ts';

const gib = 2 ** 30;

export async function onVolumeExtended(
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
  // Hypervisors read a disk's size when they connect, and reconnect automatically.
  if (disks.length > 0) await core.engine.reconnect(volumeId);
  for (const { id, server, host } of disks) {
    await updateRows(core.db, 'compute_disk', { id }, { size_gib: Math.ceil(sizeGib) });
    // A server without a host sees the new size when it starts.
    if (host === null) continue;
    const startedUs = core.clock.nowUs();
    const isResized = await resizeInGuest(core, { server, host, disk: id }, sizeGib * gib);
    await record(core, server, { startedUs, message: isResized ? null : 'Error' });
  }
}

/** Clients poll the instance actions for the completion of the extension. */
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

/** Best effort: the volume stays extended if the hypervisor is unreachable or cannot resize. */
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
