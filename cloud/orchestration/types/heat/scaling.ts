/** Groups that grow and shrink by signals. Members have numbers as names, and the oldest go first. */

import { Cron } from 'croner';
import { requireThread } from '../../template/meter.ts';
import {
  at,
  isEqual,
  isList,
  isMap,
  textOf,
  type Value,
  type ValueMap,
} from '../../template/value.ts';
import { inPlace, integer, map, needed, number, oneOf, text } from '../schema.ts';
import { done, type Progress, type Resource, type ResourceType, waiting } from '../type.ts';
import { byAge, byPlace, paceFrom, rolling, settleInBatches } from './batches.ts';
import { settle, stackActs } from './within.ts';

const membersMax = 1_000;

export interface Members {
  readonly names: readonly string[];
  /** What the next new one is called. */
  readonly next: number;
}

export function membersIn(data: ValueMap): Members | undefined {
  const { members, next } = data;
  return isList(members) ? { names: members.map(textOf), next: Number(next) } : undefined;
}

/** Members that nobody is led to any more, and when they go. */
export interface Leaving {
  readonly names: readonly string[];
  readonly untilMs: number;
}

export function leavingIn({ leaving }: ValueMap): Leaving {
  const names = isMap(leaving ?? null) ? at(leaving as ValueMap, 'names') : undefined;
  if (!isList(names)) return { names: [], untilMs: 0 };
  return { names: names.map(textOf), untilMs: Number(at(leaving as ValueMap, 'until_ms')) };
}

export const leavingData = ({ names, untilMs }: Leaving): ValueMap => ({
  leaving: names.length === 0 ? null : { names, until_ms: untilMs },
});

export const membersData = ({ names, next }: Members): ValueMap => ({ members: names, next });

/** Within what the group may have. */
export function sizeWithin(wanted: number, properties: ValueMap): number {
  const [min, max] = [Number(at(properties, 'min_size')), Number(at(properties, 'max_size'))];
  return Math.max(min, Math.min(max, wanted, membersMax));
}

/** Nobody is sent away for the price; `min_size` is had in any case. */
export function affordable(
  count: number,
  priced: number | undefined,
  properties: ValueMap,
): number {
  const limit = at(properties, 'hourly_price_max');
  if (limit === undefined || priced === undefined || priced === 0) return Number.POSITIVE_INFINITY;
  // Prices have few places, and their fractions in binary have none that end.
  return Math.max(count, Math.floor(Number(limit) / priced + 1e-9));
}

export function resized({ names, next }: Members, wanted: number, properties: ValueMap): Members {
  const count = sizeWithin(wanted, properties);
  const fresh = Array.from({ length: Math.max(0, count - names.length) }, (_, index) =>
    String(next + index),
  );
  const kept = names.slice(Math.max(0, names.length - count));
  return { names: [...kept, ...fresh], next: next + fresh.length };
}

export const templateOf = (properties: ValueMap, { names }: Pick<Members, 'names'>): Value => ({
  heat_template_version: '2015-04-30',
  resources: Object.fromEntries(names.map((name) => [name, at(properties, 'resource') ?? {}])),
});

/** The members that an update leads to. Signals have changed the group's size: a new template alone does not. */
function membersAfter(thing: Resource, known: Members | undefined): Members {
  const { properties, before } = thing;
  const original = originalsOf(thing, known);
  if (original !== undefined && thing.rollbackSinceMs !== undefined) return original;
  const desired = at(properties, 'desired_capacity');
  // One that is adopted is as large as it is.
  const isOld = Object.keys(before).length > 0;
  const isAsked = isOld && desired !== undefined && desired !== at(before, 'desired_capacity');
  const wanted = known === undefined || isAsked ? Number(desired ?? 0) : known.names.length;
  return resized(original ?? known ?? { names: [], next: 0 }, wanted, properties);
}

/** The members from before an update that is not committed, if the group returns to their definition. They still exist. */
function originalsOf(
  { undo, properties }: Resource,
  known: Members | undefined,
): Members | undefined {
  const original = undo && membersIn(undo);
  if (original === undefined || !isEqual(undo?.resource ?? null, properties.resource ?? null))
    return undefined;
  return { names: original.names, next: Math.max(original.next, known?.next ?? 0) };
}

