/** What `pileus volume export` calls an export and shows of it, on any machine. */
import type { ExportConnection } from '#core/volume';
import type { VolumeExportInfo } from './call-results.ts';

interface Wanted {
  readonly id?: string | undefined;
  readonly iscsi?: boolean | undefined;
  readonly tls?: boolean | undefined;
  readonly readOnly?: boolean | undefined;
  /** The snapshot's ID. */
  readonly snapshot?: string | undefined;
}

type WithoutPlace<T> = T extends unknown ? Omit<T, 'host' | 'port'> : never;

export function exportNameFor({ id, iscsi, tls, readOnly, snapshot }: Wanted): string {
  const protocol = iscsi === true ? 'iscsi' : tls === true ? 'nbd-tls' : 'nbd';
  const isReadOnly = readOnly === true || snapshot !== undefined;
  return id ?? [protocol, isReadOnly && 'ro', snapshot?.slice(-12)].filter(Boolean).join('-');
}

export function exportInfoOf(
  { attachment, snapshot }: { readonly attachment: string; readonly snapshot: string | undefined },
  connection: WithoutPlace<ExportConnection>,
): VolumeExportInfo {
  const names = { attachment, ...(snapshot && { snapshot }) };
  const { uri, snippets, warning } = connection;
  const advice = { snippets, ...(warning !== undefined && { warning }) };
  if (connection.protocol === 'iscsi') {
    const { portal, target, lun, username, password } = connection;
    return { ...names, portal, target, lun, username, password, uri, ...advice };
  }
  const { psk_identity, psk_key, addresses } = connection;
  const key = uri.startsWith('nbds:') && { psk: `${psk_identity}:${psk_key}` };
  return { ...names, ...key, uri, ...(addresses && { addresses }), ...advice };
}
