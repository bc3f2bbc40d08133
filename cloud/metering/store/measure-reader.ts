/** Reads measures from parts, under a budget. Only its source accesses the cluster. */
import { Buffer } from 'node:buffer';
import type { Budget } from '#common';
import { costs } from '../work/costs.ts';
import { type Block, blockOf, dayUs, emptyBlock, inOrder, pointsIn } from './block.ts';
import type { Points } from './columns.ts';
import { dayOf, nameOf, parsePartKey, timeUsMax } from './parts.ts';
import type { Value } from './varints.ts';

export interface MeasureRange {
  readonly fromUs: number;
  /** Exclusive. */
  readonly toUs: number;
}

/** Both markers are exclusive. */
export interface PartListing {
  readonly marker: string;
  readonly endMarker: string;
  readonly reverse: boolean;
}

export interface PartSource {
  listParts(
    group: string,
    listing: PartListing,
  ): Promise<{ readonly sorts: readonly string[]; readonly more: boolean }>;
  readPart(
    group: string,
    sort: string,
  ): Promise<{ readonly meta: Uint8Array; readonly body: Uint8Array } | undefined>;
}

interface Part {
  readonly day: number;
  readonly sort: string;
}

const readsAtOnce = 8;
const pointBytes = 16;

export class MeasureReader {
  readonly budget: Budget;
  private readonly source: PartSource;

  constructor(source: PartSource, budget: Budget) {
    this.source = source;
    this.budget = budget;
  }

  /** Yields whole days in order, so the first and last may extend beyond the range. */
  async *days(
    group: string,
    range: MeasureRange,
    series: ReadonlySet<number>,
  ): AsyncIterable<ReadonlyMap<number, Points>> {
    let open: { readonly day: number; readonly parts: Map<number, Points>[] } | undefined;
    let heldBytes = 0;
    for await (const { day, block } of this.blocks(group, range)) {
      if (open?.day !== day) {
        if (open !== undefined) yield joined(open.parts);
        this.budget.release(heldBytes);
        heldBytes = 0;
        open = { day, parts: [] };
      }
      const points = pointsIn(block, day * dayUs, series, this.budget);
      for (const { times } of points.values()) {
        this.budget.charge(0, times.length * pointBytes);
        heldBytes += times.length * pointBytes;
      }
      open.parts.push(points);
    }
    if (open !== undefined) yield joined(open.parts);
    this.budget.release(heldBytes);
  }

  /** The time of a series' newest measure up to `untilUs`, if there is one. */
  async newest(group: string, series: number, untilUs = timeUsMax): Promise<number | undefined> {
    const selected = new Set([series]);
    let newest: number | undefined;
    for await (const part of this.names(group, { fromUs: 0, toUs: untilUs + 1 }, true)) {
      // Parts of one day overlap; those of earlier days hold nothing newer.
      if (newest !== undefined && part.day < dayOf(newest)) break;
      const points = (await this.points(group, part, selected)).get(series);
      const last = points?.times.findLast((timeUs) => timeUs <= untilUs);
      if (last !== undefined) newest = Math.max(newest ?? last, last);
    }
    return newest;
  }

  /** The series with a measure in the range. Reads newest first, until all have been seen. */
  async seriesWithin(
    group: string,
    range: MeasureRange,
    series: ReadonlySet<number>,
  ): Promise<ReadonlySet<number>> {
    const unseen = new Set(series);
    for await (const part of this.names(group, range, true)) {
      for (const [id, { times }] of await this.points(group, part, unseen))
        if (times.some((timeUs) => timeUs >= range.fromUs && timeUs < range.toUs))
          unseen.delete(id);
      if (unseen.size === 0) break;
    }
    return new Set([...series].filter((id) => !unseen.has(id)));
  }

  private async *names(
    group: string,
    { fromUs, toUs }: MeasureRange,
    reverse = false,
  ): AsyncIterable<Part> {
    const [first, last] = [dayOf(Math.max(fromUs, 0)), dayOf(Math.min(toUs - 1, timeUsMax))];
    // Negated so that NaN also yields nothing.
    if (!(first <= last)) return;
    // A day's number alone sorts before its parts.
    const [low, high] = [nameOf(first, 0).slice(0, 6), nameOf(last + 1, 0)];
    const endMarker = reverse ? low : high;
    for (let marker = reverse ? high : low; ;) {
      this.budget.charge(costs.partRead);
      const { sorts, more } = await this.source.listParts(group, { marker, endMarker, reverse });
      this.budget.charge((sorts.length * costs.partRead) / 10);
      for (const sort of sorts) {
        marker = sort;
        const { day } = parsePartKey(sort);
        // Earlier versions stored days beyond `timeUsMax`, whose longer keys sort in between.
        if (day <= last) yield { day, sort };
      }
      if (!more) return;
    }
  }

  private async points(group: string, { day, sort }: Part, series: ReadonlySet<number>) {
    return pointsIn(await this.block(group, sort), day * dayUs, series, this.budget);
  }

  /** A part that has expired since it was listed is empty. */
  private async block(group: string, sort: string): Promise<Block> {
    this.budget.charge(costs.partRead);
    const row = await this.source.readPart(group, sort);
    if (row === undefined) return emptyBlock;
    return blockOf({ meta: bufferOf(row.meta), body: bufferOf(row.body) });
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
}

const bufferOf = (bytes: Uint8Array) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** Merges the parts of a day; for equal timestamps, the later part wins. */
function joined(parts: readonly ReadonlyMap<number, Points>[]): ReadonlyMap<number, Points> {
  const [only] = parts;
  if (parts.length === 1 && only !== undefined) return only;
  const all = new Map<number, { times: number[]; values: Value[] }>();
  for (const part of parts)
    for (const [series, { times, values }] of part) {
      const known = all.get(series) ?? { times: [], values: [] };
      for (const time of times) known.times.push(time);
      for (const value of values) known.values.push(value);
      all.set(series, known);
    }
  return new Map([...all].map(([series, points]) => [series, inOrder(points)]));
}