async function settleScaling(thing: Resource): Promise<Progress> {
  const { properties, before, data, progress } = thing;
  const start = at(progress, 'start');
  const known = membersIn(isMap(start) ? start : data);
  const former = at(before, 'resource');
  if (known !== undefined && start === undefined) {
    const isFirst = thing.undo === undefined && former !== undefined;
    const undo = isFirst ? { undo: { ...membersData(known), resource: former } } : {};
    return waiting({ progress: { start: membersData(known) }, ...undo });
  }
  const members = membersAfter(thing, known);
  const resource = at(properties, 'resource') ?? {};
  const pace = paceFrom(at(properties, 'rolling_updates'));
  const isReturning = originalsOf(thing, known) !== undefined;
  // Originals that come back are running already, beside their replacements.
  const isAtOnce =
    former === undefined ||
    isEqual(former, resource) ||
    (isReturning && !isEqual(members.names, known?.names ?? []));
  if (known === undefined || pace === undefined || isAtOnce) {
    const template = templateOf(properties, members);
    const news = await settle(thing, { template, parameters: {} });
    return { ...news, data: membersData(members) };
  }
  const size = members.names.length;
  const spare = Array.from({ length: pace.batchMax }, (_, index) => String(known.next + index));
  const by = isReturning ? byPlace([...members.names, ...spare], size) : byAge(known.next);
  const { last, ...news } = await settleInBatches(thing, {
    size,
    pace,
    by,
    definition: () => resource,
  });
  const next = Math.max(known.next, ...last.members.map((name) => Number(name) + 1));
  return { ...news, ...(news.done ? { data: membersData({ names: last.members, next }) } : {}) };
}

const range = (min: number) => ({ constraints: [{ range: { min } }] });

export const autoScalingGroup: ResourceType = {
  name: 'OS::Heat::AutoScalingGroup',
  properties: {
    cooldown: integer(inPlace),
    desired_capacity: integer(inPlace),
    // Beyond upstream: how long members stay that are not listed any more, for those who still know them.
    drain_seconds: integer({ ...inPlace, ...range(0) }),
    // Beyond upstream: what all members may cost together, in the currency of the prices.
    hourly_price_max: number({ ...inPlace, ...range(0) }),
    max_size: integer({ ...needed, ...inPlace, ...range(0) }),
    min_size: integer({ ...needed, ...inPlace, ...range(0) }),
    resource: map(undefined, { ...needed, ...inPlace }),
    rolling_updates: map(rolling, {
      ...inPlace,
      default: { max_batch_size: 1, min_in_service: 0, pause_time: 0 },
    }),
  },
  attributes: {
    current_size: 'The current size of AutoscalingResourceGroup.',
    outputs: 'A map of resource names to the specified attribute of each individual resource.',
    outputs_list: 'A list of the specified attribute of each individual resource.',
    refs: 'A list of resource IDs for the resources in the group.',
    refs_map: 'A map of resource names to IDs for the resources in the group.',
  },
  refuses: ({ min_size: min, max_size: max, desired_capacity: desired }) => {
    if (Number(min) > Number(max)) return 'MinSize can not be greater than MaxSize';
    const isWithin =
      desired === undefined || (Number(desired) >= Number(min) && Number(desired) <= Number(max));
    return isWithin ? undefined : 'DesiredCapacity must be between MinSize and MaxSize';
  },
  ...stackActs(settleScaling),
  within: (properties) => {
    const desired = Number(at(properties, 'desired_capacity') ?? 0);
    const members = resized({ names: [], next: 0 }, desired, properties);
    return { template: templateOf(properties, members), parameters: {} };
  },
  withinAfter: async (thing) => ({
    template: templateOf(thing.properties, membersAfter(thing, membersIn(thing.data))),
    parameters: {},
  }),
  anyAttribute: true,
  attribute: async (thing, name, path) => {
    // Who is still being made or about to go is not listed, so that nobody is led to it.
    const isList = !/^(current_size|resource\..*)$/.test(name);
    const there = Object.entries(await thing.nested.references(isList ? 'made' : undefined));
    const members = membersIn(thing.data);
    const wanted = members && new Set(members.names);
    const listed = there.filter(([one]) => wanted?.has(one) !== false);
    const references = Object.fromEntries(listed);
    const names = Object.keys(references).sort((one, other) => Number(one) - Number(other));
    if (name === 'current_size') return names.length;
    if (name === 'refs_map') return references;
    if (name === 'refs') return names.map((one) => references[one] ?? null);
    const [, member, attribute = ''] = /^resource\.([^.]+)\.?(.*)$/s.exec(name) ?? [];
    if (member !== undefined)
      return attribute === ''
        ? (references[member] ?? null)
        : await thing.nested.attribute(member, [attribute]);
    const values = await Promise.all(names.map((one) => thing.nested.attribute(one, path)));
    const found: Value =
      name === 'outputs'
        ? Object.fromEntries(names.map((one, index) => [one, values[index] ?? null]))
        : values;
    // The path is followed again by whoever asks.
    return path.reduceRight<Value>((within, key) => ({ [textOf(key)]: within }), found);
  },
};

