/**
 * An export is an attachment for a host that Pileus does not manage. Its row has a UUID like any
 * other attachment, and its credentials are the engine's attachment named `export_name`.
 */
import { isUuid } from '../fields.ts';
import type { AttachmentRow, ExportProtocol, VolumeRow } from '../tables.ts';

export interface ExportSpec {
  /** Unique in the volume. The default is the attachment's ID. */
  readonly name?: string | undefined;
  /** The default is NBD, with TLS if the cloud has it. An existing export keeps its protocol. */
  readonly protocol?: ExportProtocol | undefined;
  readonly mode: 'rw' | 'ro';
  /** The ID of a snapshot to serve in place of the volume. The mode must be `ro`. */
  readonly snapshot?: string | undefined;
}

export type ExportRow = AttachmentRow & {
  readonly export_name: string;
  readonly export_protocol: ExportProtocol;
  readonly export_snapshot: string | null | undefined;
  readonly export_creator: string | null | undefined;
  readonly record_json: string | null | undefined;
};

/**
 * The engine's attachment whose address `pileus volume create` and `show` print. It is an export
 * only after `--export`, because showing a volume must not put it in use.
 */
export const ownAddress = { id: 'operator', note: 'address' } as const;

export const exportNamePattern = '^[0-9a-zA-Z_-]{1,64}$';

const protocols: readonly ExportProtocol[] = ['nbd', 'nbd-tls', 'iscsi'];

/** The protocol that a request's options select. Undefined leaves the choice to the cloud. */
export const protocolFor = (isIscsi: boolean, tls: boolean | undefined): ExportSpec['protocol'] =>
  isIscsi ? 'iscsi' : tls === undefined ? undefined : tls ? 'nbd-tls' : 'nbd';

export const isExport = (row: AttachmentRow): row is ExportRow => row.export_name != null;

/** The ID of the row's attachment in the engine. */
export const engineIdOf = (row: Pick<AttachmentRow, 'id' | 'export_name'>): string =>
  row.export_name ?? row.id;

/** Lets a restored database tell an export, and its protocol, from other attachments. */
export const noteOf = (protocol: ExportProtocol): string => `export ${protocol}`;

/**
 * The protocol of an attachment in the engine that is certainly an export. Earlier releases wrote
 * no note, and named an iSCSI export `iscsi` or `iscsi-ro` by default.
 */
export function protocolOf(stored: {
  readonly id: string;
  readonly note: string;
}): ExportProtocol | undefined {
  const { id, note } = stored;
  if (note !== '') return protocols.find((protocol) => noteOf(protocol) === note);
  if (id === ownAddress.id || isUuid(id)) return undefined;
  return id.startsWith('iscsi') ? 'iscsi' : 'nbd';
}

/** The row of an export whose credentials exist. */
export function exportRow(
  volume: VolumeRow,
  spec: ExportSpec & {
    readonly id: string;
    readonly protocol: ExportProtocol;
    readonly createdUs: number;
  },
): ExportRow {
  const { id, name = id, protocol, mode, createdUs } = spec;
  return {
    id,
    volume_id: volume.id,
    project_id: volume.project_id,
    server_id: null,
    // Cinder's clients print these two fields as "attached to HOST on DEVICE".
    host: 'export',
    mountpoint: name,
    mode,
    stage: 'attached',
    connector_json: '{}',
    connected: 1,
    export_name: name,
    export_protocol: protocol,
    export_snapshot: spec.snapshot ?? null,
    export_creator: null,
    record_json: null,
    created_at_us: createdUs,
    attached_at_us: createdUs,
  };
}
