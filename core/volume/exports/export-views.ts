/** Exports as the API and `pileus volume export` show them. */

import { isFailure } from '#common';
import { nbdAccessOf } from '../attachments.ts';
import type { VolumeCore } from '../core.ts';
import { timeOf } from '../fields.ts';
import { isSecretFor } from './export-records.ts';
import type { ExportRow } from './export-rows.ts';
import { iscsiTargetOf } from './exports.ts';
import { warningOf } from './listeners.ts';
import { iscsiSnippets, nbdSnippets, type Snippets } from './snippets.ts';

export interface VolumeExport {
  /** Also the export's ID in the attachments API. */
  readonly id: string;
  /** What `pileus volume attachments` and `detach` call the export. */
  readonly name: string;
  readonly volume_id: string;
  /** The snapshot that the export serves in place of the volume. */
  readonly snapshot_id?: string;
  readonly protocol: 'nbd' | 'iscsi';
  /** The client must use TLS. */
  readonly tls: boolean;
  readonly read_only: boolean;
  /** `attaching`, `attached` or `detaching`. */
  readonly status: string;
  readonly created_at: string | null;
  /** Null for a reader, while the status is not `attached`, and with a `problem`. */
  readonly connection: ExportConnection | null;
  /** Why the export cannot be served now, or its connection is not shown. */
  readonly problem?: string;
}

/** Every field but `host`, `port` and `warning` may be a secret. */
export type ExportConnection = (NbdConnection | IscsiConnection) & {
  readonly snippets: Snippets;
  /** Why a host may fail to connect, or to stay connected, and the remedy. */
  readonly warning?: string;
};

export interface NbdConnection {
  readonly protocol: 'nbd';
  readonly host: string;
  readonly port: number;
  /** With `tls` the volume's ID, which opens nothing without the key. */
  readonly export_name: string;
  readonly psk_identity: string;
  /** Hexadecimal, as in a `keys.psk` file. */
  readonly psk_key: string;
  readonly uri: string;
  /** In a cluster without a shared address: all gateways that serve the export, as `HOST:PORT`. */
  readonly addresses?: readonly string[];
}

export interface IscsiConnection {
  readonly protocol: 'iscsi';
  readonly host: string;
  readonly port: number;
  readonly portal: string;
  readonly target: string;
  readonly lun: number;
  /** The CHAP credentials. */
  readonly username: string;
  readonly password: string;
  readonly uri: string;
}

/** The view without secrets. */
export function exportView(row: ExportRow): VolumeExport {
  return {
    id: row.id,
    name: row.export_name,
    volume_id: row.volume_id,
    ...(row.export_snapshot != null && { snapshot_id: row.export_snapshot }),
    protocol: row.export_protocol === 'iscsi' ? 'iscsi' : 'nbd',
    tls: row.export_protocol === 'nbd-tls',
    read_only: row.mode === 'ro',
    status: row.stage,
    created_at: timeOf(row.created_at_us),
    connection: null,
  };
}

export const heldByOther =
  'Another user holds its secret. Create one of your own, or ask the operator to run `pileus access hand-over`.';

/** One export that cannot be served must not fail the listing from which it is deleted. */
export async function exportDetail(
  core: VolumeCore,
  row: ExportRow,
  userId: string | undefined,
): Promise<VolumeExport> {
  const view = exportView(row);
  if (row.stage !== 'attached') return view;
  try {
    if (!(await isSecretFor(core, row, userId))) return { ...view, problem: heldByOther };
    return { ...view, connection: await exportConnection(core, row) };
  } catch (error) {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    return { ...view, problem: error.message };
  }
}

export async function exportConnection(
  core: VolumeCore,
  row: Pick<ExportRow, 'id' | 'volume_id' | 'export_name' | 'export_protocol' | 'mode'>,
): Promise<ExportConnection> {
  const { listeners } = core.nbd;
  const disk = { volumeId: row.volume_id, readOnly: row.mode === 'ro' };
  const host = core.nbd.host.replace(/^\[|\]$/g, '');
  const addressOf = (port: number) => `${host.includes(':') ? `[${host}]` : host}:${port}`;
  if (row.export_protocol === 'iscsi') {
    const { port, iqn: target, lun, username, password } = await iscsiTargetOf(core, row);
    const portal = addressOf(port);
    const uri = `iscsi://${username}%${password}@${portal}/${target}/${lun}`;
    const fields = { host, port, portal, target, lun, username, password, uri };
    const snippets = iscsiSnippets({ ...disk, ...fields });
    return { protocol: 'iscsi', ...fields, snippets, ...warningOf(listeners, 'iscsi') };
  }
  const { port } = core.nbd;
  const { exportName, tlsExportName, pskIdentity, pskKey, isTls, uri } = await nbdAccessOf(
    core,
    row,
  );
  const tls = isTls
    ? { pskIdentity, pskKey, exportName: tlsExportName, authority: listeners.authority() }
    : undefined;
  return {
    protocol: 'nbd',
    host,
    port,
    export_name: exportName,
    psk_identity: pskIdentity,
    psk_key: pskKey,
    uri,
    ...(listeners.gateways && { addresses: await listeners.gateways() }),
    snippets: nbdSnippets({ ...disk, host, port, exportName, tls }),
    ...warningOf(listeners, isTls ? 'nbd-tls' : 'nbd'),
  };
}
