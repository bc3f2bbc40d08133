/** Notes the expiry of objects that release 0.3 received, which only their writer had noted. */
import { inParallel } from '#common';
import { type Container, createRecords, noteExpiry, type ObjectContext } from '#objects';
import { decodeObjectRow, objectTable } from '#objects/for-replicator';

const pageRows = 1_000;
const inFlightMax = 16;

/** Returns where the next page begins. */
export async function noteExpiries(
  context: ObjectContext,
  { id, account, name: container }: Container,
  marker: string,
): Promise<string | undefined> {
  const { tables, clock } = context;
  const parts = { records: createRecords(context), clock };
  const page = await tables.list({ table: objectTable, partition: id, marker, limit: pageRows });
  const rows = page.entries.flatMap(({ row }) => row ?? []);
  await inParallel(rows, inFlightMax, async (row) => {
    const { name: object, deleteAtS } = decodeObjectRow(row).info;
    if (deleteAtS !== undefined)
      await noteExpiry(parts, { account, container, object }, deleteAtS, { frees: true });
  });
  return page.more ? rows.at(-1)?.sort : undefined;
}
