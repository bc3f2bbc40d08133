/** The `OS::Aodh` alarm types. They share their action properties, and differ in the rule. */
import { at, isMap, textOf } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { checkExists, removeAt } from '../entity.ts';
import {
  boolean,
  inPlace,
  integer,
  list,
  mandatory,
  map,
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
      name: text(mandatory),
      description: text(),
      start: text(mandatory),
      timezone: text(),
      duration: integer({ ...mandatory, constraints: [{ range: { min: 0 } }] }),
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
  threshold: number({ ...mandatory, ...inPlace }),
} satisfies Schema;

const requiredText = text({ ...mandatory, ...inPlace });

interface Declared {
  readonly name: string;
  readonly type: string;
  readonly properties: Schema;
  readonly rule?: (own: ValueMap) => ValueMap;
}

function bodyOf({ type, properties, rule }: Declared, resource: Resource): ValueMap {
  const entries = Object.entries(resource.properties);
  const isOwn = ([name]: readonly [string, unknown]) => Object.hasOwn(properties, name);
  const own = Object.fromEntries(entries.filter(isOwn));
  return {
    name: resource.physicalName,
    type,
    [`${type}_rule`]: rule?.(own) ?? own,
    ...Object.fromEntries(entries.filter((entry) => !isOwn(entry))),
  };
}

const pathOf = ({ physicalId = '' }: Resource) => `${alarms.path}/${physicalId}`;

const show = async (resource: Resource): Promise<ValueMap | undefined> =>
  resource.physicalId === undefined
    ? undefined
    : await resource.get(alarms.service, pathOf(resource));

const alarmType = (declared: Declared): ResourceType => ({
  name: declared.name,
  properties: { ...common, ...declared.properties },
  attributes: {},
  show,
  create: async (resource) => {
    const response = await resource.post(alarms.service, alarms.path, bodyOf(declared, resource));
    return done({ physicalId: textOf((response && at(response, 'alarm_id')) ?? '') });
  },
  update: async (resource) => {
    await resource.put(alarms.service, pathOf(resource), bodyOf(declared, resource));
    return done();
  },
  remove: removeAt(alarms.service, (id) => `${alarms.path}/${id}`),
  check: checkExists('alarm', show),
});

export const alarmTypes: readonly ResourceType[] = [
  alarmType({
    name: 'OS::Aodh::GnocchiResourcesAlarm',
    type: 'gnocchi_resources_threshold',
    properties: {
      ...threshold,
      metric: requiredText,
      resource_id: requiredText,
      resource_type: requiredText,
    },
  }),
  alarmType({
    name: 'OS::Aodh::GnocchiAggregationByMetricsAlarm',
    type: 'gnocchi_aggregation_by_metrics_threshold',
    properties: { ...threshold, metrics: list(undefined, { ...mandatory, ...inPlace }) },
  }),
  alarmType({
    name: 'OS::Aodh::GnocchiAggregationByResourcesAlarm',
    type: 'gnocchi_aggregation_by_resources_threshold',
    properties: {
      ...threshold,
      metric: requiredText,
      query: requiredText,
      resource_type: requiredText,
    },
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
          operator: oneOf(['or', 'and'], mandatory),
          rules: list(undefined, { ...mandatory, constraints: [{ length: { min: 2 } }] }),
        },
        { ...mandatory, ...inPlace },
      ),
    },
    rule: (own) => {
      const composite = at(own, 'composite_rule');
      const { operator: joined = 'or', rules = [] } = isMap(composite) ? composite : {};
      return { [textOf(joined)]: rules };
    },
  }),
];
