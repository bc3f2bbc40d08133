/** Alarms: what they watch is their type's, whom they tell is common to all. */
import { at, isMap, textOf, type ValueMap } from '../../template/value.ts';
import { gone } from '../entity.ts';
import {
  boolean,
  inPlace,
  integer,
  list,
  map,
  needed,
  number,
  oneOf,
  type Schema,
  text,
} from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';

const alarms = { service: 'alarming', path: '/v2/alarms' } as const;

const urls = list(text(), inPlace);
const common = {
  description: text(inPlace),
  enabled: boolean({ ...inPlace, default: true }),
  severity: oneOf(['low', 'moderate', 'critical'], { ...inPlace, default: 'low' }),
  repeat_actions: boolean({ ...inPlace, default: true }),
  alarm_actions: urls,
  ok_actions: urls,
  insufficient_data_actions: urls,
  time_constraints: list(
    map({
      name: text(needed),
      description: text(),
      start: text(needed),
      timezone: text(),
      duration: integer({ ...needed, constraints: [{ range: { min: 0 } }] }),
    }),
    { default: [] },
  ),
} satisfies Schema;

const operator = oneOf(['le', 'ge', 'eq', 'lt', 'gt', 'ne'], inPlace);
const threshold = {
  comparison_operator: operator,
  evaluation_periods: integer(inPlace),
  aggregation_method: text(inPlace),
  granularity: integer(inPlace),
  threshold: number({ ...needed, ...inPlace }),
} satisfies Schema;

const wanted = text({ ...needed, ...inPlace });

interface Declared {
  readonly name: string;
  /** As the service calls it. */
  readonly type: string;
  readonly properties: Schema;
  /** The rule that the properties of this type make; they are the rule when nobody says. */
  readonly rule?: (own: ValueMap) => ValueMap;
}

function bodyOf({ type, properties, rule }: Declared, thing: Resource): ValueMap {
  const entries = Object.entries(thing.properties);
  const isOwn = ([name]: readonly [string, unknown]) => Object.hasOwn(properties, name);
  const own = Object.fromEntries(entries.filter(isOwn));
  return {
    name: thing.physicalName,
    type,
    [`${type}_rule`]: rule?.(own) ?? own,
    ...Object.fromEntries(entries.filter((entry) => !isOwn(entry))),
  };
}

const pathOf = ({ physicalId = '' }: Resource) => `${alarms.path}/${physicalId}`;

const show = async (thing: Resource): Promise<ValueMap | undefined> =>
  thing.physicalId === undefined
    ? undefined
    : await thing.ask({ ...alarms, method: 'GET', path: pathOf(thing) });

const alarmType = (declared: Declared): ResourceType => ({
  name: declared.name,
  properties: { ...common, ...declared.properties },
  attributes: {},
  show,
  create: async (thing) => {
    const made = await thing.ask({ ...alarms, method: 'POST', body: bodyOf(declared, thing) });
    return done({ physicalId: textOf((made && at(made, 'alarm_id')) ?? '') });
  },
  update: async (thing) => {
    const body = bodyOf(declared, thing);
    await thing.ask({ ...alarms, method: 'PUT', path: pathOf(thing), body });
    return done();
  },
  remove: async (thing) => {
    if (thing.physicalId !== undefined)
      await thing.ask({ ...alarms, method: 'DELETE', path: pathOf(thing) });
    return done();
  },
  check: async (thing) => {
    if ((await show(thing)) === undefined) throw gone('alarm');
    return done();
  },
});

export const alarmTypes: readonly ResourceType[] = [
  alarmType({
    name: 'OS::Aodh::GnocchiResourcesAlarm',
    type: 'gnocchi_resources_threshold',
    properties: { ...threshold, metric: wanted, resource_id: wanted, resource_type: wanted },
  }),
  alarmType({
    name: 'OS::Aodh::GnocchiAggregationByMetricsAlarm',
    type: 'gnocchi_aggregation_by_metrics_threshold',
    properties: { ...threshold, metrics: list(undefined, { ...needed, ...inPlace }) },
  }),
  alarmType({
    name: 'OS::Aodh::GnocchiAggregationByResourcesAlarm',
    type: 'gnocchi_aggregation_by_resources_threshold',
    properties: { ...threshold, metric: wanted, query: wanted, resource_type: wanted },
  }),
  alarmType({
    name: 'OS::Aodh::EventAlarm',
    type: 'event',
    properties: {
      event_type: text({ ...inPlace, default: '*' }),
      query: list(
        map({
          field: text(),
          value: text(),
          op: operator,
          type: oneOf(['integer', 'float', 'string', 'boolean', 'datetime'], { default: 'string' }),
        }),
        inPlace,
      ),
    },
  }),
  alarmType({
    name: 'OS::Aodh::CompositeAlarm',
    type: 'composite',
    properties: {
      composite_rule: map(
        {
          operator: oneOf(['or', 'and'], needed),
          rules: list(undefined, { ...needed, constraints: [{ length: { min: 2 } }] }),
        },
        { ...needed, ...inPlace },
      ),
    },
    rule: (own) => {
      const given = at(own, 'composite_rule');
      const { operator: joined = 'or', rules = [] } = isMap(given) ? given : {};
      return { [textOf(joined)]: rules };
    },
  }),
];
