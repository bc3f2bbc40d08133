/** The options of one simulated cluster. */
import type { Ring } from '#ring';
import type { RingChangesParts } from './ring-changes.ts';

export interface SimulationOptions {
  readonly seed: number;
  readonly days: number;
  readonly ring?: Ring;
  readonly nextChange?: RingChangesParts['nextChange'];
  readonly keepsData?: boolean;
  /** Workers per process. By default the seed decides. */
  readonly workers?: number;
  /** Kinds of fault to exclude. */
  readonly without?: readonly string[];
  /** Called with each event, for `--events`. */
  readonly onEvent?: (line: string) => void;
}
