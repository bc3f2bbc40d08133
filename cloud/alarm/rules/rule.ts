/** Schemas and validation of alarm rules. A rule is stored in its API form. */
import Type, { type Static, type TSchema } from 'typebox';
import { Value } from 'typebox/value';
import { closedObject } from '#core/api';
import { invalid, notImplemented } from '../failures.ts';
import type { MetricSelector } from './measure-query.ts';

const operators = ['lt', 'le', 'eq', 'ne', 'ge', 'gt'] as const;
export type Operator = (typeof operators)[number];

const text = (maxLength = 255) => Type.String({ minLength: 1, maxLength });
const yearSeconds = 31_536_000;

const common = {
  comparison_operator: Type.Enum([...operators], { default: 'eq' }),
  threshold: Type.Number(),
  aggregation_method: text(),
  evaluation_periods: Type.Integer({ minimum: 1, maximum: 100, default: 1 }),
  granularity: Type.Integer({ minimum: 1, maximum: yearSeconds, default: 60 }),
};

const thresholds = {
  gnocchi_resources_threshold: closedObject({
    ...common,
    metric: text(),
    resource_id: text(),
    resource_type: text(),
  }),
  gnocchi_aggregation_by_metrics_threshold: closedObject({
    ...common,
    metrics: Type.Array(text(), { minItems: 1, maxItems: 1_000 }),
  }),
  gnocchi_aggregation_by_resources_threshold: closedObject({
    ...common,
    metric: text(),
    query: text(16_384),
    resource_type: text(),
  }),
} as const;

type Thresholds = { [K in keyof typeof thresholds]: Static<(typeof thresholds)[K]> & { type: K } };
export type ThresholdRule = Thresholds[keyof Thresholds];

const condition = closedObject({
  field: Type.String({ pattern: "^[a-zA-Z.',0-9_-]*$", maxLength: 255 }),
  op: Type.Enum([...operators], { default: 'eq' }),
  type: Type.Enum(['string', 'integer', 'float', 'boolean', 'datetime', ''], { default: '' }),
  value: Type.String({ maxLength: 1_024 }),
});
const eventRule = closedObject({
  event_type: Type.String({ maxLength: 255, default: '*' }),
  query: Type.Array(condition, { maxItems: 50, default: [] }),
});
export type EventRule = Static<typeof eventRule>;
export type Condition = Static<typeof condition>;

export type CompositeRule =
  | ThresholdRule
  | { readonly and: readonly CompositeRule[] }
  | { readonly or: readonly CompositeRule[] };

export const alarmTypes = [...Object.keys(thresholds), 'event', 'composite'] as const;

const absent: Readonly<Record<string, string>> = {
  prometheus: 'Alarms on Prometheus queries',
  loadbalancer_member_health: 'Alarms on members of load balancers',
};

export function checkType(type: string): void {
  const what = Object.hasOwn(absent, type) ? absent[type] : undefined;
  if (what !== undefined)
    throw notImplemented(
      `${what} are not implemented. Use a Gnocchi threshold alarm or an event alarm.`,
    );
  if (!alarmTypes.includes(type))
    throw invalid(
      `Invalid input for field/attribute type. Value: '${type.slice(0, 64)}'. Value should be one of: ${alarmTypes.join(', ')}`,
    );
}

/** Validates a rule and returns its stored form. `methods` are the aggregation methods. */
export function ruleOf(type: string, input: unknown, methods: ReadonlySet<string>): unknown {
  const name = `${type}_rule`;
  if (input === undefined || input === null)
    throw invalid(`${name} must be set for ${type} type alarm`);
  if (type === 'event') return parseWithSchema(eventRule, input, name);
  if (type === 'composite') return compositeOf(input, methods);
  const { type: _, ...rule } = thresholdOf(type, input, methods);
  return rule;
}

function thresholdOf(type: string, input: unknown, methods: ReadonlySet<string>): ThresholdRule {
  const known = Object.hasOwn(thresholds, type) ? (type as keyof Thresholds) : undefined;
  if (known === undefined)
    throw invalid(
      `Unsupported sub-rule type :${type.slice(0, 64)} in composite rule, should be one of: ${Object.keys(thresholds).join(', ')}`,
    );
  const rule = parseWithSchema(thresholds[known], input, `${type}_rule`);
  if (!methods.has(rule.aggregation_method))
    throw invalid(
      `aggregation_method should be in ${[...methods].sort().join(', ')} not ${rule.aggregation_method.slice(0, 64)}`,
    );
  if ('query' in rule) queryIn(rule.query);
  return { type: known, ...rule } as ThresholdRule;
}

const depthMax = 8;
const partsMax = 50;

