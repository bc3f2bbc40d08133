/** The parameters of a request to Prometheus' HTTP API. */
import { type Budget, parseIsoTime } from '#common';
import { invalid } from '../failures.ts';
import { durationMs } from '../promql/parse.ts';
import { decimalNumber } from '../series/times.ts';
import type { SeriesFinder } from './find.ts';

export interface QueryContext {
  readonly query: URLSearchParams;
  readonly label: string;
  readonly nowMs: number;
  readonly finder: SeriesFinder;
  readonly budget: Budget;
  readonly warnings: string[];
}

/** Twice the longest polling interval of the built-in metrics. */
export const lookbackMs = 600_000;

const unparsable = (name: string, text: string, expected: string) =>
  invalid(
    `invalid parameter "${name}": cannot parse "${text.slice(0, 64)}" to a valid ${expected}`,
  );

export function timeMs(query: URLSearchParams, name: string, usual?: number): number {
  const text = query.get(name) ?? '';
  if (text === '' && usual !== undefined) return usual;
  const ms = decimalNumber.test(text)
    ? Number(text) * 1_000
    : Math.floor((parseIsoTime(text) ?? Number.NaN) / 1_000);
  if (!Number.isFinite(ms)) throw unparsable(name, text, 'timestamp');
  return ms;
}

/** Undefined when it is absent or zero. */
export function spanMs(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name) || '0';
  const ms = durationMs(text);
  if (ms === undefined || ms < 0) throw unparsable(name, text, 'duration');
  return ms || undefined;
}

/** A limit of 0 means no limit. */
export function limited<T>({ query, warnings }: QueryContext, all: readonly T[]): readonly T[] {
  const text = query.get('limit') || '0';
  if (!/^\d+$/.test(text)) throw unparsable('limit', text, 'limit');
  const limit = Number(text);
  if (limit === 0 || all.length <= limit) return all;
  warnings.push('results truncated due to limit');
  return all.slice(0, limit);
}
