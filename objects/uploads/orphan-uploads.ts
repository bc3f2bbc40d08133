/**
 * Deletes upload rows without a container, and part rows without an upload. Crashes and earlier
 * releases leave such rows, and they keep their blobs from being collected.
 *
 * The rows name their owner by an ID that cannot be looked up, so garbage collection, which reads
 * every row, finds the missing owners. It frees the blobs after its grace period.
 *
 * Invariant: an owner's row is written before any row that names the owner, never moves, and its ID
 * is never reused. So an owner is deleted for good if one pass finds a row that names it, and a
 * later pass does not find the owner.
 */
import type { OwnerRecorder, ReferringRow, RowSweep, Tables } from '#quorum';
import { JsonRow } from '../rows/json-row.ts';
import { listAll } from '../rows/list-all.ts';
import { containerTable, partTable, uploadTable } from '../rows/tables.ts';

/** An owner's key is its ID after one of these letters. */
const [ofContainer, ofUpload] = ['c', 'u'];

const uploadIdOf = (sort: string): string => sort.slice(sort.lastIndexOf('\0') + 1);

export class OrphanUploads implements RowSweep {
  private readonly tables: Tables;

  constructor(tables: Tables) {
    this.tables = tables;
  }

  see({ table, partition, sort, meta }: ReferringRow, notes: OwnerRecorder): void {
    if (table === containerTable) notes.found(ofContainer + new JsonRow('c', meta).text('id'));
    else if (table === partTable) notes.named(ofUpload + partition);
    else if (table === uploadTable) {
      notes.found(ofUpload + uploadIdOf(sort));
      notes.named(ofContainer + partition);
    }
  }

  async sweep(key: string, rest: () => Promise<void>): Promise<void> {
    const table = key.startsWith(ofContainer) ? uploadTable : partTable;
    const partition = key.slice(1);
    for await (const { sort } of listAll(this.tables, { table, partition })) {
      await this.tables.delete({ table, partition, sort });
      if (table === uploadTable) await this.sweep(ofUpload + uploadIdOf(sort), rest);
      await rest();
    }
  }
}
