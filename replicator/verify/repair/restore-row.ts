/** Rewrites the corrupt replicas of a row from their devices' indexes, under the same version. */
import type { RowRef, StoredRow } from '#quorum';
import { sameVersion } from '#wire';
import type { ProbeParts } from '../probe.ts';

/** An index has a row's metadata, but not its body. False if no replica needed that. */
export async function restoreRow(
  { view, hasher }: ProbeParts,
  { table, partition, sort }: RowRef,
  { version, body }: Pick<StoredRow, 'version'> & { readonly body: Buffer },
): Promise<boolean> {
  const name = { table, partition, hash: hasher.ofPartition(table, partition) };
  const key = { ...name, sort };
  let isRestored = false;
  for (const device of view.primariesOf(key.hash)) {
    const answer = await view.ask(device, (service) => service.readRow(key, { body: false }));
    if (answer !== 'corrupt') continue;
    await view.ask(device, async (service) => {
      const page = await service.scanRows({ ...name, from: sort, inclusive: true, limit: 1 });
      const [row] = page.rows;
      if (row?.sort !== sort || !sameVersion(row.version, version)) return;
      const { deleted, meta, bytes, bodyLength } = row;
      if (bodyLength !== body.length) return;
      const write = { key, version, deleted, meta, bytes, body, copied: true };
      if ((await service.acceptRow(write)).outcome === 'ok') isRestored = true;
    });
  }
  return isRestored;
}