function compositeOf(input: unknown, methods: ReadonlySet<string>): CompositeRule {
  let parts = 0;
  const one = (rule: unknown, depth: number): CompositeRule => {
    if (++parts > partsMax || depth > depthMax)
      throw invalid(
        `The composite rule exceeds ${partsMax} parts or ${depthMax} levels. Split it into several alarms`,
      );
    if (typeof rule !== 'object' || rule === null || Array.isArray(rule))
      throw invalid('A composite rule must be an object with "and" or "or", or a threshold rule');
    const [[key = '', value] = [], ...more] = Object.entries(rule);
    if (more.length === 0) {
      if ((key !== 'and' && key !== 'or') || !Array.isArray(value) || value.length === 0)
        throw invalid('Threshold rules should be combined with "and" or "or"');
      const within = value.map((part) => one(part, depth + 1));
      return key === 'and' ? { and: within } : { or: within };
    }
    const { type, ...rest } = rule as Readonly<Record<string, unknown>>;
    if (typeof type !== 'string') throw invalid('type must be set in every rule');
    return thresholdOf(type, rest, methods);
  };
  return one(input, 1);
}

/** Converts and applies defaults: clients send numbers as strings and omit default values. */
export function parseWithSchema<S extends TSchema>(
  schema: S,
  input: unknown,
  name: string,
): Static<S> {
  const refuse = (where: string, why: string) =>
    invalid(
      `Invalid input for field/attribute ${name}${where.replaceAll('/', '.').slice(0, 200)}: ${why}`,
    );
  const sent = withoutNulls(input);
  const value = Value.Default(schema, Value.Convert(schema, structuredClone(sent)));
  const misread = misreadNumber(sent, value, '');
  if (misread !== undefined) throw refuse(misread, 'not a valid number for this field');
  if (Value.Check(schema, value)) return value;
  const [problem] = Value.Errors(schema, value);
  const why =
    problem?.keyword === 'boolean'
      ? 'unknown attribute'
      : problem?.keyword === 'enum'
        ? `should be one of: ${problem.params.allowedValues.join(', ')}`
        : problem?.message;
  throw refuse(problem?.instancePath ?? '', why ?? '');
}

/** Returns the path of a number that the conversion invented: 0 from '', 1 from `true` or 1.5. */
function misreadNumber(sent: unknown, value: unknown, where: string): string | undefined {
  if (sent === undefined) return undefined;
  if (typeof value === 'number') {
    const isNumber = typeof sent === 'number' || (typeof sent === 'string' && sent.trim() !== '');
    return isNumber && Number(sent) === value ? undefined : where;
  }
  if (typeof value !== 'object' || value === null || typeof sent !== 'object' || sent === null)
    return undefined;
  return Object.entries(value)
    .map(([key, one]) => misreadNumber(Reflect.get(sent, key), one, `${where}/${key}`))
    .find(Boolean);
}

/** In Aodh, null means unset, also in time constraints and event conditions. */
function withoutNulls(input: unknown): unknown {
  if (Array.isArray(input)) return input.map(withoutNulls);
  if (typeof input !== 'object' || input === null) return input;
  const entries = Object.entries(input).filter(([, value]) => value !== null);
  return Object.fromEntries(entries.map(([name, value]) => [name, withoutNulls(value)]));
}

export function queryIn(query: string): unknown {
  try {
    return JSON.parse(query);
  } catch (error) {
    if (error instanceof SyntaxError)
      throw invalid(
        `Invalid input for field/attribute rule/query. Value: '${query.slice(0, 100)}'`,
      );
    throw error;
  }
}

export function metricSelectorOf(rule: ThresholdRule): MetricSelector {
  if (rule.type === 'gnocchi_aggregation_by_metrics_threshold')
    return { kind: 'metrics', ids: rule.metrics };
  const { metric, resource_type: resourceType } = rule;
  return rule.type === 'gnocchi_resources_threshold'
    ? { kind: 'resource', metric, resourceType, resourceId: rule.resource_id }
    : { kind: 'search', metric, resourceType, query: queryIn(rule.query) };
}

export function thresholdsIn(type: string, rule: unknown): CompositeRule {
  return type === 'composite'
    ? (rule as CompositeRule)
    : ({ type, ...(rule as object) } as ThresholdRule);
}

export const shortestPeriod = (rule: CompositeRule): number =>
  Math.min(...partsOf(rule).map(({ granularity }) => granularity));

export function partsOf(rule: CompositeRule): readonly ThresholdRule[] {
  if ('and' in rule) return rule.and.flatMap(partsOf);
  return 'or' in rule ? rule.or.flatMap(partsOf) : [rule];
}
