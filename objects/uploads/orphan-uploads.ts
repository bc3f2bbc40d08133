/**
 * Deletes the rows of uploads whose container is gone, and of parts whose upload is gone. A process that dies leaves such rows, as did
 * earlier versions with every deleted container, and they keep their blobs from being reclaimed.
 *
 * These rows name their owner by an id that cannot be looked up, so the search rides on the passes of reclaim, which read every row:
 *
 * 1. one pass collects the ids of the containers that have uploads, and of the uploads that have parts;
 * 2. the next strikes out each id whose own row it meets, on any device;
 * 3. the rows under the ids that remain are deleted. Reclaim frees their blobs after its grace period, unless an object refers to them.
 *
 * Invariant: an owner's row is written before any row that names it, never moves, and its id is never used again. An owner that a
 * whole pass does not meet, after an earlier pass met a row that names it, is therefore gone for good.
 */
import type { ReferringRow, RowSweep, SweepPass, Tables } from '#cluster';
import { JsonRow } from '../rows/json-row.ts';
import { listAll } from '../rows/list-all.ts';
import { containerTable, partTable, uploadTable } from '../rows/tables.ts';

/** Of each kind in one pass. */
const idsMax = 200_000;

interface Owners {
  readonly containers: Set<string>;
  readonly uploads: Set<string>;
}

const noOwners = (): Owners => ({ containers: new Set(), uploads: new Set() });
const uploadIdOf = (sort: string): string => sort.slice(sort.lastIndexOf('\0') + 1);

export class OrphanUploads implements RowSweep {
  private readonly tables: Tables;
  /** Named by rows that were met since the last pass began. */
  private named = noOwners();

  constructor(tables: Tables) {
    this.tables = tables;
  }

  begin(): SweepPass {
    const missing = this.named;
    this.named = noOwners();
    return { see: (row) => this.see(row, missing), sweep: (rest) => this.sweep(missing, rest) };
  }

  private see({ table, partition, sort, meta }: ReferringRow, missing: Owners): void {
    const { named } = this;
    if (table === containerTable) missing.containers.delete(new JsonRow('c', meta).text('id'));
    else if (table === uploadTable) {
      missing.uploads.delete(uploadIdOf(sort));
      if (named.containers.size < idsMax) named.containers.add(partition);
    } else if (table === partTable && named.uploads.size < idsMax) named.uploads.add(partition);
  }

  private async sweep(missing: Owners, rest: () => Promise<void>): Promise<void> {
    for (const id of missing.containers)
      for await (const sort of this.deleteRows(uploadTable, id)) {
        missing.uploads.add(uploadIdOf(sort));
        await rest();
      }
    for (const id of missing.uploads)
      for await (const _ of this.deleteRows(partTable, id)) await rest();
  }

  /** Yields the sort key of each row that it has deleted. */
  private async *deleteRows(table: string, partition: string): AsyncGenerator<string> {
    for await (const { sort } of listAll(this.tables, { table, partition })) {
      await this.tables.delete({ table, partition, sort });
      yield sort;
    }
  }
}
