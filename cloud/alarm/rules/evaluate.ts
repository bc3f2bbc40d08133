/** Computes an alarm's state from measures. Pure. */
import type { CompositeRule, Operator, ThresholdRule } from './rule.ts';

export type AlarmState = 'ok' | 'alarm' | 'insufficient data';
export const insufficientDataState = 'insufficient data';

export const compare: Readonly<Record<Operator, (value: number, limit: number) => boolean>> = {
  lt: (value, limit) => value < limit,
  le: (value, limit) => value <= limit,
  eq: (value, limit) => value === limit,
  ne: (value, limit) => value !== limit,
  ge: (value, limit) => value >= limit,
  gt: (value, limit) => value > limit,
};

export interface ThresholdResult {
  readonly state: AlarmState;
  /** Whether all periods agree. If they do not, `state` is that of the newest period. */
  readonly isClear: boolean;
  readonly values: readonly number[];
  readonly outside: number;
  readonly missingReason?: string;
}

export const insufficientData = (
  missingReason: string,
  values: readonly number[] = [],
): ThresholdResult => ({
  state: insufficientDataState,
  isClear: true,
  values,
  outside: 0,
  missingReason,
});

export function evaluateThreshold(rule: ThresholdRule, all: readonly number[]): ThresholdResult {
  const values = all.slice(-rule.evaluation_periods);
  if (values.length < rule.evaluation_periods)
    return insufficientData(`${rule.evaluation_periods} datapoints are unknown`, values);
  const isOutside = values.map((value) => compare[rule.comparison_operator](value, rule.threshold));
  const outside = isOutside.filter(Boolean).length;
  return {
    state: isOutside.at(-1) === true ? 'alarm' : 'ok',
    isClear: outside === 0 || outside === values.length,
    values,
    outside,
  };
}

export interface StateTransition {
  readonly state: AlarmState;
  readonly reason: string;
  readonly data: Readonly<Record<string, unknown>>;
}

interface Before {
  readonly state: string;
  readonly repeats: boolean;
}

/** Undefined if nothing changes. If periods disagree, only `insufficient data` is left. */
export function thresholdTransition(
  before: Before,
  result: ThresholdResult,
): StateTransition | undefined {
  const wasUnknown = before.state === insufficientDataState;
  const state = result.isClear || wasUnknown ? result.state : (before.state as AlarmState);
  if (state === before.state && (!before.repeats || state === insufficientDataState))
    return undefined;
  const isOk = state === 'ok';
  const disposition = state === insufficientDataState ? 'unknown' : isOk ? 'inside' : 'outside';
  const count = isOk ? result.values.length - result.outside : result.outside;
  const newest = result.values.at(-1) ?? null;
  const data = { type: 'threshold', disposition, count, most_recent: newest };
  if (state === insufficientDataState) return { state, reason: result.missingReason ?? '', data };
  const change = state === before.state ? 'Remaining as' : 'Transition to';
  const reason = `${change} ${state} due to ${count} samples ${disposition} threshold, most recent: ${newest}`;
  return { state, reason, data };
}

/**
 * `and` is in alarm when all its parts are, and `or` when any is. A part with insufficient data
 * counts only if it could change the result.
 */
export function compositeState(rule: CompositeRule, stateOf: (rule: ThresholdRule) => AlarmState) {
  const one = (part: CompositeRule): AlarmState => {
    if ('and' in part) return together(part.and.map(one), 'ok', 'alarm');
    if ('or' in part) return together(part.or.map(one), 'alarm', 'ok');
    return stateOf(part);
  };
  return one(rule);
}

function together(
  states: readonly AlarmState[],
  decisive: AlarmState,
  otherwise: AlarmState,
): AlarmState {
  if (states.includes(decisive)) return decisive;
  return states.includes(insufficientDataState) ? insufficientDataState : otherwise;
}

export function compositeTransition(
  before: Before,
  rule: CompositeRule,
  results: ReadonlyMap<ThresholdRule, ThresholdResult>,
): StateTransition | undefined {
  const state = compositeState(rule, (part) => results.get(part)?.state ?? insufficientDataState);
  if (state === before.state && (!before.repeats || state === insufficientDataState))
    return undefined;
  const parts = [...results];
  const text = shape(rule, new Map(parts.map(([part], at) => [part, `rule${at + 1}`])));
  const due = parts.flatMap(([, one], at) => (one.state === state ? [`rule${at + 1}`] : []));
  const change = state === before.state ? 'remaining as' : 'transition to';
  return {
    state,
    reason: `Composite rule alarm with composition form: ${text} ${change} ${state}, due to rules: ${due.join(' ')}`,
    data: {
      type: 'composite',
      composition_form: text,
      ...Object.fromEntries(parts.map(([part], at) => [`rule${at + 1}`, part])),
    },
  };
}

function shape(rule: CompositeRule, names: ReadonlyMap<ThresholdRule, string>): string {
  if ('and' in rule) return `(${rule.and.map((part) => shape(part, names)).join(' and ')})`;
  if ('or' in rule) return `(${rule.or.map((part) => shape(part, names)).join(' or ')})`;
  return names.get(rule) ?? '';
}
