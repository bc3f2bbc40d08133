/** Says which pack holds each sector of one region of a volume. */
import { corruptFormat } from '../../../engine/encoding.ts';
import { Fields, parseObject } from '../../../engine/fields.ts';
import { sectorBytes } from '../../../engine/units.ts';
import { checkedName } from './data-object.ts';

export const regionBytes = 256 * 1024 * 1024;
export const regionSectors = regionBytes / sectorBytes;
export const packSectors = 8192;
export const tableRegionsMax = 4096;
const packsMax = 4096;

export interface Pack {
  readonly name: string;
  readonly sectors: number;
}

/** Sectors, counted from the start of the region. */
export interface Span {
  readonly start: number;
  readonly sectors: number;
}

export interface Extent extends Span {
  readonly pack: Pack;
  /** The first sector within the pack. */
  readonly at: number;
}

/** Ascending, and without overlap. */
export type RegionIndex = readonly Extent[];

export const sectorsOf = (spans: readonly Span[]): number =>
  spans.reduce((sum, { sectors }) => sum + sectors, 0);

export const byStart = (a: Span, b: Span): number => a.start - b.start;
export const byPack = (index: RegionIndex) => Map.groupBy(index, ({ pack }) => pack);

/** The parts of `index` outside the ascending spans. A span counts only if `cuts` returns true. */
export function without<Cut extends Span>(
  index: RegionIndex,
  spans: readonly Cut[],
  cuts: (extent: Extent, span: Cut) => boolean = () => true,
): Extent[] {
  const rest: Extent[] = [];
  let next = 0;
  for (const extent of index) {
    const end = extent.start + extent.sectors;
    let { start } = extent;
    const keep = (until: number) => {
      const at = extent.at + start - extent.start;
      if (until > start) rest.push({ start, sectors: until - start, pack: extent.pack, at });
    };
    for (let span = spans[next]; span !== undefined && span.start < end; span = spans[++next]) {
      const until = span.start + span.sectors;
      if (until > start && cuts(extent, span)) {
        keep(span.start);
        start = until;
      }
      if (until > end) break;
    }
    keep(end);
  }
  return rest;
}

/** The parts of `index` that `earlier` lacks, or has in another place. */
export const changedSince = (index: RegionIndex, earlier: RegionIndex): Extent[] =>
  without(
    index,
    earlier,
    (a, b) => a.pack.name === b.pack.name && a.at - a.start === b.at - b.start,
  );

/** Positions are stored as distances, which compress well. */
export function encodeIndex(index: RegionIndex): Buffer {
  const packs = new Map<Pack, { readonly number: number; end: number }>();
  const extents: number[] = [];
  let end = 0;
  for (const { start, sectors, pack, at } of index) {
    const known = packs.getOrInsertComputed(pack, () => ({ number: packs.size, end: 0 }));
    extents.push(start - end, sectors, known.number, at - known.end);
    end = start + sectors;
    known.end = at + sectors;
  }
  return Buffer.from(JSON.stringify({ packs: [...packs.keys()], extents }));
}

/** Parsing millions of objects would take hundreds of MiB. A pack has seven of these marks. */
function checkMostlyNumbers(content: Buffer): void {
  let left = 8 * packsMax;
  for (const mark of Buffer.from('{["'))
    for (let at = content.indexOf(mark); at >= 0; at = content.indexOf(mark, at + 1))
      if (--left < 0) throw corruptFormat('backup-index');
}

export function decodeIndex(content: Buffer): RegionIndex {
  checkMostlyNumbers(content);
  const json = parseObject(content.toString());
  const packs = new Fields(json).list('packs').map((one) => {
    const fields = new Fields(one);
    const pack = { name: checkedName(fields.text('name')), sectors: fields.whole('sectors') };
    return { pack, end: 0 };
  });
  const { extents } = json;
  if (!isWholeNumbers(extents) || extents.length % 4 !== 0 || packs.length > packsMax)
    throw corruptFormat('backup-index');
  const index: Extent[] = [];
  for (let from = 0, end = 0; from < extents.length; from += 4) {
    const [gap = 0, sectors = 0, number = 0, skipped = 0] = extents.slice(from, from + 4);
    const known = packs[number];
    if (known === undefined || sectors === 0) throw corruptFormat('backup-index');
    index.push({ start: end + gap, sectors, pack: known.pack, at: known.end + skipped });
    end += gap + sectors;
    known.end += skipped + sectors;
    if (end > regionSectors || known.end > known.pack.sectors) throw corruptFormat('backup-index');
  }
  return index;
}

const isWholeNumbers = (list: unknown): list is number[] =>
  Array.isArray(list) && list.every((one) => Number.isSafeInteger(one) && one >= 0);
