/**
 * A block is one row with a series group's measures of one day. Measures are appended until it is
 * full, and then it is compressed. See docs/formats/measure-block.md.
 */
import { Buffer } from 'node:buffer';
import { zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import type { Budget } from '#common';
import type { RowValue, StoredRow } from '#quorum';
import { costs } from '../work/costs.ts';
import {
  type Points,
  readTimes,
  readValues,
  skipValues,
  writeTimes,
  writeValues,
} from './columns.ts';
import { ByteReader, ByteWriter, damaged, type Value } from './varints.ts';

export interface Measure {
  readonly series: number;
  readonly timeUs: number;
  readonly value: Value;
}

export interface Block {
  /** Later measures go to the next block. */
  readonly full: boolean;
  readonly packed: Buffer;
  readonly loose: Buffer;
}

export const dayUs = 86_400_000_000;

/** Leaves space for one more append within the size limit of a row. */
const openBytesMax = 16 * 1024;
const runBytes = 1_024;
/** Measures per append; each takes at most 18 bytes. */
export const appendMax = 1_000;
/** Regular measures compress so well that, without this, each append would decompress more. */
const plainBytesMax = 64 * 1024;
/** Earlier versions let a block grow to 4 MiB and one more append. */
const unpackedBytesMax = 5 * 1024 * 1024;

const magic = 0x6d;
const version = 1;
const fullFlag = 1;
const headBytes = 8;
const nothing = Buffer.alloc(0);

export const emptyBlock: Block = { full: false, packed: nothing, loose: nothing };

export function blockOf({ meta, body = nothing }: Pick<StoredRow, 'meta' | 'body'>): Block {
  if (meta.length !== headBytes || meta[0] !== magic) throw damaged('invalid block header');
  if (meta[1] !== version) throw damaged(`unknown block version ${meta[1]}`);
  const packedBytes = meta.readUInt32BE(4);
  if (packedBytes > body.length) throw damaged('truncated compressed data');
  return {
    full: meta[2] === fullFlag,
    packed: body.subarray(0, packedBytes),
    loose: body.subarray(packedBytes),
  };
}

export function rowOf({ full, packed, loose }: Block): RowValue {
  const meta = Buffer.from([magic, version, full ? fullFlag : 0, 0, 0, 0, 0, 0]);
  meta.writeUInt32BE(packed.length, 4);
  const body = Buffer.concat([packed, loose]);
  return { meta, bytes: body.length, body };
}

export function encodeMeasures(measures: readonly Measure[], originUs: number): Buffer {
  const out = new ByteWriter();
  let before: number | undefined;
  for (const { series, timeUs, value } of measures) {
    const same = timeUs === before;
    out.whole(series * 2 + (same ? 1 : 0));
    if (!same) out.whole(timeUs - originUs);
    out.double(value);
    before = timeUs;
  }
  return out.done();
}

export function appendToBlock(block: Block, loose: Buffer, originUs: number): Block {
  const grown = { ...block, loose: Buffer.concat([block.loose, loose]) };
  const full = grown.packed.length + grown.loose.length > openBytesMax;
  // Backfills come in long runs, for days that may never get another measure.
  if (!full && loose.length < runBytes) return grown;
  return packedBlock({ ...grown, full }, originUs);
}

/** Compresses a block to about a tenth of its size. */
export function packedBlock(block: Block, originUs: number): Block {
  if (block.loose.length === 0) return block;
  const out = new ByteWriter();
  const all = [...pointsIn(block, originUs)].sort(([a], [b]) => a - b);
  out.whole(all.length);
  for (const [series, { times }] of all) {
    out.whole(series);
    out.whole(times.length);
    writeTimes(out, times, originUs);
  }
  for (const [, { values }] of all) writeValues(out, values);
  const plain = out.done();
  const full = block.full || plain.length > plainBytesMax;
  return { full, packed: zstdCompressSync(plain), loose: nothing };
}

/** Decodes the selected series, or all. For equal timestamps, the later measure wins. */
export function pointsIn(
  block: Block,
  originUs: number,
  selected?: ReadonlySet<number>,
  budget?: Budget,
): Map<number, Points> {
  const bySeries = new Map<number, { times: number[]; values: Value[] }>();
  const of = (series: number) => {
    return bySeries.getOrInsertComputed(series, () => ({ times: [], values: [] }));
  };
  if (block.packed.length > 0)
    for (const [series, points] of unpacked(block.packed, originUs, { wanted: selected, budget }))
      bySeries.set(series, points);
  budget?.charge(block.loose.length / 8);
  const loose = new ByteReader(block.loose);
  let timeUs = originUs;
  while (!loose.ended) {
    const mark = loose.whole();
    if (mark % 2 === 0) timeUs = originUs + loose.whole();
    const value = loose.double();
    const series = Math.floor(mark / 2);
    if (selected?.has(series) === false) continue;
    const { times, values } = of(series);
    times.push(timeUs);
    values.push(value);
  }
  return new Map([...bySeries].map(([series, points]) => [series, inOrder(points)]));
}

function unpacked(
  packed: Buffer,
  originUs: number,
  { wanted, budget }: { wanted: ReadonlySet<number> | undefined; budget: Budget | undefined },
) {
  let plain: Buffer;
  try {
    plain = zstdDecompressSync(packed, { maxOutputLength: unpackedBytesMax });
  } catch (error) {
    throw damaged(error instanceof Error ? error.message : 'decompression failed');
  }
  budget?.charge(plain.length / 8);
  const from = new ByteReader(plain);
  const heads = Array.from({ length: from.whole() }, () => {
    const [series, count] = [from.whole(), from.whole()];
    if (wanted?.has(series) === false) {
      from.skipWholes(count);
      return { series, count, times: undefined };
    }
    budget?.charge(count * costs.point);
    return { series, count, times: readTimes(from, count, originUs) };
  });
  const bySeries = new Map<number, { times: number[]; values: Value[] }>();
  for (const { series, count, times } of heads)
    if (times === undefined) skipValues(from, count);
    else bySeries.set(series, { times, values: readValues(from, count) });
  return bySeries;
}

/** Sorts by time, and keeps the last measure for each timestamp. */
export function inOrder(points: Points): Points {
  const { times, values } = points;
  const before = (at: number) => times[at - 1] ?? Number.NEGATIVE_INFINITY;
  if (times.every((time, at) => at === 0 || time > before(at))) return points;
  // The sort is stable, so equal timestamps stay in arrival order.
  const order = times.map((_, at) => at).sort((a, b) => (times[a] ?? 0) - (times[b] ?? 0));
  const distinct = order.filter((at, index) => times[at] !== times[order[index + 1] ?? -1]);
  return {
    times: distinct.map((at) => times[at] ?? 0),
    values: distinct.map((at) => values[at] ?? null),
  };
}
