/** Scans the rows of one partition key: all of them, or only those that a listing needs. */
import { afterPrefix, type Gate } from '#common';
import { noDigest, type Row, type RowKey, type ScanPage, type ScanRequest } from '#wire';
import { scanBytesMax } from '../../checks.ts';
import { aggregateOf } from '../../digest.ts';
import { rowCorrupt } from '../../failures.ts';
import { decodeAggregate } from '../../index/aggregate-entry.ts';
import type { IndexRange } from '../../index/index-store.ts';
import { aggregateKey, partitionPrefix } from '../../index/keys.ts';
import type { Fences } from '../fences.ts';
import { ScannedPage } from '../scanned-page.ts';
import type { Registers } from './registers.ts';
import type { RowRecords } from './row-records.ts';
import type { RowState } from './row-state.ts';
import { named } from './same-call.ts';
import { SparseWalk } from './sparse-walk.ts';

type ScanEnd = Omit<ScanPage, 'rows'>;

export class RowScans {
  private readonly registers: Registers;
  private readonly records: RowRecords;
  private readonly fences: Fences;

  constructor(registers: Registers, records: RowRecords, fences: Fences) {
    this.registers = registers;
    this.records = records;
    this.fences = fences;
  }

  /** Each index scan enters `gate` by itself, so that a long walk delays no other scan. */
  async scan(request: ScanRequest, gate: Gate): Promise<ScanPage> {
    const { table, partition, hash, sparse, fence } = request;
    const { registers, fences } = this;
    const keyPrefix = partitionPrefix(table, partition, hash);
    const aggregate = aggregateKey(keyPrefix);
    const range = rangeOf(keyPrefix, request);
    const page = new ScannedPage(request.limit, keyPrefix, (sort, row) => {
      return this.rowBehind({ table, partition, hash, sort }, row);
    });
    const end = await (sparse === undefined
      ? gate.within(() => this.readAll(page, range, aggregate))
      : registers.scanCache.during(aggregate, (cache) =>
          this.readSparse(page, new SparseWalk({ sparse, keyPrefix, range, cache }), {
            aggregate,
            gate,
          }),
        ));
    // Check the fence after the scan, whose snapshot may be later than the request.
    const check = () => fences.checkRow(fence);
    await registers.parts.index.decide('client', () => fences.addKeys([], fence), check);
    return { rows: page.rows, ...end };
  }

  private async readAll(page: ScannedPage, range: IndexRange, aggregate: string): Promise<ScanEnd> {
    const { index } = this.registers.parts;
    const { cut, beside } = await index.scan(range, aggregate, (entries) => page.take(entries));
    await page.complete();
    return { more: cut || page.full, aggregate: aggregateOf(decodeAggregate(beside)) };
  }

  private async readSparse(
    page: ScannedPage,
    walk: SparseWalk,
    { aggregate, gate }: { readonly aggregate: string; readonly gate: Gate },
  ): Promise<ScanEnd> {
    const { index } = this.registers.parts;
    let more = true;
    const step = async () => {
      const range = walk.beginStep(page);
      const scanned = await index.scan(range, undefined, (entries) => page.take(entries, walk));
      more = walk.endStep(scanned.cut || page.full);
      await page.complete();
    };
    // No await between the aggregate and the first step, so both see the same rows.
    const firstStep = async () => {
      const entry = index.get(aggregate);
      // Without an aggregate, the partition key has neither rows nor tombstones.
      if (entry === undefined) more = false;
      else await step();
      return aggregateOf(decodeAggregate(entry));
    };
    const totals = await gate.within(async () =>
      index.decide('client', () => [aggregate], firstStep),
    );
    while (more && page.hasRoom) await gate.within(step);
    const digest = walk.isSnapshot ? totals.digest : noDigest;
    return { more, aggregate: { ...totals, digest }, omitted: aggregateOf(walk.omitted) };
  }

  /** Completes a scanned row whose metadata is in the log. Throws if it is corrupt. */
  private rowBehind(key: RowKey, row: RowState | undefined): Promise<Row> {
    if (row === undefined) {
      this.registers.parts.onIndexDamage();
      throw rowCorrupt(key, 'index-entry');
    }
    if (row.lost) throw rowCorrupt(key, 'checksum');
    return this.records.withMetaFromLog(named(key), row);
  }
}

function rangeOf(prefix: string, request: ScanRequest): IndexRange {
  const { from, until, inclusive = false, reverse = false, limit } = request;
  const end = afterPrefix(prefix) ?? prefix;
  // One extra row shows whether more follow.
  const bounds = { limit: limit + 1, bytesMax: scanBytesMax, reverse };
  if (reverse) {
    return {
      from: prefix + (until ?? ''),
      afterFrom: until !== undefined,
      until: from === undefined ? end : prefix + from,
      throughUntil: from !== undefined && inclusive,
      ...bounds,
    };
  }
  return {
    from: prefix + (from ?? ''),
    afterFrom: from !== undefined && !inclusive,
    until: until === undefined ? end : prefix + until,
    ...bounds,
  };
}
