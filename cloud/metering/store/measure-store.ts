/**
 * Measures in the cluster's rows: by group (series that are written together), day, and part of the day.
 *
 * An append changes the last part of its day by compare-and-set, so measures come late, out of order and from several processes without
 * getting lost; a part that is full is packed in the same step, and the next one begun.
 */
import { LRUCache } from 'lru-cache';
import type { Tables } from '#cluster';
import {
  appendMax,
  type Block,
  blockOf,
  dayUs,
  emptyBlock,
  inOrder,
  looseOf,
  type Measure,
  packedBlock,
  pointsIn,
  rowOf,
  withLoose,
} from './block.ts';
import type { Points } from './columns.ts';
import { dayOf, lastPart, nameOf, pageRows, placeOf, refOf, table, timeUsMax } from './parts.ts';
import { deleteRows, expire, type Retention } from './retention.ts';
import type { Value } from './varints.ts';

export interface MeasureRange {
  readonly fromUs: number;
  /** Exclusive. */
  readonly toUs: number;
}

interface Part {
  readonly day: number;
  readonly sort: string;
}

const partsKnownMax = 20_000;
const readsAtOnce = 8;

export class MeasureStore {
  private readonly tables: Tables;
  private readonly retention: Retention | undefined;
  /** Where the last append of a day went. */
  private readonly parts = new LRUCache<string, number>({ max: partsKnownMax });

  /** Without `retention` measures are kept for good. */
  constructor(tables: Tables, retention?: Retention) {
    this.tables = tables;
    this.retention = retention;
  }

  /** On disk when this ends. The same measures again change nothing. Times are from 0 to `timeUsMax`. */
  async append(group: string, measures: readonly Measure[]): Promise<void> {
    const days = [...Map.groupBy(measures, ({ timeUs }) => dayOf(timeUs))].sort(
      ([a], [b]) => a - b,
    );
    for (const [day, ofDay] of days) {
      // Once for a request, however many days it loads.
      const expires = day === days.at(-1)?.[0];
      for (let at = 0; at < ofDay.length; at += appendMax)
        await this.appendTo(group, day, ofDay.slice(at, at + appendMax), expires);
    }
  }

  /** Day by day in the order of time, whole days: the first and the last may have more than was asked for. */
  async *days(
    group: string,
    range: MeasureRange,
    series: ReadonlySet<number>,
  ): AsyncIterable<ReadonlyMap<number, Points>> {
    let open: { readonly day: number; readonly parts: Map<number, Points>[] } | undefined;
    for await (const { day, block } of this.blocks(group, range)) {
      if (open !== undefined && open.day !== day) yield joined(open.parts);
      if (open?.day !== day) open = { day, parts: [] };
      open.parts.push(pointsIn(block, day * dayUs, series));
    }
    if (open !== undefined) yield joined(open.parts);
  }

  /** Time of the newest measure of a series up to `untilUs`; undefined when there is none. */
  async newest(group: string, series: number, untilUs = timeUsMax): Promise<number | undefined> {
    const wanted = new Set([series]);
    let newest: number | undefined;
    for await (const { day, sort } of this.names(group, { fromUs: 0, toUs: untilUs + 1 }, true)) {
      // Parts of one day overlap; those of earlier days hold nothing newer.
      if (newest !== undefined && day < dayOf(newest)) break;
      const points = pointsIn(await this.block(group, sort), day * dayUs, wanted).get(series);
      const last = points?.times.findLast((timeUs) => timeUs <= untilUs);
      if (last !== undefined) newest = Math.max(newest ?? last, last);
    }
    return newest;
  }

  /** Which of these series have a measure in the range. Reads from the newest part backwards, until it has seen them all. */
  async seriesWithin(
    group: string,
    range: MeasureRange,
    series: ReadonlySet<number>,
  ): Promise<ReadonlySet<number>> {
    const unseen = new Set(series);
    for await (const { day, sort } of this.names(group, range, true)) {
      for (const [id, { times }] of pointsIn(await this.block(group, sort), day * dayUs, unseen))
        if (times.some((timeUs) => timeUs >= range.fromUs && timeUs < range.toUs))
          unseen.delete(id);
      if (unseen.size === 0) break;
    }
    return new Set([...series].filter((id) => !unseen.has(id)));
  }

