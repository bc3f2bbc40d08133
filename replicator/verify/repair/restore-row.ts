/** Gives the corrupt replicas of a row their body back, under the same version. */
import { giveBack } from '#common';
import type { RowRef, StoredRow } from '#quorum';
import { sameVersion } from '#wire';
import type { ProbeParts } from '../probe.ts';

/** The rest of the row comes from each device's own index. */
export async function restoreRow(
  { view, hasher }: ProbeParts,
  { table, partition, sort }: RowRef,
  { version, body }: Pick<StoredRow, 'version'> & { readonly body: Buffer },
): Promise<void> {
  const name = { table, partition, hash: hasher.ofPartition(table, partition) };
  const key = { ...name, sort };
  for (const device of view.primariesOf(key.hash)) {
    const answer = await view.ask(device, (service) => service.readRow(key, { body: true }));
    if (typeof answer === 'object' && answer.body !== undefined) giveBack(answer.body);
    if (answer !== 'corrupt') continue;
    await view.ask(device, async (service) => {
      const page = await service.scanRows({ ...name, from: sort, inclusive: true, limit: 1 });
      const [row] = page.rows;
      if (row?.sort !== sort || !sameVersion(row.version, version)) return;
      const { deleted, meta, bytes, bodyLength } = row;
      if (bodyLength !== body.length) return;
      const write = { key, version, deleted, meta, bytes, body, copied: true };
      // A newer write supersedes the restored row.
      await service.acceptRow(write);
    });
  }
}
