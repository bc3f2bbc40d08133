/** The allocation status of a volume's ranges. */
import type { ExtentLookup, ExtentMap } from '../map/extent-map.ts';
import { sectorBytes } from '../units.ts';

/** A range that either has data or is a hole, which reads as zeros. */
export interface AllocationRun {
  readonly bytes: number;
  readonly hole: boolean;
}

export function allocationOf(
  map: ExtentMap,
  range: { readonly offset: number; readonly length: number; readonly runsMax: number },
): AllocationRun[] {
  const { offset, length, runsMax } = range;
  const runs: { bytes: number; hole: boolean }[] = [];
  const extent: ExtentLookup = { slot: -1, offset: 0, sectors: 0 };
  for (let at = offset; at < offset + length;) {
    map.locate(at / sectorBytes, extent);
    const bytes = Math.min(extent.sectors * sectorBytes, offset + length - at);
    const hole = extent.slot < 0;
    const last = runs.at(-1);
    if (last?.hole === hole) last.bytes += bytes;
    else if (runs.length === runsMax) break;
    else runs.push({ bytes, hole });
    at += bytes;
  }
  return runs;
}
