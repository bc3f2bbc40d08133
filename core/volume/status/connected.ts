/** Clients that have no attachment in this service, such as those of the local socket. */
import type { VolumeCore } from '../core.ts';
import type { VolumeDetails } from '../volume-details.ts';

/** An otherwise available volume that has such a client is shown as `in-use`. */
export async function withConnections(
  { engine }: VolumeCore,
  volumes: readonly VolumeDetails[],
): Promise<readonly VolumeDetails[]> {
  const ids = volumes.flatMap(({ row, status }) => (status === 'available' ? row.id : []));
  const connected = new Set(ids.length === 0 ? [] : await engine.connected(ids));
  return volumes.map((one) => (connected.has(one.row.id) ? { ...one, status: 'in-use' } : one));
}
