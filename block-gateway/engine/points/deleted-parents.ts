/** Finds the deleted volumes whose data remains for a clone. */
import type { Tables } from '#quorum';
import type { VolumeHead } from '../head/head.ts';
import { findHead } from '../head/head-row.ts';
import { isUsing } from './pin-rows.ts';

/** Nearest first. The list ends at a parent that exists, or whose pin the clone has released. */
export async function deletedParentsOf(tables: Tables, clone: VolumeHead): Promise<VolumeHead[]> {
  const parents: VolumeHead[] = [];
  for (let { id, parent } = clone; parent !== undefined;) {
    const head = await findHead(tables, parent.volume);
    // A reused ID can make a volume its own ancestor.
    if (head?.state !== 'gone' || parents.some((known) => known.id === head.id)) break;
    if (!(await isUsing(tables, parent.volume, parent.pin, parent.user ?? id))) break;
    parents.push(head);
    ({ id, parent } = head);
  }
  return parents;
}
