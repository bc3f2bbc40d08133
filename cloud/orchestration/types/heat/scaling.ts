/** Scaling groups and policies. Members have numeric names, and the oldest are removed first. */
import { Cron } from 'croner';
import { requireThread } from '../../template/meter.ts';
import { at, isEqual, isList, isMap, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { atLeast, inPlace, integer, mandatory, map, number, oneOf, text } from '../schema.ts';
import { done, type Progress, type Resource, type ResourceType, waiting } from '../type.ts';
import {
  convergeInBatches,
  orderByAge,
  orderByIndex,
  parseBatchPolicy,
  rolling,
} from './batches.ts';
import { convergeNested, nestedStackActions } from './nested-actions.ts';

const membersMax = 1_000;

export interface ScalingMembers {
  readonly names: readonly string[];
  readonly next: number;
}

export function membersIn(data: ValueMap): ScalingMembers | undefined {
  const { members, next } = data;
  return isList(members) ? { names: members.map(textOf), next: Number(next) } : undefined;
}

/** Draining members, which are no longer listed, and the time of their deletion. */
export interface DrainingMembers {
  readonly names: readonly string[];
  readonly untilMs: number;
}

export function drainingIn({ leaving }: ValueMap): DrainingMembers {
  const names = isMap(leaving ?? null) ? at(leaving as ValueMap, 'names') : undefined;
  if (!isList(names)) return { names: [], untilMs: 0 };
  return { names: names.map(textOf), untilMs: Number(at(leaving as ValueMap, 'until_ms')) };
}

export const drainingData = ({ names, untilMs }: DrainingMembers): ValueMap => ({
  leaving: names.length === 0 ? null : { names, until_ms: untilMs },
});

export const membersData = ({ names, next }: ScalingMembers): ValueMap => ({
  members: names,
  next,
});

export function clampGroupSize(desired: number, properties: ValueMap): number {
  const [min, max] = [Number(at(properties, 'min_size')), Number(at(properties, 'max_size'))];
  return Math.max(min, Math.min(max, desired, membersMax));
}

/** The price limit never removes members, and `min_size` overrides it. */
export function affordableSize(
  count: number,
  priced: number | undefined,
  properties: ValueMap,
): number {
  const limit = at(properties, 'hourly_price_max');
  if (limit === undefined || priced === undefined || priced === 0) return Number.POSITIVE_INFINITY;
  // The epsilon absorbs the binary rounding of decimal prices.
  return Math.max(count, Math.floor(Number(limit) / priced + 1e-9));
}

export function resized(
  { names, next }: ScalingMembers,
  desired: number,
  properties: ValueMap,
): ScalingMembers {
  const count = clampGroupSize(desired, properties);
  const fresh = Array.from({ length: Math.max(0, count - names.length) }, (_, index) =>
    String(next + index),
  );
  const retained = names.slice(Math.max(0, names.length - count));
  return { names: [...retained, ...fresh], next: next + fresh.length };
}

export const templateOf = (
  properties: ValueMap,
  { names }: Pick<ScalingMembers, 'names'>,
): Value => ({
  heat_template_version: '2015-04-30',
  resources: Object.fromEntries(names.map((name) => [name, at(properties, 'resource') ?? {}])),
});

/** The members after an update. A new template alone keeps the size that signals have set. */
function membersAfter(resource: Resource, known: ScalingMembers | undefined): ScalingMembers {
  const { properties, before } = resource;
  const original = originalsOf(resource, known);
  if (original !== undefined && resource.rollbackSinceMs !== undefined) return original;
  const desired = at(properties, 'desired_capacity');
  // An adopted group keeps its size.
  const isOld = Object.keys(before).length > 0;
  const isResized = isOld && desired !== undefined && desired !== at(before, 'desired_capacity');
  const size = known === undefined || isResized ? Number(desired ?? 0) : known.names.length;
  return resized(original ?? known ?? { names: [], next: 0 }, size, properties);
}

/** The members from before an uncommitted update, if the group returns to their definition. */
function originalsOf(
  { undo, properties }: Resource,
  known: ScalingMembers | undefined,
): ScalingMembers | undefined {
  const original = undo && membersIn(undo);
  if (original === undefined || !isEqual(undo?.resource ?? null, properties.resource ?? null))
    return undefined;
  return { names: original.names, next: Math.max(original.next, known?.next ?? 0) };
}

async function settleScaling(resource: Resource): Promise<Progress> {
  const { properties, before, data, progress } = resource;
  const start = at(progress, 'start');
  const known = membersIn(isMap(start) ? start : data);
  const former = at(before, 'resource');
  if (known !== undefined && start === undefined) {
    const isFirst = resource.undo === undefined && former !== undefined;
    const undo = isFirst ? { undo: { ...membersData(known), resource: former } } : {};
    return waiting({ progress: { start: membersData(known) }, ...undo });
  }
  const members = membersAfter(resource, known);
  const member = at(properties, 'resource') ?? {};
  const pace = parseBatchPolicy(at(properties, 'rolling_updates'));
  const isReturning = originalsOf(resource, known) !== undefined;
  // Returning originals are already running, beside their replacements.
  const isAtOnce =
    former === undefined ||
    isEqual(former, member) ||
    (isReturning && !isEqual(members.names, known?.names ?? []));
  if (known === undefined || pace === undefined || isAtOnce) {
    const template = templateOf(properties, members);
    const outcome = await convergeNested(resource, { template, parameters: {} });
    return { ...outcome, data: membersData(members) };
  }
  const size = members.names.length;
  const spare = Array.from({ length: pace.batchMax }, (_, index) => String(known.next + index));
  const by = isReturning
    ? orderByIndex([...members.names, ...spare], size)
    : orderByAge(known.next);
  const { last, ...outcome } = await convergeInBatches(resource, {
    size,
    pace,
    by,
    definition: () => member,
  });
  const next = Math.max(known.next, ...last.members.map((name) => Number(name) + 1));
  return outcome.done ? { ...outcome, data: membersData({ names: last.members, next }) } : outcome;
}

export const autoScalingGroup: ResourceType = {
  name: 'OS::Heat::AutoScalingGroup',
  properties: {
    cooldown: integer(inPlace),
    desired_capacity: integer(inPlace),
    // An extension: how long removed members keep running for their remaining clients.
    drain_seconds: integer({ ...inPlace, ...atLeast(0) }),
    // An extension: the maximum hourly price of all members together.
    hourly_price_max: number({ ...inPlace, ...atLeast(0) }),
    max_size: integer({ ...mandatory, ...inPlace, ...atLeast(0) }),
    min_size: integer({ ...mandatory, ...inPlace, ...atLeast(0) }),
    resource: map(undefined, { ...mandatory, ...inPlace }),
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
  propertyConflict: ({ min_size: min, max_size: max, desired_capacity: desired }) => {
    if (Number(min) > Number(max)) return 'MinSize can not be greater than MaxSize';
    const isWithin =
      desired === undefined || (Number(desired) >= Number(min) && Number(desired) <= Number(max));
    return isWithin ? undefined : 'DesiredCapacity must be between MinSize and MaxSize';
  },
  ...nestedStackActions(settleScaling),
  nestedStack: (properties) => {
    const desired = Number(at(properties, 'desired_capacity') ?? 0);
    const members = resized({ names: [], next: 0 }, desired, properties);
    return { template: templateOf(properties, members), parameters: {} };
  },
  nestedStackAfterUpdate: async (resource) => ({
    template: templateOf(resource.properties, membersAfter(resource, membersIn(resource.data))),
    parameters: {},
  }),
  anyAttribute: true,
  attribute: async (resource, name, path) => {
    // Members in creation or draining are not listed, so that they get no traffic.
    const isList = !/^(current_size|resource\..*)$/.test(name);
    const there = Object.entries(await resource.nested.references(isList ? 'made' : undefined));
    const members = membersIn(resource.data);
    const current = members && new Set(members.names);
    const listed = there.filter(([one]) => current?.has(one) !== false);
    const references = Object.fromEntries(listed);
    const names = Object.keys(references).sort((one, other) => Number(one) - Number(other));
    if (name === 'current_size') return names.length;
    if (name === 'refs_map') return references;
    if (name === 'refs') return names.map((one) => references[one] ?? null);
    const [, member, attribute = ''] = /^resource\.([^.]+)\.?(.*)$/s.exec(name) ?? [];
    if (member !== undefined)
      return attribute === ''
        ? (references[member] ?? null)
        : await resource.nested.attribute(member, [attribute]);
    const values = await Promise.all(names.map((one) => resource.nested.attribute(one, path)));
    const result: Value =
      name === 'outputs'
        ? Object.fromEntries(names.map((one, index) => [one, values[index] ?? null]))
        : values;
    // The caller applies the path again, so the value is wrapped in it.
    return path.reduceRight<Value>((within, key) => ({ [textOf(key)]: within }), result);
  },
};

/** Five fields, or six with seconds before them. */
const cronForm = { allowed_pattern: '(\\S+\\s+){4,5}\\S+|@[a-z]+' };

export const scalingPolicy: ResourceType = {
  name: 'OS::Heat::ScalingPolicy',
  properties: {
    adjustment_type: oneOf(['change_in_capacity', 'exact_capacity', 'percent_change_in_capacity'], {
      ...mandatory,
      ...inPlace,
    }),
    auto_scaling_group_id: text(mandatory),
    cooldown: number(inPlace),
    min_adjustment_step: integer({ ...inPlace, ...atLeast(0) }),
    scaling_adjustment: number({ ...mandatory, ...inPlace }),
    // An extension: a cron schedule on which the policy runs without a signal.
    schedule: map(
      { start: text({ ...mandatory, constraints: [cronForm] }), timezone: text() },
      inPlace,
    ),
  },
  attributes: {
    alarm_url: 'A signed url to handle the alarm.',
    signal_url: 'A url to handle the alarm using native API.',
  },
  secret: { attribute: (name) => name !== 'signal_url' },
  propertyConflict: ({ adjustment_type: type, min_adjustment_step: step, ...rest }) =>
    step !== undefined && type !== 'percent_change_in_capacity'
      ? 'min_adjustment_step property should only be specified for adjustment_type with value percent_change_in_capacity.'
      : scheduleProblem(rest),
  create: async (resource) => done({ physicalId: resource.physicalName }),
  update: async () => done(),
  remove: async () => done(),
  attribute: async (resource, name) => {
    const { url, guestUrl } = resource.signalling();
    return name === 'signal_url' ? url : guestUrl;
  },
  isScaling: true,
};

export interface Schedule {
  last(nowMs: number): number | undefined;
}

/** Fails if the cron expression is invalid. */
export function scheduleOf(policy: ValueMap): Schedule | undefined {
  const schedule = at(policy, 'schedule');
  if (!isMap(schedule ?? null)) return undefined;
  const { start = '', timezone = '' } = schedule as ValueMap;
  const zone = textOf(timezone);
  const cron = new Cron(textOf(start), { paused: true, timezone: zone === '' ? 'UTC' : zone });
  return {
    // A time that is exactly now counts.
    last: (nowMs) => cron.previousRuns(1, new Date(nowMs + 1_000))[0]?.getTime(),
  };
}

const farMs = Date.UTC(2100);

function scheduleProblem(policy: ValueMap): string | undefined {
  if (at(policy, 'schedule') !== undefined) requireThread();
  try {
    const schedule = scheduleOf(policy);
    // Only a search validates the time zone, and a schedule that never fires is slow to search.
    const isNever = schedule !== undefined && schedule.last(farMs) === undefined;
    return isNever
      ? 'The schedule never triggers: its date does not exist. Correct the cron expression.'
      : undefined;
  } catch (error) {
    return `The schedule must be a valid cron expression and time zone: ${String(error).slice(0, 200)}`;
  }
}

/** The size after a signal. As in Heat, a fraction below 1 rounds up, and others round down. */
export function adjustedSize(count: number, policy: ValueMap): number {
  const adjustment = Number(at(policy, 'scaling_adjustment'));
  const type = at(policy, 'adjustment_type');
  if (type === 'exact_capacity') return adjustment;
  if (type === 'change_in_capacity') return count + adjustment;
  const delta = (count * adjustment) / 100;
  const size = Math.abs(delta) < 1 ? Math.ceil(Math.abs(delta)) : Math.floor(Math.abs(delta));
  const step = Number(at(policy, 'min_adjustment_step') ?? 0);
  return count + Math.sign(delta) * (delta === 0 ? 0 : Math.max(size, step));
}

export function isAlarm(details: Value): boolean {
  const body = isMap(details) ? details : {};
  return textOf(at(body, 'current') ?? at(body, 'state') ?? 'alarm').toLowerCase() === 'alarm';
}
