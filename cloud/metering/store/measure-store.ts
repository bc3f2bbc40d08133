/**
 * Stores measures in the cluster's rows, by series group, day and part. An append is a
 * compare-and-set of its day's last part, so late and concurrent writes are not lost.
 */
import { LRUCache } from 'lru-cache';
import { upToEntries } from '#common/memory/cache-limit';
import type { Rows } from '#quorum';
import {
  appendMax,
  appendToBlock,
  blockOf,
  dayUs,
  emptyBlock,
  encodeMeasures,
  type Measure,
  packedBlock,
  rowOf,
} from './block.ts';
import type { PartSource } from './measure-reader.ts';
import { dayOf, lastPart, nameOf, pageRows, parsePartKey, refOf, table } from './parts.ts';
import { deleteRows, expire, type Retention } from './retention.ts';

const partsKnownMax = 20_000;

export class MeasureStore {
  private readonly tables: Rows;
  private readonly retention: Retention | undefined;
  private readonly parts = new LRUCache<string, number>(upToEntries(partsKnownMax));

  /** Without `retention`, measures never expire. */
  constructor(tables: Rows, retention?: Retention) {
    this.tables = tables;
    this.retention = retention;
  }

  readonly source: PartSource = {
    listParts: async (partition, listing) => {
      const { entries, more } = await this.tables.list({
        table,
        partition,
        ...listing,
        limit: pageRows,
      });
      return { sorts: entries.flatMap(({ row }) => row?.sort ?? []), more };
    },
    readPart: async (partition, sort) => {
      const row = await this.tables.get({ table, partition, sort }, { body: true });
      // Copied, because a view would send its whole underlying buffer to the other thread.
      return row && { meta: new Uint8Array(row.meta), body: new Uint8Array(row.body ?? []) };
    },
  };

  /** Durable on return, and idempotent. Times range from 0 to `timeUsMax`. */
  async append(group: string, measures: readonly Measure[]): Promise<void> {
    const days = [...Map.groupBy(measures, ({ timeUs }) => dayOf(timeUs))].sort(
      ([a], [b]) => a - b,
    );
    for (const [day, ofDay] of days) {
      // Expiry runs once per request, however many days it writes.
      const expires = day === days.at(-1)?.[0];
      for (let at = 0; at < ofDay.length; at += appendMax)
        await this.appendTo(group, day, ofDay.slice(at, at + appendMax), expires);
    }
  }

  async purge(group: string): Promise<void> {
    await deleteRows(this.tables, group);
  }

  private async appendTo(
    group: string,
    day: number,
    measures: readonly Measure[],
    expires: boolean,
  ): Promise<void> {
    const key = `${group}/${day}`;
    const originUs = day * dayUs;
    const loose = encodeMeasures(measures, originUs);
    let part = this.parts.get(key) ?? (await this.beginDay(group, day, expires));
    for (;;) {
      let full = false;
      await this.tables.update(refOf(group, day, part), (present) => {
        const block = present === undefined ? emptyBlock : blockOf(present);
        full = block.full;
        return full ? 'keep' : rowOf(appendToBlock(block, loose, originUs));
      });
      this.parts.set(key, part);
      if (!full) return;
      part += 1;
    }
  }

  /** Returns the day's last part. A new day expires old days and compresses the previous one. */
  private async beginDay(group: string, day: number, expires: boolean): Promise<number> {
    const { entries } = await this.tables.list({
      table,
      partition: group,
      reverse: true,
      limit: 1,
      marker: nameOf(day, lastPart),
    });
    const sort = entries[0]?.row?.sort;
    if (sort === undefined) return 0;
    const last = parsePartKey(sort);
    if (last.day === day) return last.part;
    // Before any write, so that it frees space on a full device too.
    if (expires && this.retention !== undefined) await expire(this.tables, group, this.retention);
    const originUs = last.day * dayUs;
    await this.tables.update(refOf(group, last.day, last.part), (present) => {
      const block = present === undefined ? emptyBlock : blockOf(present);
      return block.loose.length === 0 ? 'keep' : rowOf(packedBlock(block, originUs));
    });
    return 0;
  }
}
