/** Looks up rows for requests. Rows that the caller may not see are not found. */

import { findRows, sortedRows } from '#core/state';
import { callerOf, parameter, type Request } from './caller.ts';
import type { ComputeCore, Db, Tx } from './core.ts';
import { missing } from './failures.ts';
import type { DiskRow, PortRow, ServerRow } from './tables.ts';

type Reader = Db | Tx;

export const serverMissing = (id: string) => missing(`Instance ${id} could not be found.`);

export async function findServer(db: Reader, id: string): Promise<ServerRow | undefined> {
  return db
    .selectFrom('compute_server')
    .selectAll()
    .where('id', '=', id)
    .where('deleted_at_us', 'is', null)
    .executeTakeFirst();
}

/** Returns the same 404 for a missing server and for another project's. */
export async function visibleServer(db: Reader, request: Request, id: string): Promise<ServerRow> {
  const row = await findServer(db, id);
  const caller = callerOf(request);
  if (row === undefined || (!caller.isAdmin && row.project_id !== caller.projectId))
    throw serverMissing(id);
  return row;
}

export const serverInPath = (core: ComputeCore, request: Request, from: Reader = core.db) =>
  visibleServer(from, request, parameter(request, 'server_id'));

export function serverTarget(core: ComputeCore) {
  return async (request: Request) => {
    const row = await serverInPath(core, request);
    return { project_id: row.project_id, user_id: row.user_id };
  };
}

export async function disksOf(db: Reader, serverId: string): Promise<DiskRow[]> {
  const own = { server_id: serverId };
  const disks = await sortedRows(db, 'compute_disk', own, ['created_at_us', 'device']);
  // The boot disk is first even if the clock was set back since. `vdaa` follows `vdz`.
  return disks.toSorted(
    (a, b) =>
      Number(b.boot_index === 0) - Number(a.boot_index === 0) ||
      a.created_at_us - b.created_at_us ||
      a.device.length - b.device.length,
  );
}

export async function volumesOf(db: Reader, row: ServerRow): Promise<DiskRow[]> {
  return (await disksOf(db, row.id)).filter(({ kind }) => kind === 'volume');
}

export async function countAttachments(db: Reader, volumeId: string): Promise<number> {
  const disks = await findRows(db, 'compute_disk', { volume_id: volumeId }, ['id']);
  return disks.length;
}

export async function attachedDisk(db: Reader, request: Request, row: ServerRow): Promise<DiskRow> {
  const id = parameter(request, 'volume_id');
  const attached = (await volumesOf(db, row)).find((disk) => disk.volume_id === id);
  if (attached !== undefined) return attached;
  throw missing(`Instance ${row.id} is not attached to volume ${id}.`);
}

export const noSwapColumns = {
  attachment_id: null,
  other_volume_id: null,
  other_attachment_id: null,
} as const;

/** The disk's attachment ID, which changes when its volume is swapped. */
export const attachmentOf = (disk: Pick<DiskRow, 'id' | 'attachment_id'>): string =>
  disk.attachment_id ?? disk.id;

export async function portsOf(db: Reader, serverId: string): Promise<PortRow[]> {
  return sortedRows(db, 'compute_port', { server_id: serverId }, ['position']);
}
