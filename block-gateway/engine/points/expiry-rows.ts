/**
 * The expiry list (docs/formats/volume-pin.md) has a row for each volume with something to release,
 * which says when. A row only causes a check of the volume, so a wrong row deletes nothing.
 *
 * The list shares the table of the pins' users, because the garbage collection of an earlier
 * release stops at a table that it does not know.
 */
import { memoizeWeakly } from '#common';
import type { RowRef, RowValue, StoredRow, Tables } from '#quorum';
import { sameVersion } from '#wire';
import { Fields, parseObject } from '../fields.ts';
import { rowsOf, userTable } from './pin-rows.ts';

const partition = 'expiry';

export interface ExpiryRow extends Pick<StoredRow, 'version'> {
  /** The ID of a content. */
  readonly volume: string;
  readonly dueUs: number;
}

const refOf = (volume: string): RowRef => ({ table: userTable, partition, sort: volume });

export function encodeExpiry(dueUs: number): Buffer {
  const fields = { format: 'pileus-volume-expiry', version: 1, dueUs: Math.ceil(dueUs) };
  return Buffer.from(JSON.stringify(fields));
}

export const decodeExpiry = (meta: Buffer): number =>
  new Fields(parseObject(meta.toString('utf8'))).whole('dueUs');

const rowOf = (dueUs: number): RowValue => ({
  meta: encodeExpiry(dueUs),
  bytes: 0,
  body: Buffer.alloc(0),
});

/** Call after storing what expires. This always writes, so that `settleExpiry` notices. */
export async function scheduleExpiry(tables: Tables, volume: string, dueUs: number): Promise<void> {
  await tables.update(
    refOf(volume),
    (row) => rowOf(row === undefined ? dueUs : Math.min(dueUs, decodeExpiry(row.meta))),
    { frees: true },
  );
}

/** What `wakeExpiry` calls. Only one thread of one member runs the job. */
export const expiryWakers = memoizeWeakly<Tables, Set<() => void>>(() => new Set());

/** Spares a row that is due the wait for the next round, if the job runs here. */
export function wakeExpiry(tables: Tables): void {
  for (const wake of expiryWakers(tables)) wake();
}

export async function* listExpiries(tables: Tables): AsyncGenerator<ExpiryRow, void> {
  for await (const { sort, meta, version } of rowsOf(tables, userTable, partition))
    yield { volume: sort, dueUs: decodeExpiry(meta), version };
}

/** Sets the next time, or removes the row, unless it was written since it was listed. */
export async function settleExpiry(
  tables: Tables,
  { volume, version }: ExpiryRow,
  nextUs: number | undefined,
): Promise<void> {
  const next = nextUs === undefined ? 'delete' : rowOf(nextUs);
  await tables.update(
    refOf(volume),
    (row) => (sameVersion(row?.version, version) ? next : 'keep'),
    {
      frees: true,
    },
  );
}

export async function forgetExpiry(tables: Tables, volume: string): Promise<void> {
  await tables.update(refOf(volume), (row) => (row === undefined ? 'keep' : 'delete'));
}
