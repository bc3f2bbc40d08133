/** Keeps a failed completion of an upload from taking effect later. */
import type { RowRef, Tables } from '#quorum';
import type { ContainerName } from './containers/container-name.ts';
import { readContainer } from './containers/read-container-row.ts';
import { rewriteRow } from './rows/rewrite-row.ts';

/** Rewrites an object's row, so that no failed completion of an upload can still take effect. */
export async function supersedeCompletions(
  context: { readonly tables: Tables },
  object: RowRef,
  container: ContainerName | undefined,
): Promise<void> {
  const present = container && (await readContainer(context, container));
  if (present?.strictOnly !== true) await context.tables.get(object, { checksHandoffs: true });
  await rewriteRow(context.tables, object);
}
