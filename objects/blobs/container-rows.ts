/**
 * Reads a container's rows in the order in which blob references move, for garbage collection: the
 * object table before the version table, and each range of keys in one generation of shards after
 * another.
 *
 * Invariant: a reference is on a quorum in its new row before it leaves the old one, and the new
 * row is later in this order. A version that becomes current again keeps its noncurrent row.
 */
import type { MovingRows, MovingRowsPage, ReferringRow, Tables } from '#quorum';
import { JsonRow } from '../rows/json-row.ts';
import { containerTable, objectTable, versionTable } from '../rows/tables.ts';
import {
  decodeShardRow,
  firstPartition,
  partitionsOf,
  type ShardSet,
  shardMapRef,
  unshardedMap,
} from '../shards/shard-map.ts';

/** An index into `tablesInOrder`, and the last sort key that was read in that table. */
type Position = readonly [table: number, after?: string];

interface Range {
  readonly rows: readonly ReferringRow[];
  /** The last sort key of the range. Undefined at the end of the table. */
  readonly through: string | undefined;
}

const tablesInOrder = [objectTable, versionTable];
const pageRows = 1000;

export class ContainerRows implements MovingRows {
  private readonly tables: Tables;

  /** `tables` addresses shards, and not containers. */
  constructor(tables: Tables) {
    this.tables = tables;
  }

  scopeOf({ table, meta }: ReferringRow): string | undefined {
    return table === containerTable ? new JsonRow('c', meta).text('id') : undefined;
  }

  async *read(id: string, cursor: string | undefined): AsyncIterable<MovingRowsPage> {
    let [index, after]: Position = cursor === undefined ? [0] : JSON.parse(cursor);
    for (let table = tablesInOrder[index]; table !== undefined; table = tablesInOrder[index]) {
      const { rows, through } = await this.readRange(id, table, after);
      after = through;
      if (after === undefined) index += 1;
      yield { rows, cursor: JSON.stringify(after === undefined ? [index] : [index, after]) };
    }
  }

  /**
   * The map names a generation before any row is written to it. So if there is no generation after
   * those that were read, no row of the range has moved on. The caller does not pause within a
   * range, which therefore takes far less time than a resharding.
   */
  private async readRange(id: string, table: string, after: string | undefined): Promise<Range> {
    const pages: (readonly ReferringRow[])[] = [];
    let through: string | undefined;
    for (let next = 0; ;) {
      const sets = (await this.setsOf(id)).filter(({ generation }) => generation >= next);
      if (sets.length === 0) return { rows: pages.flat(), through };
      for (const set of sets) {
        const page = await this.tables.list({
          table,
          partition: firstPartition(id),
          spread: { partitions: partitionsOf(id, set) },
          limit: pageRows,
          skippedMax: pageRows,
          ...(after === undefined ? {} : { marker: after }),
          ...(through === undefined ? {} : { endMarker: `${through}\0` }),
        });
        const rows = page.entries.flatMap(({ row }) => row ?? []);
        pages.push(rows.map(({ sort, meta }) => ({ table, partition: id, sort, meta })));
        if (page.more) through = page.stoppedAfter ?? rows.at(-1)?.sort;
        next = set.generation + 1;
      }
    }
  }

  /**
   * The shard sets, oldest first. Rows of a generation that the map no longer names are never moved
   * or read.
   */
  private async setsOf(id: string): Promise<readonly ShardSet[]> {
    const row = await this.tables.get(shardMapRef(id));
    const { left, now, move } = row === undefined ? unshardedMap : decodeShardRow(row).map;
    return [...left, now, ...(move === undefined ? [] : [move.to])];
  }
}
