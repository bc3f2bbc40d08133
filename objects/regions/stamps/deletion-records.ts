import type { RowRef, StoredRow } from '#quorum';
import type { ObjectContext } from '../../context.ts';
import { JsonRow, jsonRowValue } from '../../rows/json-row.ts';
import { retryUnknownOutcome } from '../../rows/retry-unknown-outcome.ts';
import type { LocalRegionState } from '../bucket-regions.ts';
import { compareStamps, decodeStamp, encodeStamp, type Stamp } from './stamp.ts';

export interface VersionSlot {
  readonly name: string;
  readonly versionId: string;
}

export interface Deletion extends VersionSlot {
  readonly stamp: Stamp;
}

const deletionTable = 'object-deletion';

export const deletionsOf = ({ self }: Pick<LocalRegionState, 'self'>) => ({
  table: deletionTable,
  partition: self,
});

const refOf = (regions: LocalRegionState, { name, versionId }: VersionSlot): RowRef => ({
  ...deletionsOf(regions),
  sort: `${name}\0${versionId}`,
});

export function decodeDeletion({ sort, meta }: Pick<StoredRow, 'sort' | 'meta'>): Deletion {
  const [name = '', versionId = ''] = sort.split('\0');
  return { name, versionId, stamp: decodeStamp(new JsonRow('x', meta).text('stamp')) };
}

export async function findDeletion(
  { tables }: ObjectContext,
  regions: LocalRegionState,
  slot: VersionSlot,
): Promise<Stamp | undefined> {
  const row = await tables.get(refOf(regions, slot));
  return row && decodeDeletion(row).stamp;
}

export async function recordDeletion(
  { tables }: ObjectContext,
  regions: LocalRegionState,
  deletion: Deletion,
): Promise<void> {
  const higher = (row: StoredRow | undefined) => {
    const present = row === undefined ? deletion : decodeDeletion(row);
    const { stamp } = compareStamps(present.stamp, deletion.stamp) > 0 ? present : deletion;
    return jsonRowValue('x', { stamp: encodeStamp(stamp) });
  };
  await retryUnknownOutcome(() => tables.update(refOf(regions, deletion), higher, { frees: true }));
}
