/** Ends the checks of `check-handoffs.ts` for the containers of releases up to 0.5. */
import type { StoredRow } from '#quorum';
import type { ObjectContext } from '../context.ts';
import { decodeContainer, encodeContainer, isDeleting } from '../rows/container-row.ts';
import { listAll } from '../rows/list-all.ts';
import { containerRef, containerTable } from '../rows/tables.ts';

export async function endHandoffChecks(
  { tables, cache }: Pick<ObjectContext, 'tables' | 'cache'>,
  account: string,
  signal?: AbortSignal,
): Promise<void> {
  const marked = (row: StoredRow | undefined) => {
    if (row === undefined) return 'keep';
    const container = decodeContainer(account, row);
    if (container.strictOnly === true) return 'keep';
    return encodeContainer({ ...container, strictOnly: true }, isDeleting(row));
  };
  for await (const row of listAll(tables, { table: containerTable, partition: account })) {
    signal?.throwIfAborted();
    if (marked(row) === 'keep') continue;
    await tables.update(containerRef(account, row.sort), marked, { frees: true });
    cache.forget(account, row.sort);
  }
}
