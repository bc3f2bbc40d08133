/** Replaces or deletes an object's row where versions are not kept. */
import type { RowRef, RowValue, StoredRow, WriteOptions } from '#cluster';
import { containerChanged, type PresentContainer } from './containers/present-container.ts';
import type { ObjectContext } from './context.ts';
import { findLive } from './live-rows.ts';
import type { ObjectRef, WriteConditions } from './object-service.ts';
import { decodeRowVersion, type ObjectRow } from './rows/object-row.ts';
import { isStarting } from './versions/versioning.ts';

export interface ReplaceOnly extends ObjectRef, WriteOptions, Pick<PresentContainer, 'isPresent'> {
  readonly conditions?: WriteConditions;
}

/** `decide` sees what is there, if that matters, and throws to refuse. */
export async function replaceOnly(
  context: ObjectContext,
  { container, isPresent, conditions, mode, allow }: ReplaceOnly,
  ref: RowRef,
  decide: (live: ObjectRow | undefined) => RowValue | 'delete',
): Promise<{ readonly previous: StoredRow | undefined }> {
  const check = (): void => {
    allow?.();
    if (!isPresent()) throw containerChanged();
  };
  // One trip, whatever is there.
  if (conditions === undefined && !isStarting(container)) {
    const options = { allow: check, ...(mode === undefined ? {} : { mode }) };
    const value = decide(undefined);
    return value === 'delete'
      ? await context.tables.delete(ref, options)
      : await context.tables.put(ref, value, options);
  }
  return await context.tables.update(ref, (present) => {
    check();
    // Somebody has heard that versions are kept, and made one.
    if (present !== undefined && decodeRowVersion(present) !== undefined) throw containerChanged();
    const next = decide(findLive(context, present));
    return present === undefined && next === 'delete' ? 'keep' : next;
  });
}
