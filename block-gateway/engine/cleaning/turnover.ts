/**
 * Estimates how long pins hold data. A copy of pinned data takes space until the newest pin is
 * released, which is assumed to last as long as the oldest pin did.
 */
import type { EngineContext } from '../context.ts';
import type { PinSet } from '../points/pin-set.ts';
import type { VolumeState } from '../reading/reader.ts';
import { sectorBytes } from '../units.ts';
import type { Writer } from '../writer.ts';

export interface TurnoverOptions {
  readonly context: EngineContext;
  readonly state: VolumeState;
  readonly pins: PinSet;
  readonly writer: Pick<Writer, 'writtenBytes'>;
}

export class Turnover {
  private readonly options: TurnoverOptions;
  private last: { readonly lifeBytes: number; readonly untilWrittenBytes: number } | undefined;

  constructor(options: TurnoverOptions) {
    this.options = options;
  }

  noteReleased(border: number): void {
    const { context, state, pins, writer } = this.options;
    if (pins.hasOlderThan(border)) return;
    let lifeBytes = 0;
    for (const { number, hasMovedData, dataBytes } of state.segments.all())
      if (number >= border && hasMovedData !== true) lifeBytes += dataBytes;
    if (lifeBytes === 0) return;
    const untilWrittenBytes = writer.writtenBytes + 2 * lifeBytes + context.settings.segmentBytes;
    this.last = { lifeBytes, untilWrittenBytes };
  }

  /** What the guest writes in a pin's life, as a share of the live data. Infinite if unknown. */
  get life(): number {
    const { state, writer } = this.options;
    const { last } = this;
    if (last === undefined || writer.writtenBytes > last.untilWrittenBytes)
      return Number.POSITIVE_INFINITY;
    return last.lifeBytes / (state.segments.liveSectors * sectorBytes);
  }
}
