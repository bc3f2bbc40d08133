/** The measure query of a threshold rule: one value for each of the latest periods. */

export type MetricSelector =
  | {
      readonly kind: 'resource';
      readonly metric: string;
      readonly resourceId: string;
      readonly resourceType: string;
    }
  | { readonly kind: 'metrics'; readonly ids: readonly string[] }
  | {
      readonly kind: 'search';
      readonly metric: string;
      readonly resourceType: string;
      /** A resource search, in the form that clients send. */
      readonly query: unknown;
    };

export interface MeasureQuery {
  readonly of: MetricSelector;
  readonly method: string;
  readonly granularitySeconds: number;
  readonly fromUs: number;
  readonly toUs: number;
}

export interface PeriodValue {
  /** The start of the period. */
  readonly atUs: number;
  readonly value: number;
}

/** Covers one period more than the rule needs, in case a measure is missing. */
export function evaluationWindow(
  { granularity, evaluation_periods: periods }: Periods,
  nowUs: number,
): Pick<MeasureQuery, 'fromUs' | 'toUs'> {
  const periodUs = granularity * 1_000_000;
  const toUs = Math.floor(nowUs / periodUs) * periodUs;
  return { fromUs: Math.max(0, toUs - (periods + 1) * periodUs), toUs };
}

export interface Periods {
  readonly granularity: number;
  readonly evaluation_periods: number;
}

/** The time at which the measures of the current period will be available. */
export function nextEvaluationUs(granularity: number, nowUs: number, delayMs: number): number {
  const periodUs = granularity * 1_000_000;
  const delayUs = delayMs * 1_000;
  return (Math.floor((nowUs - delayUs) / periodUs) + 1) * periodUs + delayUs;
}
