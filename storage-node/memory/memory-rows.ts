/** In-memory rows: sorted keys and a map of registers for each partition key. */

import {
  type Aggregate,
  commonPrefixOf,
  type PartitionName,
  type Row,
  type RowKey,
  type RowWrite,
  type ScannedVersion,
  type ScanPage,
  type ScanRequest,
  sameVersion,
  type Version,
} from '#wire';
import { AcceptHistory } from '../accept-history.ts';
import { scanBytesMax } from '../checks.ts';
import { addSums, aggregateOf, count, emptySums, type Sums, sumsOfOmitted } from '../digest.ts';
import { MemoryFeed } from './memory-feed.ts';
import { SortedNames } from './sorted-names.ts';

export interface Register {
  row: Row | undefined;
  promised: Version | undefined;
  corrupt: boolean;
}

interface Partition {
  readonly name: PartitionName;
  readonly sorts: SortedNames;
  readonly registers: Map<string, Register>;
  readonly sums: Sums;
}

export class MemoryRows {
  private readonly partitions = new Map<string, Partition>();
  readonly feed = new MemoryFeed();
  history = new AcceptHistory();
  rows = 0;
  quarantined = 0;
  healed = 0;

  private partitionOf({ table, partition, hash }: PartitionName): Partition {
    const name = `${table}/${partition}`;
    let entry = this.partitions.get(name);
    if (entry === undefined) {
      entry = {
        name: { table, partition, hash },
        sorts: new SortedNames(),
        registers: new Map(),
        sums: emptySums(),
      };
      this.partitions.set(name, entry);
    }
    return entry;
  }

  find(key: RowKey): Register | undefined {
    return this.partitions.get(`${key.table}/${key.partition}`)?.registers.get(key.sort);
  }

  ensure(key: RowKey): Register {
    const { registers } = this.partitionOf(key);
    let register = registers.get(key.sort);
    if (register === undefined) {
      register = { row: undefined, promised: undefined, corrupt: false };
      registers.set(key.sort, register);
    }
    return register;
  }

  replace(key: RowKey, register: Register, write: RowWrite): void {
    const { sorts, sums } = this.partitionOf(key);
    if (!sameVersion(register.row?.version, write.version)) this.feed.add(write);
    if (register.row === undefined) sorts.add(key.sort);
    else count(sums, key.sort, register.row, -1);
    this.rows += Number(!write.deleted) - Number(register.row?.deleted === false);
    const { version, deleted, bytes, meta, body } = write;
    register.row = {
      sort: key.sort,
      version,
      deleted,
      meta: Buffer.from(meta),
      bytes,
      bodyLength: body.length,
      body: Buffer.from(body),
    };
    register.promised = undefined;
    this.healed += Number(register.corrupt);
    this.setCorrupt(register, false);
    count(sums, key.sort, register.row, 1);
  }

  forget(key: RowKey, register: Register): void {
    const { sorts, sums, registers } = this.partitionOf(key);
    const { row } = register;
    if (row === undefined) return;
    sorts.delete(key.sort);
    registers.delete(key.sort);
    count(sums, key.sort, row, -1);
    this.rows -= Number(!row.deleted);
    this.setCorrupt(register, false);
  }

  setCorrupt(register: Register, corrupt: boolean): void {
    this.quarantined += Number(corrupt) - Number(register.corrupt);
    register.corrupt = corrupt;
  }

  aggregate(table: string, partition: string): Aggregate {
    return aggregateOf(this.partitions.get(`${table}/${partition}`)?.sums ?? emptySums());
  }

  names(): (PartitionName & { readonly sums: Sums })[] {
    return [...this.partitions.values()]
      .filter(({ sorts }) => !sorts.isEmpty)
      .map(({ name, sums }) => ({ ...name, sums }));
  }

  *versions(
    table: string,
    partition: string,
    after?: string,
  ): Generator<ScannedVersion, void, undefined> {
    const entry = this.partitions.get(`${table}/${partition}`);
    if (entry === undefined) return;
    for (const sort of entry.sorts.walk(after === undefined ? {} : { from: after })) {
      const row = entry.registers.get(sort)?.row;
      if (row === undefined) continue;
      const { version, deleted } = row;
      yield deleted ? { sort, version, deleted } : { sort, version };
    }
  }

  lengthOf(table: string, partition: string, sort: string): number {
    const row = this.partitions.get(`${table}/${partition}`)?.registers.get(sort)?.row;
    return row === undefined ? 0 : row.meta.length + (row.body?.length ?? 0);
  }

  bad(): RowKey[] {
    return [...this.partitions.values()].flatMap(({ name, registers }) =>
      [...registers].flatMap(([sort, { corrupt }]) => (corrupt ? [{ ...name, sort }] : [])),
    );
  }

  scan(request: ScanRequest): ScanPage {
    const { sorts, registers, sums } = this.partitionOf(request);
    const rows: Row[] = [];
    let bytes = 0;
    let more = false;
    const { sparse } = request;
    const omitted = emptySums();
    let group: string | undefined;
    for (const sort of sorts.walk(request)) {
      if (!sort.startsWith(sparse?.prefix ?? '') || (group && sort.startsWith(group))) continue;
      more = rows.length >= request.limit || bytes >= scanBytesMax;
      if (more) break;
      const row = registers.get(sort)?.row;
      if (row === undefined) continue;
      if (row.deleted && omitted.rows < (sparse?.tombstonesMax ?? 0)) {
        addSums(omitted, sumsOfOmitted(sort, row.version));
        continue;
      }
      if (!row.deleted) group = sparse && commonPrefixOf(sort, sparse);
      rows.push(withoutBody(row));
      bytes += row.meta.length;
    }
    return {
      rows,
      more,
      aggregate: aggregateOf(sums),
      ...(sparse && { omitted: aggregateOf(omitted) }),
    };
  }
}

export function withoutBody(row: Row): Row {
  const { body: _body, ...rest } = row;
  return rest;
}
