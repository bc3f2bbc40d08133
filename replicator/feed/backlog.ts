/** The names that wait for one destination. It has one row for each name, so it cannot outgrow the container and its deletions. */
import type { PartitionTotals, StoredRow } from '#cluster';
import type { Container, ObjectContext } from '#objects';
import { listAll, objectRef } from '#objects/for-replicator';
import { sameVersion } from '#wire';
import { backlogOf, backlogRow } from './feed-rows.ts';

const never = Number.POSITIVE_INFINITY;

export class Backlog {
  /** No row has waited since before this time; infinite when there is none. */
  sinceUs: number;
  totals: PartitionTotals = { rows: 0, bytes: 0 };
  private readonly context: ObjectContext;
  private readonly container: Container;
  private readonly rows: { readonly table: string; readonly partition: string };
  /** The same, of the rows that were added during the present pass. */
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
    await tables.update({ ...this.rows, sort: name }, merge, { wasRead: true });
    this.sinceUs = Math.min(this.sinceUs, sinceUs);
    this.addedSinceUs = Math.min(this.addedSinceUs, sinceUs);
  }

  /** For a name that was sent after `row` was read. The row stays if the name has been added again, but no longer counts from its old time. */
  async remove(row: StoredRow, sentThroughUs: number): Promise<void> {
    const change = (present: StoredRow | undefined) =>
      present === undefined || sameVersion(present.version, row.version)
        ? 'delete'
        : backlogRow.encode({ sinceUs: sentThroughUs }, present.bytes);
    await this.context.tables.update({ ...this.rows, sort: row.sort }, change, {
      wasRead: true,
      frees: true,
    });
  }

  async count(): Promise<void> {
    this.totals = await this.context.tables.totals(this.rows.table, this.rows.partition);
  }

  /** A pass that reaches the end determines `sinceUs`. Rows that it has yielded count until the next pass no longer finds them. */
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
