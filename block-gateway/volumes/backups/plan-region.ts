/** Decides what goes into the packs of a region. */
import type { ReadOnlyVolume } from '../../engine/reading/read-only-volume.ts';
import { sectorBytes } from '../../engine/units.ts';
import type { ChangedRange } from './changed-ranges.ts';
import {
  type Extent,
  type Pack,
  packSectors,
  regionBytes,
  type Span,
  sectorsOf,
} from './stored/region-index.ts';

export type Change = Span & Pick<ChangedRange, 'hole'>;

const keptPacksMax = 512;
const pieceSectorsMax = 2048;
const runsMax = 4096;

/** Groups ascending ranges by region, and joins adjacent ranges. */
export async function* inRegions(
  ranges: AsyncIterable<ChangedRange> | Iterable<ChangedRange>,
): AsyncIterable<[region: number, changes: Change[]]> {
  let region = 0;
  let changes: Change[] = [];
  for await (const { offset, length, hole } of ranges)
    for (let at = offset; at < offset + length;) {
      if (Math.floor(at / regionBytes) !== region) {
        if (changes.length > 0) yield [region, changes];
        [region, changes] = [Math.floor(at / regionBytes), []];
      }
      const from = (at % regionBytes) / sectorBytes;
      at = Math.min(offset + length, (region + 1) * regionBytes);
      const last = changes.at(-1);
      const touches = last?.hole === hole && last.start + last.sectors === from;
      const start = (touches ? changes.pop()?.start : undefined) ?? from;
      changes.push({ start, sectors: (at - region * regionBytes) / sectorBytes - start, hole });
    }
  if (changes.length > 0) yield [region, changes];
}

export function allocationIn(volume: ReadOnlyVolume, region: number): Span[] {
  const spans: Span[] = [];
  const end = Math.min(volume.sizeBytes, (region + 1) * regionBytes);
  for (let at = region * regionBytes; at < end;)
    for (const { bytes, hole } of volume.allocation(at, end - at, runsMax)) {
      if (!hole)
        spans.push({ start: (at % regionBytes) / sectorBytes, sectors: bytes / sectorBytes });
      at += bytes;
    }
  return spans;
}

/**
 * The packs whose remaining data is sent again, so that deleting older backups frees them: the
 * packs that are less than half in use, up to the amount of the change, and the smallest packs if
 * there are too many.
 */
export function planRepacking(
  packs: ReadonlyMap<Pack, readonly Span[]>,
  changedSectors: number,
): Set<Pack> {
  const chosen = new Set<Pack>();
  let budget = changedSectors;
  const uses = [...packs].map(([pack, spans]) => ({ pack, used: sectorsOf(spans) }));
  for (const { pack, used } of uses.sort((a, b) => a.used - b.used)) {
    const isCrowded = changedSectors > 0 && packs.size - chosen.size > keptPacksMax;
    if (!isCrowded && (used * 2 >= pack.sectors || used > budget)) continue;
    chosen.add(pack);
    budget -= used;
  }
  return chosen;
}

/** The pieces of each pack. A piece is one read of the volume. */
export function inPacks(spans: readonly Span[]): Omit<Extent, 'pack'>[][] {
  const packs: Omit<Extent, 'pack'>[][] = [];
  let at = 0;
  for (const span of spans)
    for (let start = span.start, end = start + span.sectors; start < end;) {
      if (at === 0) packs.push([]);
      const sectors = Math.min(end - start, packSectors - at, pieceSectorsMax);
      packs.at(-1)?.push({ start, sectors, at });
      start += sectors;
      at = (at + sectors) % packSectors;
    }
  return packs;
}
