/**
 * A machine's kernel mounts a share's volume, and must never parse blocks that a tenant chose.
 *
 * Invariant: a volume is a share's from the transaction that inserts it, empty, and gets no writer
 * or content but its server's. Every operation passes `refuseOnShare`, which lists harmless ones.
 */

import { findRows, updateRows } from '#core/state';
import type { Db } from '../database.ts';
import { volumeFailure } from '../failures.ts';
import type { VolumeRow } from '../tables.ts';

/** The column `share_json`. */
export interface ShareTerms {
  readonly revision: number;
  readonly slot: number;
  readonly smb: boolean;
  readonly networks: readonly string[];
  /** When its deletion began. No machine serves it meanwhile. */
  readonly stoppedUs?: number | undefined;
  /** The storage has its attachment, with a copy of these terms (`stored-share.ts`). */
  readonly isStored?: boolean | undefined;
}

export type ShareRow = VolumeRow & { readonly share_name: string; readonly share_json: string };

/** Each has an NFS port, and about 100 MB of daemons. */
const sharesMax = 100;
const harmless = ['create', 'extend', 'backup', 'upload', 'rekey'].map((one) => `volume.${one}`);
const deletions = ['volume.delete', 'volume.discard'];

export const isShare = (row: VolumeRow | undefined): row is ShareRow => row?.share_name != null;

export const termsOf = (row: ShareRow): ShareTerms => JSON.parse(row.share_json);

export const isStopped = (row: ShareRow): boolean => termsOf(row).stoppedUs !== undefined;

/** It can still be restored. */
export const isDiscarded = (row: VolumeRow): boolean =>
  row.operation_id !== null && row.operation_kind === 'volume.discard';

export function refuseShare(row: VolumeRow | undefined, change: string): void {
  if (!isShare(row)) return;
  const remedy =
    change === 'deleted'
      ? `Delete the share instead: pileus share delete ${row.share_name}`
      : 'Clone it or one of its snapshots, and use the clone.';
  throw volumeFailure('invalid-volume', {
    why: `Volume ${row.id} holds the share ${row.share_name}, so it cannot be ${change}. ${remedy}`,
  });
}

export function refuseOnShare(row: VolumeRow | undefined, operationKind: string): void {
  if (!isShare(row) || harmless.includes(operationKind)) return;
  if (!deletions.includes(operationKind)) refuseShare(row, 'overwritten, retyped or moved');
  if (!isStopped(row)) refuseShare(row, 'deleted');
}

export async function changeTerms(db: Db, row: ShareRow, change: Partial<ShareTerms>) {
  const terms = termsOf(row);
  const share_json = JSON.stringify({ ...terms, ...change, revision: terms.revision + 1 });
  await updateRows(db, 'volume', { id: row.id }, { share_json });
}

export async function findShareNamed(db: Db, name: string): Promise<ShareRow | undefined> {
  const rows: VolumeRow[] = await findRows(db, 'volume', { share_name: name });
  return rows.filter(isShare).find((row) => !isDiscarded(row));
}

/** Those of all projects, also the deleted ones that can be restored. */
export async function listShareRows(db: Db): Promise<ShareRow[]> {
  const query = db.selectFrom('volume').selectAll().where('share_name', '>', '');
  const rows: VolumeRow[] = await query.orderBy('share_name').execute();
  return rows.filter(isShare);
}

/** Prefers the `wanted` slot. A deleted share keeps its slot while it can be restored. */
export async function findFreeSlot(transaction: Db, wanted = 0): Promise<number> {
  const taken = new Set((await listShareRows(transaction)).map((row) => termsOf(row).slot));
  const slot = [wanted, ...Array(sharesMax).keys()].find((one) => !taken.has(one));
  if (slot !== undefined) return slot;
  throw volumeFailure('over-quota', {
    why: `The cloud has ${sharesMax} shares, which is the limit. Deleted ones count until they expire, or until: pileus volume delete ID --now`,
  });
}

/** For a volume that is being restored or adopted, or whose deletion has not happened. */
export async function resumeShare(transaction: Db, row: VolumeRow): Promise<void> {
  if (!isShare(row)) return;
  const named = await findRows(transaction, 'volume', { share_name: row.share_name });
  if (named.some((other) => other.id !== row.id && !isDiscarded(other))) {
    const share_name = `${row.share_name.slice(0, 50)}-${row.id.slice(0, 8)}`;
    await updateRows(transaction, 'volume', { id: row.id }, { share_name });
  }
  await changeTerms(transaction, row, { stoppedUs: undefined });
}
