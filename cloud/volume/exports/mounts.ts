/**
 * An export whose name begins with `mount-` carries a mounted file system. It counts as in use
 * without a connection, because after an outage QEMU reconnects only for its next request.
 */
import { findRows } from '#cloud/state';
import type { Tx, VolumeCore } from '../core.ts';
import { volumeFailure } from '../failures.ts';
import type { ExportSpec } from './export-rows.ts';

export const isWritableMount = ({ name, mode }: Pick<ExportSpec, 'name'> & { mode: unknown }) =>
  mode === 'rw' && name?.startsWith('mount-') === true;

/** The host would go on writing from its cache of the old content. */
export async function refuseMounted(transaction: Tx, volumeId: string): Promise<void> {
  const rows = await findRows(transaction, 'volume_attachment', { volume_id: volumeId });
  const row = rows.find(({ export_name, mode }) =>
    isWritableMount({ name: export_name ?? '', mode }),
  );
  if (row === undefined) return;
  throw volumeFailure('refused-conflict', {
    why: `Volume ${volumeId} is mounted through the export ${row.export_name}. Unmount it, and if the export remains, run: pileus volume detach ${volumeId} ${row.export_name}`,
  });
}

/** Clients of the volume's own address and of the local socket have no attachment to show them. */
export async function refuseOtherWriter(
  { engine }: VolumeCore,
  volumeId: string,
  name: string,
): Promise<void> {
  const { volumes } = await engine.report([volumeId], undefined);
  const other = volumes
    .flatMap(({ connections }) => connections)
    .find(({ readOnly, attachment }) => !readOnly && attachment !== name);
  if (other === undefined) return;
  throw volumeFailure('refused-conflict', {
    why: `Volume ${volumeId} has a client at ${other.address ?? 'a local socket'} that may be writing. Mount a snapshot instead, or stop that client.`,
  });
}
