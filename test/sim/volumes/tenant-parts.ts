/** What the simulated tenants and their operations share. */
import type { Random, VirtualClock } from '#common';
import type { ClockJumps } from '../clocks/clock-jumps.ts';
import type { Machine } from '../simulation/machine.ts';
import type { Moments } from './content.ts';
import type { Gateway } from './gateway.ts';

export interface TenantParts {
  readonly time: VirtualClock;
  readonly random: Random;
  /** Returns a new, independent random stream. */
  readonly seeds: () => Random;
  readonly moments: Moments;
  readonly gateways: readonly Gateway[];
  readonly machines: readonly Machine[];
  readonly note: (what: string) => void;
  readonly report: (violation: string) => void;
  readonly fail: (error: unknown) => void;
  /** Kinds of operation to exclude. */
  readonly without: readonly string[];
  /** The resolution of point-in-time recovery. */
  readonly instantMs: number;
  readonly clockAhead: () => ClockJumps['ahead'];
}