  /** All of a group; may be repeated. */
  async forget(group: string): Promise<void> {
    await deleteRows(this.tables, group);
  }

  /** The parts of the days that the range touches. */
  private async *names(
    group: string,
    { fromUs, toUs }: MeasureRange,
    reverse = false,
  ): AsyncIterable<Part> {
    const [first, last] = [dayOf(Math.max(fromUs, 0)), dayOf(Math.min(toUs - 1, timeUsMax))];
    if (first > last) return;
    // Both are exclusive: a day's number alone sorts before its parts.
    const [low, high] = [nameOf(first, 0).slice(0, 6), nameOf(last + 1, 0)];
    const request = { table, partition: group, reverse, endMarker: reverse ? low : high };
    for (let marker = reverse ? high : low; ; ) {
      const { entries, more } = await this.tables.list({ ...request, marker, limit: pageRows });
      for (const { row } of entries) {
        if (row === undefined) continue;
        marker = row.sort;
        const { day } = placeOf(row.sort);
        // Earlier versions stored days beyond `timeUsMax`, whose longer names sort among the others.
        if (day <= last) yield { day, sort: row.sort };
      }
      if (!more) return;
    }
  }

  /** A part that has expired since it was listed is empty. */
  private async block(group: string, sort: string): Promise<Block> {
    const row = await this.tables.get({ table, partition: group, sort }, { body: true });
    return row === undefined ? emptyBlock : blockOf(row);
  }

  private async *blocks(
    group: string,
    range: MeasureRange,
  ): AsyncIterable<{ readonly day: number; readonly block: Block }> {
    const waiting: Part[] = [];
    const read = () =>
      Promise.all(
        waiting
          .splice(0)
          .map(async ({ day, sort }) => ({ day, block: await this.block(group, sort) })),
      );
    for await (const part of this.names(group, range))
      if (waiting.push(part) === readsAtOnce) yield* await read();
    yield* await read();
  }

  private async appendTo(
    group: string,
    day: number,
    measures: readonly Measure[],
    expires: boolean,
  ): Promise<void> {
    const key = `${group}/${day}`;
    const originUs = day * dayUs;
    const loose = looseOf(measures, originUs);
    let part = this.parts.get(key) ?? (await this.beginDay(group, day, expires));
    for (;;) {
      let full = false;
      await this.tables.update(
        refOf(group, day, part),
        (present) => {
          const block = present === undefined ? emptyBlock : blockOf(present);
          full = block.full;
          return full ? 'keep' : rowOf(withLoose(block, loose, originUs));
        },
        { body: true },
      );
      this.parts.set(key, part);
      if (!full) return;
      part += 1;
    }
  }

  /** The day's last part. Where there is none, old days expire, and the day before is packed. */
  private async beginDay(group: string, day: number, expires: boolean): Promise<number> {
    const { entries } = await this.tables.list({
      ...{ table, partition: group, reverse: true, limit: 1 },
      marker: nameOf(day, lastPart),
    });
    const sort = entries[0]?.row?.sort;
    if (sort === undefined) return 0;
    const last = placeOf(sort);
    if (last.day === day) return last.part;
    // Before any write, so that it frees space on a full device too.
    if (expires && this.retention !== undefined) await expire(this.tables, group, this.retention);
    const originUs = last.day * dayUs;
    await this.tables.update(
      refOf(group, last.day, last.part),
      (present) => {
        const block = present === undefined ? emptyBlock : blockOf(present);
        return block.loose.length === 0 ? 'keep' : rowOf(packedBlock(block, originUs));
      },
      { body: true },
    );
    return 0;
  }
}

/** Parts of one day as one; of equal times the later part has the last word. */
function joined(parts: readonly ReadonlyMap<number, Points>[]): ReadonlyMap<number, Points> {
  const [only] = parts;
  if (parts.length === 1 && only !== undefined) return only;
  const all = new Map<number, { times: number[]; values: Value[] }>();
  for (const part of parts)
    for (const [series, points] of part) {
      const known = all.get(series) ?? { times: [], values: [] };
      known.times = known.times.concat(points.times);
      known.values = known.values.concat(points.values);
      all.set(series, known);
    }
  return new Map([...all].map(([series, points]) => [series, inOrder(points)]));
}
