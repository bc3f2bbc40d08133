/**
 * Who uses a volume, for every change that would harm a user. Silence never counts as absence:
 *   - The database records servers and Cinder's attachments. `refuseHolders` reads them in the
 *     transaction that acts.
 *   - The volume's own row names every other holder, since exports write without the control plane.
 *     `refuseClients` reads the row for the request, and the workflow again once it has the volume.
 */

import { findRows } from '#core/state';
import type { VolumeCore } from './core.ts';
import type { Tx } from './database.ts';
import type { EngineWriter } from './engine.ts';
import { engineIdOf, isExport } from './exports/export-rows.ts';
import { volumeFailure } from './failures.ts';
import { isShare, isStopped, refuseShare } from './shares/share-rules.ts';
import type { AttachmentRow, VolumeRow } from './tables.ts';
import { volumeDetailsOf } from './volume-details.ts';

/** What is refused, with Cinder's status for an attached volume: 409 or 400. */
const refusals = {
  reverted: 'refused-conflict',
  taken: 'refused-conflict',
  overwritten: 'invalid-volume',
  deleted: 'invalid-volume',
  attached: 'invalid-volume',
  retyped: 'invalid-volume',
  transferred: 'invalid-volume',
  unmanaged: 'invalid-volume',
  'failed over': 'invalid-volume',
} as const;

type Change = keyof typeof refusals;

/**
 * A mount learns its volume's size when it connects, and reconnects by itself. A plain export's
 * client may not, so the export asks for this by its name.
 */
export async function reconnectMounts({ engine }: VolumeCore, id: string): Promise<void> {
  for (const { kind, attachment } of (await engine.holding(id)).holders)
    if (kind === 'taken' || attachment.startsWith('mount-')) await engine.reconnect(id, attachment);
}

export const whyConnected = (id: string, change: Change): string =>
  `Volume ${id} is in use by an NBD or iSCSI client, so it cannot be ${change}. Stop that client, or delete its export.`;

/** Names a client other than a guest that is in the way. It must not run in a transaction. */
export async function whyInUse({ engine }: VolumeCore, id: string, change: Change) {
  // A deletion ends the secret, so a client that has hung up cannot return to other data.
  const writer = (await engine.writers(id)).find(
    (one) => change !== 'deleted' || one.isConnected || one.hasHungUp !== true,
  );
  if (writer !== undefined) return whyWritten(id, change, writer);
  return (await engine.connected([id])).length > 0 ? whyConnected(id, change) : undefined;
}

export async function refuseClients(core: VolumeCore, id: string, change: Change): Promise<void> {
  await refuseServed(core, id, change);
  const why = await whyInUse(core, id, change);
  if (why !== undefined)
    throw volumeFailure(refusals[change], { why, problem: 'volume-has-client' });
}

/** Like `refuseClients`, but allows readers. */
export async function refuseWriters(
  core: VolumeCore,
  id: string,
  { change }: { readonly change: Change },
): Promise<void> {
  await refuseServed(core, id, change);
  const [writer] = await core.engine.writers(id);
  if (writer !== undefined)
    throw volumeFailure(refusals[change], {
      why: whyWritten(id, change, writer),
      problem: 'volume-has-client',
    });
}

/** A share counts as written also while no machine serves it. */
async function refuseServed({ db }: VolumeCore, id: string, change: Change): Promise<void> {
  const [row] = await findRows(db, 'volume', { id });
  if (isShare(row) && !(change === 'deleted' && isStopped(row))) refuseShare(row, change);
}

/** Called before a reservation, which refuses a volume with attachments by itself. */
export async function refuseOtherClient(core: VolumeCore, row: VolumeRow): Promise<void> {
  refuseShare(row, 'attached');
  if (row.multiattach === 1) return;
  const why = await whyInUse(core, row.id, 'attached');
  if (why !== undefined && (await volumeDetailsOf(core.db, row)).status === 'available')
    throw volumeFailure(refusals.attached, { why, problem: 'volume-has-client' });
}

/** Allows stopped servers, and exports. The volume need not have a row. */
export async function refuseHolders(
  core: VolumeCore,
  id: string,
  { change, transaction }: { readonly change: Change; readonly transaction?: Tx },
): Promise<void> {
  const refusal = (problem: string, cause: string) =>
    volumeFailure(refusals[change], {
      why: `Volume ${id} cannot be ${change}, because ${cause}`,
      problem,
    });
  const servers = await core.serversOf(id, transaction);
  const live = servers.find(({ state }) => state !== 'stopped');
  if (live !== undefined)
    throw refusal(
      'volume-has-server',
      `server ${live.id} is ${live.state}. ${live.state === 'suspended' ? 'Resume it, and stop' : 'Stop'} it with: openstack server stop ${live.id}`,
    );
  const rows = await findRows(transaction ?? core.db, 'volume_attachment', { volume_id: id });
  const row = rows.find(
    (one) => !isExport(one) && one.mode === 'rw' && !servers.some(({ id }) => id === one.server_id),
  );
  if (row !== undefined) throw refusal('volume-has-attachment', `it ${whyHeld(row)}`);
}

export function whyHeld(row: AttachmentRow): string {
  const name = engineIdOf(row);
  const detach = `pileus volume detach ${row.volume_id} ${name}`;
  if (row.server_id !== null)
    return `is attached to server ${row.server_id}. Detach it with: openstack server remove volume ${row.server_id} ${row.volume_id}`;
  return `has the attachment ${name}, whose client may be writing. Stop that client. Then delete the attachment, or run: ${detach}`;
}

function whyWritten(id: string, change: Change, writer: EngineWriter): string {
  const { attachment, address, isConnected } = writer;
  const client = `an NBD or iSCSI client of ${attachment ? `the export ${attachment}` : 'the local socket'}`;
  const remedy = isConnected
    ? `Stop or unmount it there${attachment && ', or delete the export'}.`
    : `It has no connection, but may only be idle. Stop it. If it has stopped, release the volume on its page in the dashboard, or with: pileus volume release ${id}`;
  return `Volume ${id} is in use by ${client}${address && ` on ${address}`}, so it cannot be ${change}. ${remedy}`;
}
