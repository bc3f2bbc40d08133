/** The change feed of a device in memory. */
import { type ChangedRow, type FeedPage, type FeedRequest, isFeedTable } from '#wire';

export class MemoryFeed {
  private id = '';
  private trimmed = 0;
  private changes: ChangedRow[] = [];

  add({ key: { fence: _, ...key }, version }: ChangedRow): void {
    if (this.id !== '' && isFeedTable(key.table)) this.changes.push({ key, version });
  }

  read({ newId, trim, after, limit }: FeedRequest): FeedPage {
    this.id ||= newId;
    this.trimmed += this.changes.splice(0, this.indexOf(trim) ?? 0).length;
    const from = this.indexOf(after);
    const changes = this.changes.slice(from ?? 0, (from ?? 0) + limit);
    const cursor = `${this.id} ${this.trimmed + (from ?? 0) + changes.length}`;
    return { changes, cursor, more: changes.length === limit, hasGap: from === undefined };
  }

  stop(): void {
    [this.id, this.changes] = ['', []];
  }

  private indexOf(cursor: string): number | undefined {
    const [id, position] = cursor.split(' ');
    const index = Number(position) - this.trimmed;
    return id === this.id && index >= 0 ? index : undefined;
  }
}
