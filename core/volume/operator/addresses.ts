/** The addresses of volumes, as the operator's commands print them. */

import { findRows } from '#core/state';
import { nbdAccessOf } from '../attachments.ts';
import type { VolumeCore } from '../core.ts';
import { isExport, ownAddress } from '../exports/export-rows.ts';
import { needsTls, prefersTls } from '../exports/listeners.ts';
import { isShare } from '../shares/share-rules.ts';

export interface ClearExport {
  readonly volume: string;
  readonly name: string;
  readonly protocol: 'nbd' | 'iscsi';
}

/**
 * The volume's own address, which is created at its first use. A cloud with TLS has such an address
 * only for a volume that was created with `--export`.
 */
export async function ownAddressOf(
  core: VolumeCore,
  volume: string,
): Promise<{ readonly nbd?: string; readonly nbds?: string; readonly psk?: string }> {
  const own = { volume_id: volume, export_name: ownAddress.id };
  const [row] = await findRows(core.db, 'volume_attachment', own);
  if (isShare((await findRows(core.db, 'volume', { id: volume }))[0])) return {};
  if (row === undefined && prefersTls(core.nbd.listeners)) return {};
  await core.engine.attach({ ...ownAddress, volume });
  const { uri, isTls, pskIdentity, pskKey } = await nbdAccessOf(
    core,
    row ?? { ...own, id: ownAddress.id, export_protocol: 'nbd' },
  );
  return isTls ? { nbds: uri, psk: `${pskIdentity}:${pskKey}` } : { nbd: uri };
}

/** The exports of all projects whose clients need no TLS. */
export async function listClearExports({ db, nbd }: VolumeCore): Promise<ClearExport[]> {
  const rows = await db
    .selectFrom('volume_attachment')
    .selectAll()
    .where('export_protocol', 'in', needsTls(nbd.listeners, 'nbd') ? ['iscsi'] : ['nbd', 'iscsi'])
    .orderBy('created_at_us')
    .execute();
  return rows.filter(isExport).map((row) => ({
    volume: row.volume_id,
    name: row.export_name,
    protocol: row.export_protocol === 'iscsi' ? 'iscsi' : 'nbd',
  }));
}
