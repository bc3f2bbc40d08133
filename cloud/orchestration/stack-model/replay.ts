/** Loads past measures, and simulates a scaling group on them. */
import { badRequest, notFound } from '../failures.ts';
import { compute } from '../jobs/compute.ts';
import { namedPropertiesJob } from '../jobs/evaluate.ts';
import {
  memberHoursOf,
  type ScalingOutcome,
  type SimulatedAlarm,
  type SimulatedPolicy,
  simulateScaling,
} from '../plan/simulate-scaling.ts';
import { priceOf } from '../signals/member-price.ts';
import type { ResourceDefinition, StackDefinition } from '../template/definition.ts';
import { at, isList, textOf } from '../template/value.ts';
import type { ValueMap } from '../template/value-types.ts';
import {
  autoScalingGroup,
  clampGroupSize,
  membersIn,
  scalingPolicy,
  scheduleOf,
} from '../types/heat/scaling.ts';
import type { StackView } from './view.ts';

export interface Replay extends ScalingOutcome {
  readonly group: string;
  readonly fromUs: number;
  readonly toUs: number;
  readonly wasMemberHours: number | undefined;
  readonly price: { readonly amount: number; readonly currency: string } | undefined;
}

export interface ReplayQuery {
  readonly group: string;
  readonly days: number;
  readonly definition: StackDefinition;
}

const dayUs = 86_400_000_000;
/** The limit on the group's policies, and on the alarms that signal them. */
const simulatedMax = 10;
const valuesMax = 200_000;
const watchedType = 'OS::Aodh::GnocchiAggregationByResourcesAlarm';

export async function replay(view: StackView, query: ReplayQuery): Promise<Replay> {
  const { core } = view;
  const { group: name, days, definition } = query;
  const all = [...definition.resources.values()];
  const ofType = (type: string) => all.filter(({ standsFor }) => standsFor === type);
  const groupDefinition = definition.resources.get(name);
  if (groupDefinition === undefined) throw notFound('Resource', name);
  if (groupDefinition.standsFor !== autoScalingGroup.name)
    throw badRequest(`Resource ${name} cannot be replayed: choose an ${autoScalingGroup.name}`);
  const involved = [groupDefinition, ...ofType(scalingPolicy.name), ...ofType(watchedType)];
  const known = await compute(view, namedPropertiesJob, { definition, resources: involved });
  const propertiesOf = (one: ResourceDefinition): ValueMap => known.get(one.name) ?? {};

  const toUs = core.nowUs();
  const fromUs = toUs - days * dayUs;
  const policies = ofType(scalingPolicy.name)
    .map((one): SimulatedPolicy => {
      const properties = propertiesOf(one);
      return { name: one.name, properties, schedule: scheduleOf(properties) };
    })
    .filter(({ properties }) => at(properties, 'auto_scaling_group_id') === name);
  const alarms = ofType(watchedType)
    .map(propertiesOf)
    .flatMap((rule) => {
      const actions = at(rule, 'alarm_actions');
      const names = isList(actions) ? actions : [];
      return policies
        .filter((policy) => names.includes(policy.name))
        .map((policy) => ({ policy: policy.name, rule }));
    });
  if (policies.length > simulatedMax || alarms.length > simulatedMax)
    throw badRequest(
      `A replay supports at most ${simulatedMax} policies and alarms per group. Remove some`,
    );
  const watched: SimulatedAlarm[] = [];
  let values = 0;
  for (const one of alarms) {
    const load = await loadOf(view, one.rule, { fromUs, toUs });
    values += load.length;
    if (values > valuesMax)
      throw badRequest('There are too many measures to replay. Choose fewer days');
    watched.push({ ...one, load });
  }

  const current = view.records.find((one) => one.isCurrent && one.name === name);
  const price = current && (await priceOf(core, current));
  const members = current && membersIn(current.state.data)?.names.length;
  const group = propertiesOf(groupDefinition);
  const first = watched.find(({ load }) => load.length > 0);
  const count = first?.load[0]?.count ?? members ?? clampGroupSize(0, group);
  const scenario = { group, policies, watched, count, memberPrice: price?.amount, fromUs, toUs };
  return {
    group: name,
    fromUs,
    toUs,
    price,
    wasMemberHours: first && memberHoursOf(first),
    ...simulateScaling(scenario),
  };
}

/** Reads a day at a time, because a query returns a limited number of values. */
async function loadOf(
  { core, stack }: StackView,
  rule: ValueMap,
  { fromUs, toUs }: { readonly fromUs: number; readonly toUs: number },
): Promise<SimulatedAlarm['load']> {
  const query = {
    metric: textOf(at(rule, 'metric') ?? ''),
    resourceType: textOf(at(rule, 'resource_type') ?? ''),
    query: queryOf(textOf(at(rule, 'query') ?? '{}')),
    method: textOf(at(rule, 'aggregation_method') ?? 'mean'),
    granularitySeconds: Number(at(rule, 'granularity') ?? 60),
  };
  const load = [];
  for (let from = fromUs; from < toUs; from += dayUs) {
    const span = { fromUs: from, toUs: Math.min(from + dayUs, toUs) };
    load.push(...(await core.loadHistory(stack.project_id, { ...query, ...span })));
  }
  return load;
}

/** A query is either JSON or in the client's text syntax. */
function queryOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
