/**
 * Attachments, in three stages: reserved, connected and in use. The engine's attachment has the ID
 * of the row, so connecting is idempotent and the connection ends with the row.
 */

import { isIPv6 } from 'node:net';
import { unlessMissing } from '#core/operations';
import { deleteRows, insertRows, updateRows } from '#core/state';
import type { VolumeCore } from './core.ts';
import type { Tx } from './database.ts';
import type { EngineCredentials } from './engine.ts';
import { engineIdOf, isExport } from './exports/export-rows.ts';
import { needsTls } from './exports/listeners.ts';
import { volumeFailure } from './failures.ts';
import { parseMap } from './fields.ts';
import { chooseProtocol, iscsiData } from './iscsi/connections.ts';
import { refuseMirror, refuseMirrorById } from './mirrors/mirror-rules.ts';
import { findRow, touchRow } from './rows.ts';
import { refuseShare } from './shares/share-rules.ts';
import type { AttachmentRow, VolumeRow } from './tables.ts';
import { volumeDetailsOf } from './volume-details.ts';
import { ignoreMissingResource } from './workflows/missing.ts';

export interface Connector {
  readonly host?: string | undefined;
  readonly mountpoint?: string | undefined;
  readonly mode?: string | null | undefined;
  readonly [word: string]: unknown;
}

export interface Reservation {
  /** Generated if absent. */
  readonly id?: string;
  readonly serverId: string | null;
  readonly mode: 'rw' | 'ro';
  /** `attaching` is for the older actions, which connect in a separate step. */
  readonly stage?: 'reserved' | 'attaching';
}

/**
 * Requires a volume that is free or multiattach, and has no running operation. `volume` must have
 * been read in this transaction.
 */
export async function reserve(
  core: VolumeCore,
  transaction: Tx,
  volume: VolumeRow,
  reservation: Reservation,
): Promise<AttachmentRow> {
  refuseMirror(volume);
  refuseShare(volume, 'attached');
  const { status, attachments } = await volumeDetailsOf(transaction, volume);
  const shared =
    volume.multiattach === 1 &&
    (status === 'in-use' || status === 'reserved' || status === 'attaching');
  if (status !== 'available' && !shared)
    throw volumeFailure('invalid-volume', {
      why: `Volume ${volume.id} status must be available or downloading to reserve, but the current status is ${status}.`,
    });
  const mine =
    reservation.serverId !== null &&
    attachments.some((each) => each.server_id === reservation.serverId);
  if (mine)
    throw volumeFailure('invalid-volume', {
      why: `Volume ${volume.id} is already attached to server ${reservation.serverId}. Use the existing attachment, or delete it first.`,
    });
  const row: AttachmentRow = {
    id: reservation.id ?? core.newId(),
    volume_id: volume.id,
    project_id: volume.project_id,
    server_id: reservation.serverId,
    host: null,
    mountpoint: null,
    mode: volume.readonly === 1 ? 'ro' : reservation.mode,
    stage: reservation.stage ?? 'reserved',
    connector_json: '{}',
    connected: 0,
    created_at_us: core.clock.nowUs(),
    attached_at_us: null,
  };
  await insertRows(transaction, 'volume_attachment', row);
  return row;
}

export const isMultiattach = async (core: VolumeCore, id: string): Promise<boolean> =>
  (await findRow(core.db, 'volume', id))?.multiattach === 1;

/** `record` names the user of the API who receives the credentials. */
export async function connect(
  core: VolumeCore,
  row: AttachmentRow,
  connector: Connector,
  record?: string,
): Promise<AttachmentRow> {
  if (isExport(row))
    throw volumeFailure('refused', {
      why: `Invalid attachment: ${row.id} is an export, which takes no connector. Create a new attachment.`,
    });
  if (core.regions?.isJoined()) {
    await refuseMirrorById(core.db, row.volume_id);
    await (await core.mirrors()).ensureWritable(row.volume_id);
  }
  const mode = connector.mode === 'ro' || row.mode === 'ro' ? 'ro' : 'rw';
  const host = typeof connector.host === 'string' ? connector.host.slice(0, 255) : row.host;
  await core.engine.attach({
    id: row.id,
    volume: row.volume_id,
    mode,
    note: [row.server_id, host].filter(Boolean).join(' on '),
    multiattach: await isMultiattach(core, row.volume_id),
    ...(record && { record }),
  });
  const protocol = await chooseProtocol(core, row, connector);
  const connection = {
    mode,
    host,
    mountpoint: connector.mountpoint?.slice(0, 255) ?? row.mountpoint,
    connector_json: JSON.stringify({ ...connector, protocol }),
    connected: 1,
  } as const;
  const after = await core.change(async (transaction) => {
    // The attachment may have been completed meanwhile.
    const now = await findRow(transaction, 'volume_attachment', row.id);
    if (now === undefined) return undefined;
    const changes = {
      ...connection,
      stage: now.stage === 'reserved' ? 'attaching' : now.stage,
      record_json: now.record_json ?? record ?? null,
    };
    await updateRows(transaction, 'volume_attachment', { id: row.id }, changes);
    return { ...now, ...changes };
  });
  if (after !== undefined) return after;
  // The row was deleted meanwhile, so revoke the new credentials.
  await ignoreMissingResource(() => core.engine.detach(row.volume_id, row.id, { force: true }));
  throw volumeFailure('not-found', { what: 'Volume attachment', id: row.id });
}

