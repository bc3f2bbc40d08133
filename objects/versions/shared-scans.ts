/**
 * One scan of the version table for names that are deleted together. A container has one such scan
 * at a time, and the names that arrive meanwhile share the next scan. A scan reads a bounded number
 * of rows and tombstones, so the names beyond its end must scan by themselves.
 *
 * Invariant: a name joins only a scan that has not begun, so its head was read before the table.
 */
import { compareUtf8, isFailure } from '#common';
import type { ListPage, StoredRow, Tables } from '#quorum';
import type { ObjectRef } from '../object-service.ts';
import { versionTable } from '../rows/tables.ts';

interface Batch {
  readonly names: string[];
  readonly page: Promise<ListPage>;
  hasBegun: boolean;
}

const rowsPerName = 4;
const rowsMax = 1_000;

export class SharedScans {
  /** The latest batch, by container ID. */
  private readonly latest = new Map<string, Batch>();

  /** All of the name's rows, or undefined if it needs a scan of its own. */
  async rowsOf(tables: Tables, { container, name }: ObjectRef): Promise<StoredRow[] | undefined> {
    // A range of names would be scanned in every shard.
    if (container.shards !== 1) return undefined;
    const latest = this.latest.get(container.id);
    const batch = latest?.hasBegun === false ? latest : this.follow(tables, container.id, latest);
    batch.names.push(name);
    try {
      return rowsIn(await batch.page, name);
    } catch (error) {
      // The cause may be another name's row.
      if (isFailure(error, 'corrupt')) return undefined;
      throw error;
    }
  }

  private follow(tables: Tables, id: string, previous: Batch | undefined): Batch {
    const page = Promise.allSettled([previous?.page])
      .then(() => {
        batch.hasBegun = true;
        return scan(tables, id, batch.names.toSorted(compareUtf8));
      })
      .finally(() => {
        if (this.latest.get(id) === batch) this.latest.delete(id);
      });
    const batch: Batch = { names: [], page, hasBegun: false };
    this.latest.set(id, batch);
    return batch;
  }
}

function scan(tables: Tables, id: string, names: readonly string[]): Promise<ListPage> {
  return tables.list({
    table: versionTable,
    partition: id,
    from: `${names[0]}\0`,
    endMarker: endOf(names.at(-1) ?? ''),
    limit: Math.min(rowsMax, rowsPerName * names.length),
    skippedMax: 1,
    isDense: true,
  });
}

function rowsIn({ entries, more, stoppedAfter }: ListPage, name: string): StoredRow[] | undefined {
  const last = stoppedAfter ?? entries.at(-1)?.row?.sort ?? '';
  if (more && compareUtf8(last, endOf(name)) < 0) return undefined;
  const prefix = `${name}\0`;
  return entries.flatMap(({ row }) => (row?.sort.startsWith(prefix) ? row : []));
}

/** A key that sorts after the name's rows, and before those of every later name. */
const endOf = (name: string): string => `${name}\x01`;
