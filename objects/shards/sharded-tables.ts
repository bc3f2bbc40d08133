/**
 * Routes the object service's row requests to shards, under their container's fence. A fenced
 * request is repeated with the current map; a write that some device had accepted is resumed, so
 * that it takes effect once.
 *
 * An earlier release's mover may wait instead of fencing, so an operation that outlasts its map
 * checks the map again. If the map has advanced by more than one step, a read is repeated and a
 * write reports an unknown outcome.
 */

import { Failure, isFailure } from '#common';
import {
  epochInForceOf,
  type GetOptions,
  InterruptedWrite,
  isRowFenced,
  type ListPage,
  type ListRequest,
  type MovedRowsPage,
  type MoveRowsRequest,
  type OpenAttempt,
  type PartitionTotals,
  type PutAtOptions,
  type RowChange,
  type RowLookup,
  type RowRef,
  type RowValue,
  type StoredRow,
  type Tables,
  type UpdateOptions,
  type UpdateOutcome,
  type WriteOptions,
  type WriteOutcome,
} from '#quorum';
import type { Fence } from '#wire';
import { objectTable, uploadTable, versionTable } from '../rows/tables.ts';
import { firstPartition, locateRow, partitionsToList, type ShardMap } from './shard-map.ts';
import type { CachedShardMap, ShardMaps } from './shard-maps.ts';

export interface ShardedTablesOptions {
  readonly onWrite?: (id: string) => void;
  /** Called when a write has ended, whatever its outcome. */
  readonly onWritten?: (id: string) => void;
  readonly onRequest?: (id: string, map: ShardMap) => void;
}

type Attempt<T> = (known: CachedShardMap, resume: OpenAttempt | undefined) => Promise<T>;

const triesMax = 20;

const isFenced = (table: string) =>
  table === objectTable || table === versionTable || table === uploadTable;

export class ShardedTables implements Tables {
  private readonly tables: Tables;
  private readonly maps: ShardMaps;
  private readonly options: ShardedTablesOptions;

  constructor(tables: Tables, maps: ShardMaps, options: ShardedTablesOptions = {}) {
    this.tables = tables;
    this.maps = maps;
    this.options = options;
  }

  get(ref: RowRef, readOptions?: GetOptions): Promise<StoredRow | undefined> {
    if (!isFenced(ref.table)) return this.tables.get(ref, readOptions);
    return this.within(ref.partition, true, ({ map, fence }) =>
      this.tables.get(locateRow(ref, map, fence), readOptions),
    );
  }

  lookUp(ref: RowRef, readOptions?: { readonly body?: boolean }): Promise<RowLookup> {
    if (!isFenced(ref.table)) return this.tables.lookUp(ref, readOptions);
    return this.within(ref.partition, true, ({ map, fence }) =>
      this.tables.lookUp(locateRow(ref, map, fence), readOptions),
    );
  }

  put(ref: RowRef, value: RowValue, options?: WriteOptions): Promise<WriteOutcome> {
    if (!isFenced(ref.table)) return this.tables.put(ref, value, options);
    this.options.onWrite?.(ref.partition);
    return this.write(ref, value, options);
  }

  putAt(ref: RowRef, value: RowValue | undefined, options: PutAtOptions): Promise<boolean> {
    if (!isFenced(ref.table)) return this.tables.putAt(ref, value, options);
    this.options.onWrite?.(ref.partition);
    return this.writing(ref.partition, ({ map, fence }) =>
      this.tables.putAt(locateRow(ref, map, fence), value, options),
    );
  }

  delete(ref: RowRef, options?: WriteOptions): Promise<WriteOutcome> {
    if (!isFenced(ref.table)) return this.tables.delete(ref, options);
    return this.write(ref, undefined, options);
  }

  update(ref: RowRef, change: RowChange, options?: UpdateOptions): Promise<UpdateOutcome> {
    if (!isFenced(ref.table)) return this.tables.update(ref, change, options);
    this.options.onWrite?.(ref.partition);
    return this.writing(ref.partition, ({ map, fence }, resume) =>
      this.tables.update(
        locateRow(ref, map, fence),
        change,
        resume ? { ...options, resume } : options,
      ),
    );
  }

