/** Marks the members whose secrets are to be replaced (`tls/removal-rotation.ts`). */
import type { RemovalMark } from '../tls/removal-rotation.ts';
import type { ClusterRecord } from './cluster-record.ts';

const keyPrefix = 'lock-out.';

/** Without `isMarked`, this takes back the mark of an earlier request to remove the member. */
export function withRemovalMark(
  record: ClusterRecord,
  id: string,
  isMarked: boolean,
): ClusterRecord {
  const { [keyPrefix + id]: _, ...values } = record.values;
  return { ...record, values: isMarked ? { ...values, [keyPrefix + id]: 0 } : values };
}

/** The marks of the members that have left. */
export const removalMarksIn = ({ values, members }: ClusterRecord): RemovalMark[] =>
  Object.entries(values)
    .filter(
      ([key]) => key.startsWith(keyPrefix) && !members.some(({ id }) => keyPrefix + id === key),
    )
    .map(([key, rotation]) => ({ key, rotation: Number(rotation) }));