/** Five fields, or six with seconds before them. */
const cronForm = { allowed_pattern: '(\\S+\\s+){4,5}\\S+|@[a-z]+' };

export const scalingPolicy: ResourceType = {
  name: 'OS::Heat::ScalingPolicy',
  properties: {
    adjustment_type: oneOf(['change_in_capacity', 'exact_capacity', 'percent_change_in_capacity'], {
      ...needed,
      ...inPlace,
    }),
    auto_scaling_group_id: text(needed),
    cooldown: number(inPlace),
    min_adjustment_step: integer({ ...inPlace, ...range(0) }),
    scaling_adjustment: number({ ...needed, ...inPlace }),
    // Beyond upstream: times at which it acts by itself, as in a crontab.
    schedule: map(
      { start: text({ ...needed, constraints: [cronForm] }), timezone: text() },
      inPlace,
    ),
  },
  attributes: {
    alarm_url: 'A signed url to handle the alarm.',
    signal_url: 'A url to handle the alarm using native API.',
  },
  secret: { attribute: (name) => name !== 'signal_url' },
  refuses: ({ adjustment_type: type, min_adjustment_step: step, ...rest }) =>
    step !== undefined && type !== 'percent_change_in_capacity'
      ? 'min_adjustment_step property should only be specified for adjustment_type with value percent_change_in_capacity.'
      : scheduleProblem(rest),
  create: async (thing) => done({ physicalId: thing.physicalName }),
  update: async () => done(),
  remove: async () => done(),
  attribute: async (thing, name) => {
    const { url, guestUrl } = thing.signalling();
    return name === 'signal_url' ? url : guestUrl;
  },
  isScaling: true,
};

export interface Schedule {
  /** The latest of its times up to a moment. */
  last(nowMs: number): number | undefined;
}

/** Fails when it is none. */
export function scheduleOf(policy: ValueMap): Schedule | undefined {
  const given = at(policy, 'schedule');
  if (!isMap(given ?? null)) return undefined;
  const { start = '', timezone = '' } = given as ValueMap;
  const zone = textOf(timezone);
  const cron = new Cron(textOf(start), { paused: true, timezone: zone === '' ? 'UTC' : zone });
  return {
    // One that is right now counts as well.
    last: (nowMs) => cron.previousRuns(1, new Date(nowMs + 1_000))[0]?.getTime(),
  };
}

const farMs = Date.UTC(2100);

function scheduleProblem(policy: ValueMap): string | undefined {
  if (at(policy, 'schedule') !== undefined) requireThread();
  try {
    const schedule = scheduleOf(policy);
    // Its time zone is looked at only when a time is asked for; and to find none takes long each time.
    const isNever = schedule !== undefined && schedule.last(farMs) === undefined;
    return isNever
      ? 'The schedule never triggers: its date does not exist. Correct the cron expression.'
      : undefined;
  } catch (error) {
    return `The schedule must be a valid cron expression and time zone: ${String(error).slice(0, 200)}`;
  }
}

/** How many members there shall be after a signal. Parts of a member count away from zero, whole ones towards it. */
export function adjusted(count: number, policy: ValueMap): number {
  const adjustment = Number(at(policy, 'scaling_adjustment'));
  const type = at(policy, 'adjustment_type');
  if (type === 'exact_capacity') return adjustment;
  if (type === 'change_in_capacity') return count + adjustment;
  const delta = (count * adjustment) / 100;
  const size = Math.abs(delta) < 1 ? Math.ceil(Math.abs(delta)) : Math.floor(Math.abs(delta));
  const step = Number(at(policy, 'min_adjustment_step') ?? 0);
  return count + Math.sign(delta) * (delta === 0 ? 0 : Math.max(size, step));
}

/** What an alarm says of itself; a signal without words is one. */
export function isAlarm(details: Value): boolean {
  const given = isMap(details) ? details : {};
  return textOf(at(given, 'current') ?? at(given, 'state') ?? 'alarm').toLowerCase() === 'alarm';
}