export interface ConnectionInfo {
  readonly driver_volume_type?: 'nbd' | 'iscsi';
  readonly data?: Readonly<Record<string, unknown>>;
}

/** Always includes NBD. Empty while the attachment is only reserved. */
export async function connectionInfo(
  core: VolumeCore,
  row: AttachmentRow,
): Promise<ConnectionInfo> {
  if (row.connected === 0) return {};
  const volume = await core.db
    .selectFrom('volume')
    .select(['type_id', 'encryption_key_id'])
    .where('id', '=', row.volume_id)
    .executeTakeFirstOrThrow();
  const credentials = await unlessMissing(nbdAccessOf(core, row));
  if (credentials === undefined) return {};
  const iscsi = await iscsiData(core, row);
  return {
    driver_volume_type: iscsi === undefined ? 'nbd' : 'iscsi',
    data: {
      ...iscsi,
      ...connectionData(core, credentials),
      volume_id: row.volume_id,
      attachment_id: row.id,
      access_mode: row.mode,
      encrypted: volume.encryption_key_id !== null,
      discard: true,
      qos_specs: await frontEndSpecs(core, volume.type_id),
    },
  };
}

type NbdAccess = EngineCredentials & { readonly isTls: boolean; readonly uri: string };

/** With TLS the plain secret name is withheld, so that the attachment opens only over TLS. */
export async function nbdAccessOf(
  { engine, nbd: { host, port, listeners } }: VolumeCore,
  row: Pick<AttachmentRow, 'id' | 'volume_id' | 'export_name' | 'export_protocol'>,
): Promise<NbdAccess> {
  const credentials = await engine.credentials(row.volume_id, engineIdOf(row));
  const isTls = needsTls(listeners, row.export_protocol);
  const exportName = isTls ? row.volume_id : credentials.exportName;
  const start = isTls ? `nbds://${credentials.pskIdentity}@` : 'nbd://';
  const address = `${isIPv6(host) ? `[${host}]` : host}:${port}`;
  const uri = `${start}${address}/${exportName}`;
  return { ...credentials, exportName, isTls, uri };
}

/** For clients that also throttle on their own host. The gateway enforces the limits regardless. */
async function frontEndSpecs(
  core: VolumeCore,
  typeId: string,
): Promise<Record<string, string> | null> {
  const qos = await core.db
    .selectFrom('volume_qos')
    .innerJoin('volume_type', 'volume_type.qos_id', 'volume_qos.id')
    .select(['volume_qos.consumer', 'volume_qos.specs_json'])
    .where('volume_type.id', '=', typeId)
    .executeTakeFirst();
  return qos === undefined || qos.consumer === 'back-end' ? null : parseMap(qos.specs_json);
}

function connectionData(core: VolumeCore, credentials: NbdAccess): Record<string, unknown> {
  const { host, port, socketPath } = core.nbd;
  return {
    host,
    port,
    socket: socketPath,
    export: credentials.exportName,
    uri: credentials.uri,
    tls_psk_identity: credentials.pskIdentity,
    tls_psk_key: credentials.pskKey,
  };
}

/** Ends the connection before deleting the row, so that a retry after a crash finds the row. */
export async function disconnect(
  core: VolumeCore,
  row: AttachmentRow,
  options: { readonly force?: boolean } = {},
): Promise<void> {
  if (isExport(row)) await setStage(core, row, 'detaching');
  await endConnection(core, row, options);
  await core.change(async (transaction) => {
    await deleteRows(transaction, 'volume_attachment', { id: row.id });
    // Records that the volume was used, for `isUnused` in `for-servers.ts`.
    await touchRow(core, transaction, 'volume', row.volume_id, {});
  });
}

/** Disconnects the client. The volume stays attached until the row is deleted. */
export async function endConnection(
  core: VolumeCore,
  row: AttachmentRow,
  options: { readonly force?: boolean } = {},
): Promise<void> {
  await ignoreMissingResource(() => core.engine.detach(row.volume_id, engineIdOf(row), options));
}

export async function setStage(
  core: VolumeCore,
  row: AttachmentRow,
  stage: AttachmentRow['stage'],
  more: Partial<AttachmentRow> = {},
): Promise<void> {
  await updateRows(core.db, 'volume_attachment', { id: row.id }, { ...more, stage });
}
