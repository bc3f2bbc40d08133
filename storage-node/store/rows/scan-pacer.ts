/**
 * Makes large scans yield to writes. A write takes several event loop iterations, and each decoded
 * page lengthens one. A scan is therefore followed by a pause in proportion to its rows, which ends
 * as soon as no write is in flight.
 */
import { type Clock, Gate } from '#common';
import type { ScanPage } from '#wire';

export interface ScanPacerOptions {
  readonly clock: Clock;
  readonly pauseMsMax: number;
  readonly scansMax: number;
  readonly waitingMax: number;
}

/** Scans up to this size neither wait nor cause a pause, since writes depend on such scans. */
const smallRowsMax = 256;
const fullRows = 1000;

export class ScanPacer {
  private readonly options: ScanPacerOptions;
  private readonly gate: Gate;
  private writes = 0;
  private pausedUntilMs = 0;
  private readonly waiting = new Set<() => void>();

  constructor(options: ScanPacerOptions) {
    this.options = options;
    const { scansMax: inFlightMax, waitingMax } = options;
    this.gate = new Gate({ name: 'large-scans', inFlightMax, waitingMax });
  }

  /** `endWrite` must follow. */
  beginWrite(): void {
    this.writes += 1;
  }

  endWrite(): void {
    this.writes -= 1;
    if (this.writes === 0 && this.waiting.size > 0) for (const resume of this.waiting) resume();
  }

  pace(limit: number, scan: () => Promise<ScanPage>): Promise<ScanPage> {
    if (limit <= smallRowsMax) return scan();
    const { clock, pauseMsMax } = this.options;
    return this.gate.within(async () => {
      const pauseMs = this.pausedUntilMs - clock.monotonicMs();
      if (pauseMs > 0 && this.writes > 0) await this.pause(pauseMs);
      const page = await scan();
      const { length } = page.rows;
      if (length > smallRowsMax)
        this.pausedUntilMs = clock.monotonicMs() + pauseMsMax * Math.min(1, length / fullRows);
      return page;
    });
  }

  private pause(pauseMs: number): Promise<void> {
    return new Promise((resolve) => {
      const resume = () => {
        timer.cancel();
        this.waiting.delete(resume);
        resolve();
      };
      const timer = this.options.clock.after(pauseMs, resume);
      this.waiting.add(resume);
    });
  }
}
