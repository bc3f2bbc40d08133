/** What a scaling group would have done with the load of the last days, as its measures tell it. */
import { badRequest, notFound } from '../failures.ts';
import { compute } from '../jobs/compute.ts';
import { namedPropertiesJob } from '../jobs/evaluate.ts';
import { hoursOf, type PlayedPolicy, play, type Replayed, type Watched } from '../plan/play.ts';
import { priceOf } from '../signals/member-price.ts';
import type { ResourceDefinition, StackDefinition } from '../template/definition.ts';
import { at, isList, textOf, type ValueMap } from '../template/value.ts';
import {
  autoScalingGroup,
  membersIn,
  scalingPolicy,
  scheduleOf,
  sizeWithin,
} from '../types/heat/scaling.ts';
import type { StackView } from './view.ts';

export interface Replay extends Replayed {
  readonly group: string;
  readonly fromUs: number;
  readonly toUs: number;
  /** As it was, where there are measures. */
  readonly wasMemberHours: number | undefined;
  /** Of one member for an hour, now. */
  readonly price: { readonly amount: number; readonly currency: string } | undefined;
}

export interface ReplayQuery {
  readonly group: string;
  readonly days: number;
  /** The stack as it is, or as somebody means it to be. */
  readonly definition: StackDefinition;
}

const dayUs = 86_400_000_000;
/** Policies of the group, and alarms that tell them. */
const playedMax = 10;
const valuesMax = 200_000;
const watchedType = 'OS::Aodh::GnocchiAggregationByResourcesAlarm';

export async function replay(view: StackView, query: ReplayQuery): Promise<Replay> {
  const { core } = view;
  const { group: name, days, definition } = query;
  const all = [...definition.resources.values()];
  const ofType = (type: string) => all.filter(({ standsFor }) => standsFor === type);
  const found = definition.resources.get(name);
  if (found === undefined) throw notFound('Resource', name);
  if (found.standsFor !== autoScalingGroup.name)
    throw badRequest(`Resource ${name} cannot be replayed: choose an ${autoScalingGroup.name}`);
  const wanted = [found, ...ofType(scalingPolicy.name), ...ofType(watchedType)];
  const known = await compute(view, namedPropertiesJob, { definition, resources: wanted });
  const propertiesOf = (one: ResourceDefinition): ValueMap => known.get(one.name) ?? {};

  const toUs = core.nowUs();
  const fromUs = toUs - days * dayUs;
  const policies = ofType(scalingPolicy.name)
    .map((one): PlayedPolicy => {
      const properties = propertiesOf(one);
      return { name: one.name, properties, schedule: scheduleOf(properties) };
    })
    .filter(({ properties }) => at(properties, 'auto_scaling_group_id') === name);
  const told = ofType(watchedType)
    .map(propertiesOf)
    .flatMap((rule) => {
      const actions = at(rule, 'alarm_actions');
      const names = isList(actions) ? actions : [];
      return policies
        .filter((policy) => names.includes(policy.name))
        .map((policy) => ({ policy: policy.name, rule }));
    });
  if (policies.length > playedMax || told.length > playedMax)
    throw badRequest(
      `A replay supports at most ${playedMax} policies and alarms per group. Remove some`,
    );
  const watched: Watched[] = [];
  let values = 0;
  for (const one of told) {
    const load = await loadOf(view, one.rule, { fromUs, toUs });
    values += load.length;
    if (values > valuesMax)
      throw badRequest('There are too many measures to replay. Choose fewer days');
    watched.push({ ...one, load });
  }

  const current = view.things.find((one) => one.isCurrent && one.name === name);
  const price = current && (await priceOf(core, current));
  const members = current && membersIn(current.state.data)?.names.length;
  const group = propertiesOf(found);
  const first = watched.find(({ load }) => load.length > 0);
  const count = first?.load[0]?.count ?? members ?? sizeWithin(0, group);
  const played = { group, policies, watched, count, memberPrice: price?.amount, fromUs, toUs };
  return {
    group: name,
    fromUs,
    toUs,
    price,
    wasMemberHours: first && hoursOf(first),
    ...play(played),
  };
}

/** A day at a time: an answer holds only so many values. */
async function loadOf(
  { core, stack }: StackView,
  rule: ValueMap,
  { fromUs, toUs }: { readonly fromUs: number; readonly toUs: number },
): Promise<Watched['load']> {
  const asked = {
    metric: textOf(at(rule, 'metric') ?? ''),
    resourceType: textOf(at(rule, 'resource_type') ?? ''),
    query: queryOf(textOf(at(rule, 'query') ?? '{}')),
    method: textOf(at(rule, 'aggregation_method') ?? 'mean'),
    granularitySeconds: Number(at(rule, 'granularity') ?? 60),
  };
  const load = [];
  for (let from = fromUs; from < toUs; from += dayUs) {
    const span = { fromUs: from, toUs: Math.min(from + dayUs, toUs) };
    load.push(...(await core.loadHistory(stack.project_id, { ...asked, ...span })));
  }
  return load;
}

/** JSON, or the words of the client. */
function queryOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
