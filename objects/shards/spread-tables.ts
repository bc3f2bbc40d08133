/**
 * Routes the object service's row requests to shards. An operation that outlasts its shard map checks the map again.
 * If that has advanced by more than one step, a read is repeated and a write reports an unknown outcome.
 */
import type {
  Carried,
  CarryRequest,
  FoundRow,
  ListPage,
  ListRequest,
  PartitionTotals,
  PutAt,
  RowChange,
  RowRef,
  RowValue,
  StoredRow,
  Tables,
  UpdateOutcome,
  WriteOptions,
  WriteOutcome,
} from '#cluster';
import { Failure, isFailure } from '#common';
import { objectTable, versionTable } from '../rows/tables.ts';
import { firstPartition, placeRow, type ShardMap, spreadOf } from './shard-map.ts';
import type { ShardMaps } from './shard-maps.ts';

const triesMax = 5;

const isSpread = (table: string) => table === objectTable || table === versionTable;

export class SpreadTables implements Tables {
  private readonly tables: Tables;
  private readonly maps: ShardMaps;
  private readonly onWrite: (id: string) => void;

  constructor(tables: Tables, maps: ShardMaps, onWrite: (id: string) => void = () => undefined) {
    this.tables = tables;
    this.maps = maps;
    this.onWrite = onWrite;
  }

  get(ref: RowRef, want?: { readonly body?: boolean }): Promise<StoredRow | undefined> {
    if (!isSpread(ref.table)) return this.tables.get(ref, want);
    return this.within(ref.partition, true, (map) => this.tables.get(placeRow(ref, map), want));
  }

  lookUp(ref: RowRef, want?: { readonly body?: boolean }): Promise<FoundRow> {
    if (!isSpread(ref.table)) return this.tables.lookUp(ref, want);
    return this.within(ref.partition, true, (map) => this.tables.lookUp(placeRow(ref, map), want));
  }

  put(ref: RowRef, value: RowValue, options?: WriteOptions): Promise<WriteOutcome> {
    if (!isSpread(ref.table)) return this.tables.put(ref, value, options);
    this.onWrite(ref.partition);
    return this.within(ref.partition, false, (map) =>
      this.tables.put(placeRow(ref, map), value, options),
    );
  }

  putAt(ref: RowRef, value: RowValue | undefined, options: PutAt): Promise<boolean> {
    if (!isSpread(ref.table)) return this.tables.putAt(ref, value, options);
    this.onWrite(ref.partition);
    return this.within(ref.partition, false, (map) =>
      this.tables.putAt(placeRow(ref, map), value, options),
    );
  }

  delete(ref: RowRef, options?: WriteOptions): Promise<WriteOutcome> {
    if (!isSpread(ref.table)) return this.tables.delete(ref, options);
    return this.within(ref.partition, false, (map) =>
      this.tables.delete(placeRow(ref, map), options),
    );
  }

  update(
    ref: RowRef,
    change: RowChange,
    want?: { readonly body?: boolean },
  ): Promise<UpdateOutcome> {
    if (!isSpread(ref.table)) return this.tables.update(ref, change, want);
    this.onWrite(ref.partition);
    return this.within(ref.partition, false, (map) =>
      this.tables.update(placeRow(ref, map), change, want),
    );
  }

  list(request: ListRequest): Promise<ListPage> {
    const { table, partition: id, prefix } = request;
    if (!isSpread(table)) return this.tables.list(request);
    // All versions of one name are stored together.
    const end = table === versionTable && prefix !== undefined ? prefix.indexOf('\0') : -1;
    const name = end < 0 ? undefined : prefix?.slice(0, end);
    const whole = { ...request, partition: firstPartition(id) };
    return this.within(id, true, (map) =>
      this.tables.list(isWhole(map) ? whole : { ...whole, spread: spreadOf(id, map, table, name) }),
    );
  }

  totals(table: string, partition: string): Promise<PartitionTotals> {
    if (!isSpread(table)) return this.tables.totals(table, partition);
    return this.within(partition, true, (map) => sumOf(this.tables, table, partition, map));
  }

  readonly raiseFence: Tables['raiseFence'] = (fence, over) => this.tables.raiseFence(fence, over);

  carry(request: CarryRequest): Promise<Carried> {
    return this.tables.carry(request);
  }

  private async within<T>(
    id: string,
    isRepeatable: boolean,
    run: (map: ShardMap) => Promise<T>,
  ): Promise<T> {
    let known = this.maps.find(id) ?? (await this.maps.read(id));
    for (let tries = 1; tries <= triesMax; tries++) {
      const { map } = known;
      try {
        const result = await run(map);
        if (this.maps.isCurrent(known)) return result;
        known = await this.maps.readAgain(id);
        if (known.map.epoch <= map.epoch + 1) return result;
        if (!isRepeatable) throw outlived();
      } catch (error) {
        const hasMoved = isFailure(error) && error.code === 'row-moved';
        if (!hasMoved && (this.maps.isCurrent(known) || !isRefusal(error))) throw error;
        known = await this.maps.readAgain(id);
        if (!hasMoved && known.map.epoch <= map.epoch + 1) throw error;
      }
    }
    throw outlived();
  }
}

/** Nothing was done, because of what was found: a condition that fails, a row that is missing. */
function isRefusal(error: unknown): boolean {
  if (!isFailure(error) || error.code === 'update-contended') return false;
  return error.kind === 'conflict' || error.kind === 'missing' || error.kind === 'denied';
}

function isWhole({ now, move }: ShardMap): boolean {
  return move === undefined && now.generation === 0 && now.count === 1;
}

/** Where rows come from is counted first: one that moves meanwhile counts twice, never not at all. */
export async function sumOf(
  tables: Tables,
  table: string,
  id: string,
  map: ShardMap,
): Promise<PartitionTotals> {
  const { partitions, leaving } = spreadOf(id, map, table);
  let rows = 0;
  let bytes = 0;
  for (const group of [leaving?.partitions ?? [], partitions]) {
    const counted = await Promise.all(group.map((each) => tables.totals(table, each)));
    for (const part of counted) {
      rows += part.rows;
      bytes += part.bytes;
    }
  }
  return { rows, bytes };
}

function outlived(): Failure {
  const message =
    'The container was resharded during the request, so the outcome is unknown. Retry the request';
  return new Failure('unreachable', 'no-quorum', message);
}
