/** The stored names that wait for one destination. One row per name bounds its size. */

import type { Container, ObjectContext } from '#objects';
import { listAll, objectRef } from '#objects/for-replicator';
import type { PartitionTotals, StoredRow } from '#quorum';
import { sameVersion } from '#wire';
import { backlogOf, backlogRow } from './feed-rows.ts';

const never = Number.POSITIVE_INFINITY;

export class Backlog {
  /** A lower bound on the waiting time of all rows. Infinite if there are none. */
  sinceUs: number;
  totals: PartitionTotals = { rows: 0, bytes: 0 };
  private readonly context: ObjectContext;
  private readonly container: Container;
  private readonly rows: { readonly table: string; readonly partition: string };
  /** Like `sinceUs`, for the rows that were added during the current pass. */
  private addedSinceUs = never;

  constructor(
    context: ObjectContext,
    job: { readonly id: string; readonly container: Container; readonly throughUs: number },
  ) {
    this.context = context;
    this.container = job.container;
    this.rows = backlogOf(job.id);
    this.sinceUs = job.throughUs;
  }

  get isEmpty(): boolean {
    return this.sinceUs === never;
  }

  async add(name: string, sinceUs: number): Promise<void> {
    const { tables } = this.context;
    const object = await tables.get(objectRef(this.container, name));
    const merge = (row: StoredRow | undefined) => {
      const earlierUs = row === undefined ? never : backlogRow.decode(row).sinceUs;
      return backlogRow.encode({ sinceUs: Math.min(sinceUs, earlierUs) }, object?.bytes);
    };
    await tables.update({ ...this.rows, sort: name }, merge);
    this.sinceUs = Math.min(this.sinceUs, sinceUs);
    this.addedSinceUs = Math.min(this.addedSinceUs, sinceUs);
  }

  /** Removes a sent name. If it was added again meanwhile, only its time is advanced. */
  async remove(row: StoredRow, sentThroughUs: number): Promise<void> {
    const change = (present: StoredRow | undefined) =>
      present === undefined || sameVersion(present.version, row.version)
        ? 'delete'
        : backlogRow.encode({ sinceUs: sentThroughUs }, present.bytes);
    await this.context.tables.update({ ...this.rows, sort: row.sort }, change, {
      frees: true,
    });
  }

  async count(): Promise<void> {
    this.totals = await this.context.tables.totals(this.rows.table, this.rows.partition);
  }

  /** A complete pass recomputes `sinceUs`. Yielded rows count until the next pass. */
  async *pass(): AsyncIterable<StoredRow> {
    this.addedSinceUs = never;
    let oldestUs = never;
    for await (const row of listAll(this.context.tables, this.rows)) {
      oldestUs = Math.min(oldestUs, backlogRow.decode(row).sinceUs);
      yield row;
    }
    this.sinceUs = Math.min(oldestUs, this.addedSinceUs);
    if (this.isEmpty) this.totals = { rows: 0, bytes: 0 };
  }
}
