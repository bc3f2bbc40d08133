/**
 * The versions of one name. Its *head* is its row in the object table, and holds the top entry and
 * the last change's effect on other versions (`pending`). A name whose top entry is not an object
 * has a head only until that change is finished.
 *
 * Invariant: the head is read before the version table and overlaid on it. In the other order, a
 * version that moves from the head to the table between the reads would be missed.
 */

import { randomHex } from '#common';
import type { RowLookup } from '#quorum';
import { sameVersion, type Version } from '#wire';
import type { ObjectContext } from '../context.ts';
import { hasImport } from '../import/import-service.ts';
import { isExpired } from '../live-rows.ts';
import type { ObjectInfo, ObjectRef } from '../object-service.ts';
import { listAll } from '../rows/list-all.ts';
import { objectRef, versionRef, versionTable } from '../rows/tables.ts';
import { isOrder, orderOf, orderTimeUs } from '../rows/version-block.ts';
import type { SharedScans } from './shared-scans.ts';
import { applyPendingChange, nullOrderOf, toVersionRow, type VersionRow } from './version-rows.ts';

export class NameVersions {
  readonly context: ObjectContext;
  readonly ref: ObjectRef;
  readonly lookup: RowLookup;
  readonly head: VersionRow | undefined;
  /** The row version of the head or of its tombstone. It rises with each change of the name. */
  readonly stamp: Version | undefined;
  readonly readMs: number;
  /** The table was read, which may show later changes than the head does. */
  hasReadTable = false;
  /** The change for which the head was read has already lost against a concurrent change. */
  hasLost = false;
  /** Set where many names are likely to scan at once. */
  scans: SharedScans | undefined;
  private newestRow: Promise<VersionRow | undefined> | undefined;

  constructor(context: ObjectContext, ref: ObjectRef, lookup: RowLookup, readMs: number) {
    this.context = context;
    this.ref = ref;
    this.lookup = lookup;
    this.head = lookup.row && toVersionRow(lookup.row);
    this.stamp = lookup.row?.version ?? lookup.deletedAs;
    this.readMs = readMs;
  }

  static async read(context: ObjectContext, ref: ObjectRef, body: boolean): Promise<NameVersions> {
    const readMs = context.clock.monotonicMs();
    const lookup = await context.tables.lookUp(objectRef(ref.container, ref.name), { body });
    return new NameVersions(context, ref, lookup, readMs);
  }

  /** False when the name has been changed since the head was read. */
  async isUnchanged(): Promise<boolean> {
    return sameVersion((await NameVersions.read(this.context, this.ref, false)).stamp, this.stamp);
  }

  /** The current object, unless it has expired. */
  get live(): ObjectInfo | undefined {
    const { head } = this;
    return head?.version.kind === 'object' && !isExpired(this.context, head.info)
      ? head.info
      : undefined;
  }

  /** The current object, or the delete marker or absence in its place. */
  async top(): Promise<VersionRow | undefined> {
    if (this.head === undefined) return await this.newest();
    return this.head.version.kind === 'none' ? undefined : this.head;
  }

  /** The top entry, unless an older version was made current again. */
  newest(): Promise<VersionRow | undefined> {
    if (this.head !== undefined && this.head.version.restored !== true) return this.top();
    this.newestRow ??= this.first(() => true);
    return this.newestRow;
  }

  /** Includes the inline body, for the head only if it was read with its body. */
  async at(order: string): Promise<VersionRow | undefined> {
    if (this.head?.version.order === order) return await this.top();
    this.hasReadTable = true;
    const row = versionRef(this.ref.container, this.ref.name, order);
    const stored = await this.context.tables.get(row, { body: true });
    return stored && applyPendingChange(this.head, stored);
  }

  /** Undefined when the version has been deleted since it was listed. */
  async withBody(row: VersionRow): Promise<VersionRow | undefined> {
    return row.stored.bodyLength > 0 ? await this.at(row.version.order) : row;
  }

  /** Finds an object or a delete marker by its public version ID. */
  async find(versionId: string): Promise<VersionRow | undefined> {
    const order = versionId === 'null' ? nullOrderOf(await this.top()) : versionId;
    const row = order !== undefined && isOrder(order) ? await this.at(order) : undefined;
    if (row === undefined && versionId !== 'null' && hasImport(this.ref.container)) {
      const imported = await this.first(({ version }) => version.foreignId === versionId);
      return imported && (await this.withBody(imported));
    }
    // An imported version's order is not its ID.
    if ((row?.version.foreignId ?? versionId) !== versionId) return undefined;
    return row?.version.kind === 'absence' ? undefined : row;
  }

  async first(matches: (row: VersionRow) => boolean): Promise<VersionRow | undefined> {
    for await (const row of this.all()) if (matches(row)) return row;
    return undefined;
  }

  /**
   * All entries newest first, or the entries newer than an order, nearest first. Table rows have no
   * body.
   */
  async *all(newerThan?: string): AsyncIterable<VersionRow> {
    const { context, ref, head } = this;
    const isBefore = (a: string, b: string) => (newerThan === undefined ? a < b : a > b);
    const matches = ({ version }: VersionRow) =>
      version.kind !== 'none' && (newerThan === undefined || version.order < newerThan);
    let waiting = head !== undefined && matches(head) ? head : undefined;
    const from = newerThan && { from: `${ref.name}\0${newerThan}`, reverse: true };
    this.hasReadTable = true;
    const range = { ...tableOf(ref), ...from };
    const shared = from ? undefined : this.scans && (await this.scans.rowsOf(context.tables, ref));
    const rows = shared ?? listAll(context.tables, range, from ? undefined : this.newestKey);
    for await (const stored of rows) {
      const row = applyPendingChange(head, stored);
      if (row === undefined || !matches(row) || row.version.order === head?.version.order) continue;
      if (waiting !== undefined && isBefore(waiting.version.order, row.version.order)) {
        yield waiting;
        waiting = undefined;
      }
      yield row;
    }
    if (waiting !== undefined) yield waiting;
  }

  /** The head's key in the table if no row is newer, so that tombstones above it are skipped. */
  private get newestKey(): string | undefined {
    const version = this.head?.version;
    if (version?.kind !== 'object' || version.restored || version.legacy) return undefined;
    return versionRef(this.ref.container, this.ref.name, version.order).sort;
  }

  /** The order for a new entry: newer than all other entries, whatever the clock shows. */
  async nextOrder(): Promise<string> {
    const { clock, random } = this.context;
    const newest = await this.newest();
    const afterUs = newest === undefined ? 0 : orderTimeUs(newest.version.order) + 1;
    return orderOf(Math.max(clock.latestUs(), afterUs), randomHex(random, 10).slice(1));
  }
}

/** The name's rows in the version table. */
export function tableOf({ container, name }: ObjectRef) {
  return { table: versionTable, partition: container.id, prefix: `${name}\0` };
}