  list(request: ListRequest): Promise<ListPage> {
    const { table, partition: id, prefix } = request;
    if (!isFenced(table)) return this.tables.list(request);
    if (table === uploadTable)
      return this.within(id, true, ({ fence }) => this.tables.list({ ...request, fence }));
    // All versions of one name are stored together.
    const end = table === versionTable && prefix !== undefined ? prefix.indexOf('\0') : -1;
    const name = end < 0 ? undefined : prefix?.slice(0, end);
    return this.within(id, true, ({ map, fence }) => {
      const whole = { ...request, partition: firstPartition(id), fence };
      return this.tables.list(
        isWhole(map) ? whole : { ...whole, spread: partitionsToList(id, map, table, name) },
      );
    });
  }

  totals(table: string, partition: string): Promise<PartitionTotals> {
    if (!isFenced(table) || table === uploadTable) return this.tables.totals(table, partition);
    return this.within(partition, true, (known) => sumOf(this.tables, table, partition, known));
  }

  checkHandoffs(table: string, id: string): Promise<void> {
    return this.within(id, true, async ({ map, fence }) => {
      const { partitions, leaving } = partitionsToList(id, map, table);
      const all = [...(leaving?.partitions ?? []), ...partitions];
      await Promise.all(all.map((each) => this.tables.checkHandoffs(table, each, fence)));
    });
  }

  readonly raiseFence: Tables['raiseFence'] = (fence, over) => this.tables.raiseFence(fence, over);

  carry(request: MoveRowsRequest): Promise<MovedRowsPage> {
    return this.tables.carry(request);
  }

  private write(
    ref: RowRef,
    value: RowValue | undefined,
    input: WriteOptions | undefined,
  ): Promise<WriteOutcome> {
    return this.writing(ref.partition, ({ map, fence }, resume) => {
      const placed = locateRow(ref, map, fence);
      const options = resume ? { ...input, resume } : input;
      return value === undefined
        ? this.tables.delete(placed, options)
        : this.tables.put(placed, value, options);
    });
  }

  private writing<T>(id: string, run: Attempt<T>): Promise<T> {
    return this.maps.fences.writing(id, () => this.within(id, false, run));
  }

  private async within<T>(id: string, isRepeatable: boolean, run: Attempt<T>): Promise<T> {
    let known = this.maps.find(id) ?? (await this.maps.readCurrent(id));
    this.options.onRequest?.(id, known.map);
    let resume: OpenAttempt | undefined;
    for (let tries = 1; tries <= triesMax; tries++) {
      const { map } = known;
      try {
        const result = await run(known, resume);
        if (this.maps.isCurrent(known)) return result;
        known = await this.maps.readAgain(id);
        if (wasValid(map, known.map)) return result;
        if (!isRepeatable) throw outlived();
      } catch (error) {
        if (isRowFenced(error)) {
          if (error instanceof InterruptedWrite) resume = error.attempt;
          await this.maps.fences.catchUp(id, known.fence, epochInForceOf(error));
          known = this.maps.find(id) ?? (await this.maps.readAgain(id));
          continue;
        }
        const hasMoved = isFailure(error) && error.code === 'row-moved';
        if (!hasMoved && (this.maps.isCurrent(known) || !isRefusal(error))) throw error;
        known = await this.maps.readAgain(id);
        if (!hasMoved && wasValid(map, known.map)) throw error;
      } finally {
        if (!isRepeatable) this.options.onWritten?.(id);
      }
    }
    throw outlived();
  }
}

/** Whether an operation that no fence refused could rely on the map that it used. */
function wasValid(used: ShardMap, { epoch, fencedSince = epoch }: ShardMap): boolean {
  return fencedSince <= used.epoch + 1;
}

/** The operation changed nothing, for example because a condition failed. */
function isRefusal(error: unknown): boolean {
  if (!isFailure(error) || error.code === 'update-contended') return false;
  return error.kind === 'conflict' || error.kind === 'missing' || error.kind === 'denied';
}

function isWhole({ now, move }: ShardMap): boolean {
  return move === undefined && now.generation === 0 && now.count === 1;
}

/** Old shards are counted first, so a moving row counts twice rather than not at all. */
export async function sumOf(
  tables: Tables,
  table: string,
  id: string,
  { map, fence }: { readonly map: ShardMap; readonly fence?: Fence },
): Promise<PartitionTotals> {
  const { partitions, leaving } = partitionsToList(id, map, table);
  let rows = 0;
  let bytes = 0;
  for (const group of [leaving?.partitions ?? [], partitions]) {
    const counted = await Promise.all(group.map((each) => tables.totals(table, each, fence)));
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
