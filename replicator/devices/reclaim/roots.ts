/**
 * Reads every row of all devices once, page by page, and finds the blob references in rows.
 *
 * Invariant: an unreadable row or an unregistered table throws, and the pass does not get past it.
 */

import { compareUtf8, Failure } from '#common';
import type { Referrers, ReferringRow } from '#quorum';
import { type Row, sameVersion } from '#wire';
import { comparePartitions } from '../compare/row-differences.ts';
import type { Layout } from '../layout.ts';
import { mergeBatches, type Pages, prefetched } from './merge-batches.ts';
import { type HeldPartition, listPartitionKeys } from './partition-keys.ts';
import type { RowPosition } from './state.ts';

export interface RootsPage {
  /** Reading continues after this position. */
  readonly position: RowPosition;
  /** Every version on any device, since an older one may still win. */
  readonly live: readonly Row[];
  /** The sorted tombstones that are on all primaries and on no other device. */
  readonly tombstones: readonly Row[];
  /** Set if the tombstones were read from one replica that has changed since the digests agreed. */
  readonly unchecked?: HeldPartition;
}

export interface Marker {
  readonly referrers: Referrers;
  readonly found: (blobId: string) => void;
  readonly drain: () => Promise<void>;
}

interface Reading {
  readonly held: HeldPartition;
  readonly lists: readonly Pages<Row>[];
  /** Whether a page's digest differed from the listed one. */
  readonly hasChanged: () => boolean;
}

/** Devices serve scans of this size without queueing them behind large listings. */
export const pageRows = 256;
/** Partition keys whose first pages are requested together: most have few rows. */
const keysAtOnce = 8;
const hexRuns = /[0-9a-f]{32,}/g;

export async function* readRoots(
  layout: Layout,
  after: RowPosition | undefined,
): AsyncGenerator<RootsPage, void> {
  const orderOf = ({ name }: HeldPartition) => (after ? comparePartitions(name, after) : 1);
  for await (const batch of listPartitionKeys(layout, { from: after?.hash ?? 0, until: 2 ** 32 })) {
    const unread = batch.filter((held) => orderOf(held) >= (after?.sort === undefined ? 1 : 0));
    for (let at = 0; at < unread.length; at += keysAtOnce) {
      const opened = unread.slice(at, at + keysAtOnce).map((held) => {
        const from = orderOf(held) === 0 ? after?.sort : undefined;
        return openPartition(held, from);
      });
      for (const reading of opened) yield* readPartition(reading);
    }
  }
}

/** Returns a promise only if the table's referrer does. */
export function markReferences(marker: Marker, row: ReferringRow): Promise<void> | void {
  const { referrers, found, drain } = marker;
  const references = Object.hasOwn(referrers, row.table) ? referrers[row.table] : undefined;
  if (references === undefined) {
    const message = 'Garbage collection found an unknown table. Finish the upgrade';
    throw new Failure('bug', 'table-unregistered', message, { facts: { table: row.table } });
  }
  // Anything else that looks like a blob ID counts too. Each ID is copied, since a substring would
  // keep the whole text in memory.
  for (const run of row.meta.toString('latin1').match(hexRuns) ?? [])
    for (const digits of [32, 38])
      for (let at = 0; at + digits <= run.length; at += digits)
        found(Buffer.from(run.slice(at, at + digits), 'hex').toString('hex'));
  if (references !== 'nothing') return references(row, found, drain);
}

function openPartition(held: HeldPartition, first: string | undefined): Reading {
  const { name, holders, agreed } = held;
  const sources = agreed ? holders.slice(0, 1) : holders;
  let hasChanged = false;
  const lists = sources.map((peer) =>
    prefetched<Row>(async (last) => {
      const from = last?.sort ?? first;
      const scan = { ...name, limit: pageRows, ...(from === undefined ? {} : { from }) };
      const { rows, more, aggregate } = await peer.call((service) => service.scanRows(scan));
      hasChanged ||= aggregate.digest !== held.digest;
      return { items: rows, more };
    }),
  );
  return { held, lists, hasChanged: () => hasChanged };
}

async function* readPartition(reading: Reading): AsyncGenerator<RootsPage, void> {
  const { held, lists, hasChanged } = reading;
  for await (const { items, last } of mergeBatches(lists, (a, b) => compareUtf8(a.sort, b.sort))) {
    const position = { ...held.name, sort: last.sort };
    const [rows = []] = items;
    if (held.agreed) {
      const live = rows.filter((row) => !row.deleted);
      const tombstones = rows.filter((row) => row.deleted);
      yield { position, live, tombstones, ...(hasChanged() && { unchecked: held }) };
    } else yield { position, ...compareReplicas(held, items) };
  }
  yield { position: held.name, live: [], tombstones: [] };
}

/** The digests of a busy partition key rarely agree, so its rows are compared one by one. */
export function compareReplicas(
  { holders, primaries }: HeldPartition,
  pages: readonly (readonly Row[])[],
): Pick<RootsPage, 'live' | 'tombstones'> {
  const live: Row[] = [];
  const tombstones: Row[] = [];
  const copies = holders.flatMap(({ device }, at) =>
    (pages[at] ?? []).map((row) => ({ row, isPrimary: primaries.includes(device) })),
  );
  for (const same of Map.groupBy(copies, ({ row }) => row.sort).values()) {
    const versions = same.filter(
      ({ row }, at) => same.findIndex((one) => sameVersion(one.row.version, row.version)) === at,
    );
    const isAgreed =
      versions.length === 1 &&
      same.length === primaries.length &&
      same.every(({ isPrimary }) => isPrimary);
    for (const { row } of versions)
      if (!row.deleted) live.push(row);
      else if (isAgreed) tombstones.push(row);
  }
  return { live, tombstones };
}
