/**
 * Walks round a volume's addresses in ranges of one segment's size, and picks the ranges to
 * rewrite.
 */
import type { ExtentLookup } from '../map/extent-map.ts';
import type { VolumeState } from '../reading/reader.ts';
import type { Segment } from '../segments/segments.ts';
import { sectorBytes } from '../units.ts';
import { bulkOf, type Piece, type Survey, surveyRange } from './survey.ts';

export interface RangeRule {
  readonly isMovable: (segment: Segment) => boolean;
  /** Leaves the data of the segments that hold much of the range where it is. */
  readonly sparesBulk?: boolean;
  readonly pays: (survey: Survey) => boolean;
}

export interface Stretch {
  /** At most one segment's worth. */
  readonly pieces: Piece[];
  /** The live data of the ranges that were passed, whether picked or not. */
  passedBytes: number;
}

/** Bounds the time of one step. */
const lookupsMax = 32_768;

export class Lap {
  private readonly state: VolumeState;
  private readonly rangeSectors: number;
  private readonly sizeBytes: () => number;
  private range = 0;

  constructor(state: VolumeState, rangeBytes: number, sizeBytes: () => number) {
    this.state = state;
    this.rangeSectors = rangeBytes / sectorBytes;
    this.sizeBytes = sizeBytes;
  }

  survey(range: number, { isMovable, sparesBulk }: RangeRule): Survey {
    const start = range * this.rangeSectors;
    const sectors = { start, end: start + this.rangeSectors };
    const whole = surveyRange(this.state, sectors, isMovable);
    if (sparesBulk !== true) return whole;
    const bulk = bulkOf(whole);
    return surveyRange(this.state, sectors, (segment) => isMovable(segment) && !bulk.has(segment));
  }

  /** Passes about `bytesMax` of live data. It stops early at a full batch or the volume's end. */
  advance(rule: RangeRule, bytesMax: number): Stretch {
    const stretch: Stretch = { pieces: [], passedBytes: 0 };
    let roomBytes = this.rangeSectors * sectorBytes;
    if (!this.skipHoles()) this.range = 0;
    for (let lookups = 0; lookups < lookupsMax && stretch.passedBytes < bytesMax; this.range++) {
      if (roomBytes === 0 || !this.skipHoles()) break;
      const survey = this.survey(this.range, rule);
      if (rule.pays(survey)) {
        if (survey.bytes > roomBytes) break;
        roomBytes -= survey.bytes;
        for (const piece of survey.pieces) stretch.pieces.push(piece);
      }
      stretch.passedBytes += survey.liveBytes;
      lookups += survey.extents;
    }
    return stretch;
  }

  /** Goes to the next range with data. False if there is none. */
  private skipHoles(): boolean {
    const extent: ExtentLookup = { slot: -1, offset: 0, sectors: 0 };
    const end = this.sizeBytes() / sectorBytes;
    for (let sector = this.range * this.rangeSectors; sector < end; sector += extent.sectors) {
      this.state.map.locate(sector, extent);
      if (extent.slot < 0) continue;
      this.range = Math.floor(sector / this.rangeSectors);
      return true;
    }
    return false;
  }
}
