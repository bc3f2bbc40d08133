/**
 * Batched creation and rolling updates of groups. Each batch is one template of the nested stack.
 * The batches derive from the group's initial state, so a repeated batch is identical.
 */
import { isFailure } from '#common';
import { resourcesMax } from '../../template/definition.ts';
import { at, isEqual, isMap, textListIn } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { atLeast, integer, map, number, type Schema } from '../schema.ts';
import { done, type NestedStack, type Progress, type Resource, waiting } from '../type.ts';
import { convergeNested, nestedProgress } from './nested-actions.ts';

export interface BatchPolicy {
  /** Heat's `max_batch_size`. */
  readonly batchMax: number;
  /** Heat's `min_in_service`. */
  readonly inServiceMin: number;
  readonly pauseMs: number;
}

/** The members after a batch. The `fresh` ones have the new definition. */
export interface BatchState {
  readonly members: readonly string[];
  readonly fresh: ReadonlySet<string>;
}

/** The order in which members are updated, and the naming of new ones. */
export interface MemberOrdering {
  /** Sorts the members that are updated or removed next to the front. */
  order(stage: BatchState, size: number): readonly string[];
  next(members: readonly string[], size: number): string;
  /** Whether members beyond the desired size are temporary, and are removed after the update. */
  readonly isByIndex: boolean;
}

const batch: Schema = {
  max_batch_size: integer({ default: 1, ...atLeast(1) }),
  pause_time: number({ default: 0, ...atLeast(0) }),
};

export const rolling: Schema = {
  ...batch,
  min_in_service: integer({ default: 0, ...atLeast(0) }),
};

export const groupPolicies: Schema = { batch_create: map(batch), rolling_update: map(rolling) };

/** Reads the batch policy for this change; undefined if all members change at once. */
export function batchPolicyOf(
  { policy, before }: Resource,
  isOther: boolean,
): BatchPolicy | undefined {
  const isNew = Object.keys(before).length === 0;
  return isNew || isOther
    ? parseBatchPolicy(at(policy, isNew ? 'batch_create' : 'rolling_update'))
    : undefined;
}

export function parseBatchPolicy(policy: Value | undefined): BatchPolicy | undefined {
  if (!isMap(policy)) return undefined;
  return {
    batchMax: Math.min(Number(at(policy, 'max_batch_size') ?? 1), resourcesMax),
    inServiceMin: Number(at(policy, 'min_in_service') ?? 0),
    pauseMs: Number(at(policy, 'pause_time') ?? 0) * 1_000,
  };
}

export function planBatches(
  first: BatchState,
  size: number,
  pace: BatchPolicy,
  by: MemberOrdering,
): BatchState[] {
  const stages: BatchState[] = [];
  let stage = first;
  let changed = 0;
  while (changed < stage.members.length || stage.members.length !== size) {
    const count = stage.members.length;
    const served = Math.min(pace.inServiceMin, size, count);
    const changing = Math.min(pace.batchMax, Math.max(size - changed, 0));
    const next = changing + Math.max(Math.min(count, size - changing), served);
    const extra = by.isByIndex ? Math.max(next - Math.max(count, size), 0) : 0;
    stage = advanced(stage, { size: next, changing }, by);
    changed += changing - extra;
    stages.push(stage);
  }
  return stages;
}

function advanced(
  { members, fresh }: BatchState,
  { size, changing }: { readonly size: number; readonly changing: number },
  by: MemberOrdering,
): BatchState {
  const ordered = by.order({ members, fresh }, size);
  const removed = new Set(ordered.slice(0, Math.max(0, ordered.length - size)));
  const all = members.filter((one) => !removed.has(one));
  const added: string[] = [];
  while (all.length < size) {
    const name = by.next(all, size);
    all.push(name);
    added.push(name);
  }
  const stale = ordered.filter((one) => !removed.has(one) && !fresh.has(one));
  const renewed = stale.slice(0, Math.max(0, changing - added.length));
  return { members: all, fresh: new Set([...fresh, ...added, ...renewed]) };
}

export interface BatchedGroup {
  /** The final size. Members beyond the former size are created after the batches. */
  readonly size: number;
  readonly pace: BatchPolicy;
  readonly by: MemberOrdering;
  definition(name: string): Value;
}

