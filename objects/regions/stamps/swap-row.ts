/** Compare-and-set of an unversioned object's row, with an asynchronous decision. */
import type { RowChange, RowLookup, RowValue, StoredRow, WriteOptions } from '#quorum';
import { sameVersion } from '#wire';
import { type CurrentContainer, containerChanged } from '../../containers/current-container.ts';
import type { ObjectContext } from '../../context.ts';
import type { ObjectRef } from '../../object-service.ts';
import { decodeRowVersion } from '../../rows/object-row.ts';
import { objectRef } from '../../rows/tables.ts';
import { checkRecent, tooManyChanges } from '../../versions/version-table.ts';

export type RowSwap = ObjectRef &
  CurrentContainer &
  Pick<WriteOptions, 'allow' | 'frees'> & { readonly needsBody?: boolean };

const attemptsMax = 100;

/** Returns the replaced row. A deletion always writes a tombstone, for the change feed. */
export async function swapRow(
  context: ObjectContext,
  request: RowSwap,
  decide: (present: StoredRow | undefined) => Promise<RowValue | 'delete-again' | 'keep'>,
): Promise<StoredRow | undefined> {
  const { tables, clock } = context;
  const { frees = false } = request;
  const ref = objectRef(request.container, request.name);
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const readMs = clock.monotonicMs();
    const seen = await readUnversioned(context, request);
    const { row, deletedAs } = seen;
    const next = await decide(row);
    if (next === 'keep') return undefined;
    if (!request.isPresent()) await request.renew();
    const change: RowChange = (present, tombstone, ballot) => {
      if (!sameVersion(present?.version ?? tombstone, row?.version ?? deletedAs)) return 'keep';
      checkRecent({ context, ref: request, readMs });
      request.allow?.();
      if (!request.isPresent(ballot)) throw containerChanged();
      return next;
    };
    const options = { frees, seen, hasLost: attempt > 0 };
    if ((await tables.update(ref, change, options)).changed) return row;
  }
  throw tooManyChanges({ ref: request });
}

export async function readUnversioned(
  { tables }: ObjectContext,
  request: RowSwap,
): Promise<RowLookup> {
  const { container, name, needsBody = false } = request;
  const { row, deletedAs } = await tables.lookUp(objectRef(container, name), { body: needsBody });
  if (row !== undefined && decodeRowVersion(row) !== undefined) throw containerChanged();
  if (!request.isPresent(row?.version ?? deletedAs)) throw containerChanged();
  return { row, deletedAs };
}
