/**
 * What a container stores. Quotas, Swift's headers, listings, metering and invoices all take their
 * figure from `countHoldings`.
 */
import { LRUCache } from 'lru-cache';
import { inParallel } from '#common';
import type { PartitionTotals } from '#quorum';
import type { ObjectContext } from '../context.ts';
import { listAll } from '../rows/list-all.ts';
import { decodeObjectRow } from '../rows/object-row.ts';
import { conflictRows, objectTable, partTable, uploadTable, versionTable } from '../rows/tables.ts';
import { decodeUpload, type UploadRow } from '../uploads/upload-rows.ts';
import type { Container, Holdings } from './container-service.ts';
import { type CountedContainer, countedOf } from './counted-container.ts';

/** May answer from an earlier scan of the container's unfinished uploads. */
export interface PartCounter {
  count(
    container: CountedContainer,
    uploads: number,
    scan: () => Promise<PartitionTotals>,
  ): Promise<PartitionTotals>;
}

export const noHoldings: Holdings = { objects: 0, versions: 0, uploads: 0, parts: 0, bytes: 0 };

export async function countHoldings(
  context: ObjectContext,
  container: CountedContainer,
  counter?: PartCounter,
): Promise<Holdings> {
  return (await countInDetail(context, container, counter)).holdings;
}

/**
 * Bytes move from parts to an object, and from there to a noncurrent version or a kept conflict.
 * The tables are read in that order, so that moving bytes count twice rather than not at all.
 */
export async function countInDetail(
  context: ObjectContext,
  container: CountedContainer,
  counter?: PartCounter,
): Promise<{
  readonly holdings: Holdings;
  readonly objectBytes: number;
  readonly partBytes: number;
}> {
  const count = (table: string) => context.tables.totals(table, container.id);
  const [uploads, first] = await Promise.all([count(uploadTable), count(objectTable)]);
  const scan = () => countParts(context, container.id);
  const parts =
    uploads.rows === 0 ? uploads : await (counter?.count(container, uploads.rows, scan) ?? scan());
  const objects = uploads.rows === 0 ? first : await count(objectTable);
  const versions = container.isVersioned ? await count(versionTable) : { rows: 0, bytes: 0 };
  let bytes = parts.bytes + objects.bytes + versions.bytes;
  const prefix = container.conflictPrefix;
  if (prefix !== '')
    for await (const row of listAll(context.tables, { ...conflictRows, prefix }))
      bytes += row.bytes;
  const holdings = {
    objects: objects.rows,
    versions: versions.rows,
    uploads: uploads.rows,
    parts: parts.rows,
    bytes,
  };
  return { holdings, objectBytes: objects.bytes, partBytes: parts.bytes };
}

const uploadsPageMax = 1_000;

/** Each upload's parts have a partition key of their own, and thus totals of their own. */
async function countParts({ tables, settings }: ObjectContext, id: string) {
  const sum = { rows: 0, bytes: 0 };
  const add = async ({ upload: { name, uploadId }, state }: UploadRow) => {
    if (state === 'completing') {
      const head = await tables.get({ table: objectTable, partition: id, sort: name });
      if (head !== undefined && decodeObjectRow(head).uploadId === uploadId) return;
    }
    const { rows, bytes } = await tables.totals(partTable, uploadId);
    sum.rows += rows;
    sum.bytes += bytes;
  };
  const request = { table: uploadTable, partition: id, limit: uploadsPageMax };
  for (let marker = '', more = true; more;) {
    const page = await tables.list({ ...request, marker });
    const rows = page.entries.flatMap(({ row }) => row ?? []);
    await inParallel(rows.map(decodeUpload), settings.usageInFlightMax, add);
    marker = rows.at(-1)?.sort ?? marker;
    more = page.more;
  }
  return sum;
}

/** A count is costly if it has this many uploads, or their tombstones make it this slow. */
const cheapUploadsMax = 100;
const cheapMsMax = 500;
/** A costly count is reused for this multiple of its duration. */
const reuseRatio = 20;

/** Spares listings a costly count of unfinished uploads. Quotas use `KeptParts`. */
export class RecentHoldings {
  private readonly costly = new LRUCache<string, { holdings: Holdings; untilMs: number }>({
    max: 1_000,
  });

  async of(context: ObjectContext, container: Container): Promise<Holdings> {
    const { clock } = context;
    const startedMs = clock.monotonicMs();
    const known = this.costly.get(container.id);
    if (known !== undefined && startedMs < known.untilMs) return known.holdings;
    const holdings = await countHoldings(context, countedOf(container));
    const tookMs = clock.monotonicMs() - startedMs;
    if (holdings.uploads > (tookMs > cheapMsMax ? 0 : cheapUploadsMax))
      this.costly.set(container.id, { holdings, untilMs: startedMs + reuseRatio * tookMs });
    return holdings;
  }
}
