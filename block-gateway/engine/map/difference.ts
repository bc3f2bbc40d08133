/** Compares two states by extent location, so data that was only moved appears changed too. */

import type { VolumeState } from '../reading/reader.ts';
import { sectorBytes } from '../units.ts';
import type { ExtentLookup } from './extent-map.ts';

export interface DifferenceRun {
  readonly bytes: number;
  readonly differs: boolean;
}

export interface DifferenceRange {
  readonly offset: number;
  readonly length: number;
  readonly runsMax: number;
}

export function differenceOf(
  now: VolumeState,
  then: VolumeState,
  range: DifferenceRange,
): DifferenceRun[] {
  const { offset, length, runsMax } = range;
  const runs: { bytes: number; differs: boolean }[] = [];
  const a: ExtentLookup = { slot: -1, offset: 0, sectors: 0 };
  const b: ExtentLookup = { slot: -1, offset: 0, sectors: 0 };
  for (let at = offset; at < offset + length;) {
    now.map.locate(at / sectorBytes, a);
    then.map.locate(at / sectorBytes, b);
    const sectors = Math.min(a.sectors, b.sectors);
    const bytes = Math.min(sectors * sectorBytes, offset + length - at);
    const differs = !sameLocation(now, a, then, b);
    const last = runs.at(-1);
    if (last?.differs === differs) last.bytes += bytes;
    else if (runs.length === runsMax) break;
    else runs.push({ bytes, differs });
    at += bytes;
  }
  return runs;
}

function sameLocation(
  now: VolumeState,
  a: ExtentLookup,
  then: VolumeState,
  b: ExtentLookup,
): boolean {
  if (a.slot < 0 || b.slot < 0) return a.slot < 0 && b.slot < 0;
  if (a.offset !== b.offset) return false;
  const mine = now.segments.get(a.slot);
  const theirs = then.segments.get(b.slot);
  return mine.blobId === theirs.blobId && mine.headerBytes === theirs.headerBytes;
}
