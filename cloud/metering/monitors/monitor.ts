/** Monitors, which poll resources for samples like Ceilometer's pollsters. */
import type { StoredAttribute } from '../search/resource-types.ts';

export interface Meter {
  readonly name: string;
  readonly unit: string;
  readonly value: number;
}

export interface Sample {
  readonly type: string;
  /** An ID that is not a UUID is converted to one. */
  readonly id: string;
  readonly projectId: string | null;
  readonly userId?: string | null;
  /** In stored form: times are microseconds. */
  readonly attributes?: Readonly<Record<string, StoredAttribute>>;
  readonly meters: readonly Meter[];
}

export interface Monitor {
  readonly name: string;
  readonly everySeconds: number;
  /** The resource types that it reports completely: an unreported resource has ended. */
  readonly tellsAll: readonly string[];
  look(signal: AbortSignal): AsyncIterable<Sample>;
}
