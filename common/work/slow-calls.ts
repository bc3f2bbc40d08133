/**
 * The slowest device call of each 50 ms of the last minute, for all threads of a process. A request
 * looks here afterwards, so nothing has to follow it through shared commits and other threads.
 * Threads write without a lock: a race can only misreport one call.
 */

/** Faster calls and requests are not looked at. */
export const slowCallMsMin = 5;

const slotMs = 50;
const slots = 1_200;
/** When the call ended, how long it took, and its device. */
const slotLength = 3;

export const slowCallsMemory = (): SharedArrayBuffer =>
  new SharedArrayBuffer(slots * slotLength * Float64Array.BYTES_PER_ELEMENT);

export interface SlowCall {
  /** The device's ID in the ring. */
  readonly device: number;
  readonly ms: number;
}

/** Times are milliseconds since 1970. */
export class SlowCalls {
  private readonly cells: Float64Array;

  constructor(memory: SharedArrayBuffer = slowCallsMemory()) {
    this.cells = new Float64Array(memory);
  }

  note({ device, ms }: SlowCall, endMs: number): void {
    const { cells } = this;
    const slot = Math.floor(endMs / slotMs);
    const at = (slot % slots) * slotLength;
    const isCurrent = Math.floor((cells[at] ?? 0) / slotMs) === slot;
    if (!isCurrent || ms > (cells[at + 1] ?? 0)) cells.set([endMs, ms, device], at);
  }

  /**
   * The slowest of the calls that ended in the `spanMs` before `endMs`, counting only their time
   * within that span.
   */
  findSlowest(endMs: number, spanMs: number): SlowCall | undefined {
    const { cells } = this;
    const startMs = endMs - spanMs;
    const last = Math.floor(endMs / slotMs);
    const first = Math.max(Math.floor(startMs / slotMs), last - slots + 1, 0);
    let slowest: SlowCall | undefined;
    for (let slot = first; slot <= last; slot++) {
      const at = (slot % slots) * slotLength;
      const ms = Math.min(cells[at + 1] ?? 0, Math.min(cells[at] ?? 0, endMs) - startMs);
      if (ms >= (slowest?.ms ?? slowCallMsMin)) slowest = { device: cells[at + 2] ?? 0, ms };
    }
    return slowest;
  }
}