export async function convergeInBatches(
  resource: Resource,
  { size, pace, by, definition }: BatchedGroup,
): Promise<Progress & { readonly last: BatchState }> {
  const { progress, nowMs } = resource;
  const there = await resource.nested.definitions();
  const known = at(progress, 'first');
  const first = isMap(known) ? stageIn(known) : stageFrom(there, definition);
  const stages = wholeOf(first, size, pace, by);
  const last = stages.at(-1) ?? first;
  const step = Number(at(progress, 'batch') ?? 0);
  const stage = stages[step] ?? last;
  const restsUntil = Number(at(progress, 'restsUntilMs') ?? 0);
  const saved = { first: { members: [...first.members], fresh: [...first.fresh] }, batch: step };
  if (nowMs < restsUntil) return { ...waiting(), last };
  const resources = Object.fromEntries(
    stage.members.map((name) => [
      name,
      stage.fresh.has(name) ? definition(name) : (at(there, name) ?? definition(name)),
    ]),
  );
  const template = { heat_template_version: '2015-04-30', resources };
  const keepsDefinitions = stage.members.some((name) => !stage.fresh.has(name));
  const result = await settleBatch(resource, { template, parameters: {}, keepsDefinitions }, step);
  const more = { ...result, last, progress: { ...saved, ...result.progress } };
  if (!result.done) return more;
  if (step + 1 >= stages.length) return { ...done({ physicalId: resource.id }), last };
  const next = { ...saved, batch: step + 1, restsUntilMs: nowMs + pace.pauseMs };
  return { ...waiting({ physicalId: resource.id, progress: next }), last };
}

const capacityError = /quota|OverLimit|No valid host/i;

/**
 * Replaced members are kept until the whole update has succeeded. If a batch then runs out of
 * capacity, and no rollback needs them, they are deleted and the batch is retried. Each later batch
 * then deletes the members that it replaces.
 */
async function settleBatch(resource: Resource, spec: NestedStack, step: number): Promise<Progress> {
  const room = at(resource.progress, 'room');
  if (room === 'clearing') {
    const cleared = await nestedProgress(resource);
    return cleared.done ? waiting({ progress: { room: 'scarce', asked: null } }) : cleared;
  }
  if (room === 'scarce') return await convergeNested(resource, { ...spec, cleansUp: true }, step);
  try {
    return await convergeNested(resource, spec, step);
  } catch (error) {
    const mayHelp = step > 0 && isFailure(error) && capacityError.test(error.message);
    if (!mayHelp || !(await resource.nested.freeCapacity())) throw error;
    return waiting({ progress: { room: 'clearing' } });
  }
}

/** When ordered by age, existing members change in batches, then missing ones are added. */
function wholeOf(
  first: BatchState,
  size: number,
  pace: BatchPolicy,
  by: MemberOrdering,
): BatchState[] {
  if (by.isByIndex) return planBatches(first, size, pace, by);
  const stages = planBatches(first, Math.min(size, first.members.length), pace, by);
  const last = stages.at(-1) ?? first;
  return last.members.length === size
    ? stages
    : [...stages, advanced(last, { size, changing: size }, by)];
}

const stageIn = (saved: ValueMap): BatchState => ({
  members: textListIn(at(saved, 'members')),
  fresh: new Set(textListIn(at(saved, 'fresh'))),
});

/** Members that are already up to date are not changed again. */
const stageFrom = (there: ValueMap, definition: BatchedGroup['definition']): BatchState => ({
  members: Object.keys(there),
  fresh: new Set(
    Object.keys(there).filter((name) => isEqual(there[name] ?? null, definition(name))),
  ),
});

/** Updates from the highest index in `candidates` down, and removes unlisted members. */
export const orderByIndex = (candidates: readonly string[], desired: number): MemberOrdering => {
  const positions = new Map(candidates.map((name, index) => [name, index]));
  const rank = (name: string, size: number): number => {
    const position = positions.get(name);
    if (position === undefined || position >= size) return -1;
    return position < desired ? desired - position : Number.POSITIVE_INFINITY;
  };
  return {
    isByIndex: true,
    order: ({ members }, size) =>
      [...members].sort((one, other) => {
        const [left, right] = [rank(one, size), rank(other, size)];
        return left === right ? 0 : left < right ? -1 : 1;
      }),
    next: (members) => {
      const taken = new Set(members);
      return candidates.find((name) => !taken.has(name)) ?? '';
    },
  };
};

/** Orders by age: the oldest change and are removed first. New names count up from `next`. */
export const orderByAge = (next: number): MemberOrdering => ({
  isByIndex: false,
  order: ({ members, fresh }) => [
    ...members.filter((one) => !fresh.has(one)),
    ...members.filter((one) => fresh.has(one)),
  ],
  next: (members) =>
    String(Math.max(next - 1, ...members.map(Number).filter(Number.isInteger)) + 1),
});
