/** Clients that have no attachment in this service, such as those of the local socket. */
import type { VolumeCore } from '../core.ts';
import { volumeFailure } from '../failures.ts';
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

export const whyConnected = (id: string): string =>
  `Volume ${id} is still attached to an NBD or iSCSI client, so it was not deleted. Disconnect the client, or remove the export that "pileus volume attachments" lists.`;

/** Calls the gateway, so it must not run in a transaction. */
export async function refuseConnected(
  { engine }: VolumeCore,
  ids: readonly string[],
): Promise<void> {
  const [id] = ids.length === 0 ? [] : await engine.connected(ids);
  if (id !== undefined) throw volumeFailure('invalid-volume', { why: whyConnected(id) });
}
