/**
 * Who uses a volume, for every change that would harm a user. Silence never counts as absence:
 *   - The database records servers, attachments and mounts. `refuseHolders` and
 *     `refuseSecondWriter` read them in the transaction that acts.
 *   - The gateway records all other writers, because they connect without the control plane.
 *     `refuseClients` asks it for the request, and the workflow asks again once it holds the row.
 */
import { findRows } from '#core/state';
import type { Tx, VolumeCore } from './core.ts';
import type { EngineWriter } from './engine.ts';
import { engineIdOf, isExport } from './exports/export-rows.ts';
import { volumeFailure } from './failures.ts';
import type { AttachmentRow, VolumeRow } from './tables.ts';
import { volumeDetailsOf } from './volume-details.ts';

/** What is refused, with Cinder's status for an attached volume: 409 or 400. */
const refusals = {
  reverted: 'refused-conflict',
  mounted: 'refused-conflict',
  overwritten: 'invalid-volume',
  deleted: 'invalid-volume',
  attached: 'invalid-volume',
  retyped: 'invalid-volume',
  transferred: 'invalid-volume',
  unmanaged: 'invalid-volume',
  'failed over': 'invalid-volume',
} as const;

type Change = keyof typeof refusals;
type Attachment = Pick<AttachmentRow, 'mode' | 'export_name'>;

/** Its name reserves the volume for one host, from the export's creation to its deletion. */
export const isMount = ({ export_name: name, mode }: Attachment): boolean =>
  mode === 'rw' && name?.startsWith('mount-') === true;

/** A mount learns its volume's size when it connects, and reconnects by itself. */
export async function reconnectMounts({ db, engine }: VolumeCore, id: string): Promise<void> {
  const rows = await findRows(db, 'volume_attachment', { volume_id: id });
  for (const row of rows.filter(isMount)) await engine.reconnect(id, engineIdOf(row));
}

export const whyConnected = (id: string, change: Change): string =>
  `Volume ${id} is in use by an NBD or iSCSI client, so it cannot be ${change}. Stop that client, or delete its export.`;

/** Names a client other than a guest that is in the way. It must not run in a transaction. */
export async function whyInUse({ engine }: VolumeCore, id: string, change: Change) {
  const [writer] = await engine.writers(id);
  if (writer !== undefined) return whyWritten(id, change, writer);
  return (await engine.connected([id])).length > 0 ? whyConnected(id, change) : undefined;
}

export async function refuseClients(core: VolumeCore, id: string, change: Change): Promise<void> {
  const why = await whyInUse(core, id, change);
  if (why !== undefined) throw volumeFailure(refusals[change], { why });
}

/** Like `refuseClients`, but allows readers, and the clients of the export `own`. */
export async function refuseWriters(
  { engine }: VolumeCore,
  id: string,
  { change, own }: { readonly change: Change; readonly own?: string | undefined },
): Promise<void> {
  const writer = (await engine.writers(id)).find(({ attachment }) => attachment !== own);
  if (writer !== undefined)
    throw volumeFailure(refusals[change], { why: whyWritten(id, change, writer) });
}

/** Before a reservation, which refuses a volume with attachments by itself. */
export async function refuseOtherClient(core: VolumeCore, row: VolumeRow): Promise<void> {
  if (row.multiattach === 1) return;
  const why = await whyInUse(core, row.id, 'attached');
  if (why !== undefined && (await volumeDetailsOf(core.db, row)).status === 'available')
    throw volumeFailure(refusals.attached, { why });
}

/** Allows stopped servers, and exports other than mounts. The volume need not have a row. */
export async function refuseHolders(
  core: VolumeCore,
  id: string,
  { change, transaction }: { readonly change: Change; readonly transaction?: Tx },
): Promise<void> {
  const refusal = (cause: string) =>
    volumeFailure(refusals[change], { why: `Volume ${id} cannot be ${change}, because ${cause}` });
  const servers = await core.serversOf(id, transaction);
  const live = servers.find(({ state }) => state !== 'stopped');
  if (live !== undefined)
    throw refusal(
      `server ${live.id} is ${live.state}. ${live.state === 'suspended' ? 'Resume it, and stop' : 'Stop'} it with: openstack server stop ${live.id}`,
    );
  const rows = await findRows(transaction ?? core.db, 'volume_attachment', { volume_id: id });
  const row = rows.find((one) =>
    isExport(one)
      ? isMount(one)
      : one.mode === 'rw' && !servers.some((server) => server.id === one.server_id),
  );
  if (row !== undefined) throw refusal(`it ${whyHeld(row)}`);
}

/** A mount excludes every other writable attachment. `others` were read in this transaction. */
export function refuseSecondWriter(added: Attachment, others: readonly AttachmentRow[]): void {
  if (added.mode !== 'rw') return;
  const row = others.find((one) => one.mode === 'rw' && (isMount(added) || isMount(one)));
  if (row === undefined) return;
  throw volumeFailure(refusals.mounted, {
    why: `Volume ${row.volume_id} cannot have a second writer, because it ${whyHeld(row)}`,
  });
}

function whyHeld(row: AttachmentRow): string {
  const name = engineIdOf(row);
  const detach = `pileus volume detach ${row.volume_id} ${name}`;
  if (isMount(row))
    return `is mounted through the export ${name}. Unmount it. If the export remains, delete it, or run: ${detach}`;
  if (row.server_id !== null)
    return `is attached to server ${row.server_id}. Detach it with: openstack server remove volume ${row.server_id} ${row.volume_id}`;
  return `has the attachment ${name}, whose client may be writing. Stop that client. Then delete the attachment, or run: ${detach}`;
}

function whyWritten(id: string, change: Change, writer: EngineWriter): string {
  const { attachment, address, isConnected } = writer;
  const through = attachment === '' ? 'the local socket' : `the export ${attachment}`;
  const client = `an NBD or iSCSI client of ${through}${address && ` at ${address}`}`;
  const orDelete =
    attachment === '' ? '' : `delete the export (pileus volume detach ${id} ${attachment})`;
  const remedy = isConnected
    ? `Stop that client${orDelete && `, or ${orDelete}`}.`
    : `It has no connection, but has not closed the volume, and may only be idle. Stop it. If it has crashed, ${orDelete && `${orDelete}, or `}run: pileus volume release ${id}`;
  return `Volume ${id} is in use by ${client}, so it cannot be ${change}. ${remedy}`;
}
