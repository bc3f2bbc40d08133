/**
 * Members of a group changed a few at a time, so that enough of them serve meanwhile. Each batch is a template of the stack within; which members have
 * the new definition after how many batches follows from how the group was at first, so that a batch that is begun twice is the same.
 */

import { isFailure } from '#common';
import { resourcesMax } from '../../template/definition.ts';
import {
  at,
  isEqual,
  isList,
  isMap,
  textOf,
  type Value,
  type ValueMap,
} from '../../template/value.ts';
import { integer, map, number, type Schema } from '../schema.ts';
import { done, type NestedStack, type Progress, type Resource, waiting } from '../type.ts';
import { settle, settled } from './within.ts';

export interface Pace {
  /** How many are made or changed at once. */
  readonly batchMax: number;
  /** So many are left alone at any time. */
  readonly inServiceMin: number;
  readonly pauseMs: number;
}

/** After a batch: the members, and which of them are as wanted. */
export interface Stage {
  readonly members: readonly string[];
  readonly fresh: ReadonlySet<string>;
}

/** How members follow one another. */
export interface Succession {
  /** The same members, those that change next or go first in front, in a group of this size. */
  order(stage: Stage, size: number): readonly string[];
  /** What a new one is called. */
  next(members: readonly string[], size: number): string;
  /** Whether those beyond the wanted size are there for the time of the change only, and go again. */
  readonly isByPlace: boolean;
}

const atLeast = (min: number) => ({ constraints: [{ range: { min } }] });

const batch: Schema = {
  max_batch_size: integer({ default: 1, ...atLeast(1) }),
  pause_time: number({ default: 0, ...atLeast(0) }),
};

export const rolling: Schema = {
  ...batch,
  min_in_service: integer({ default: 0, ...atLeast(0) }),
};

/** `update_policy` of groups: how they are made, and how they are changed. */
export const groupPolicies: Schema = { batch_create: map(batch), rolling_update: map(rolling) };

/** Of a group whose members follow from its properties; undefined where all of them are made or changed at once. */
export function paceOf({ policy, before }: Resource, isOther: boolean): Pace | undefined {
  const isNew = Object.keys(before).length === 0;
  return isNew || isOther
    ? paceFrom(at(policy, isNew ? 'batch_create' : 'rolling_update'))
    : undefined;
}

export function paceFrom(given: Value | undefined): Pace | undefined {
  if (!isMap(given)) return undefined;
  return {
    batchMax: Math.min(Number(at(given, 'max_batch_size') ?? 1), resourcesMax),
    inServiceMin: Number(at(given, 'min_in_service') ?? 0),
    pauseMs: Number(at(given, 'pause_time') ?? 0) * 1_000,
  };
}

/** From a group as it is to one of this size in which all are as wanted. */
export function stagesOf(first: Stage, size: number, pace: Pace, by: Succession): Stage[] {
  const stages: Stage[] = [];
  let stage = first;
  let changed = 0;
  while (changed < stage.members.length || stage.members.length !== size) {
    const count = stage.members.length;
    const served = Math.min(pace.inServiceMin, size, count);
    const changing = Math.min(pace.batchMax, Math.max(size - changed, 0));
    const next = changing + Math.max(Math.min(count, size - changing), served);
    const extra = by.isByPlace ? Math.max(next - Math.max(count, size), 0) : 0;
    stage = advanced(stage, { size: next, changing }, by);
    changed += changing - extra;
    stages.push(stage);
  }
  return stages;
}

function advanced(
  { members, fresh }: Stage,
  { size, changing }: { readonly size: number; readonly changing: number },
  by: Succession,
): Stage {
  const ordered = by.order({ members, fresh }, size);
  const going = new Set(ordered.slice(0, Math.max(0, ordered.length - size)));
  const all = members.filter((one) => !going.has(one));
  const made: string[] = [];
  while (all.length < size) {
    const name = by.next(all, size);
    all.push(name);
    made.push(name);
  }
  const stale = ordered.filter((one) => !going.has(one) && !fresh.has(one));
  const renewed = stale.slice(0, Math.max(0, changing - made.length));
  return { members: all, fresh: new Set([...fresh, ...made, ...renewed]) };
}

export interface Group {
  /** In the end; batches lead to a group that is as large as before at most, and others are made after them. */
  readonly size: number;
  readonly pace: Pace;
  readonly by: Succession;
  definition(name: string): Value;
}

/** Goes on with the batches; `last` is how the group is in the end. */
export async function settleInBatches(
  thing: Resource,
  { size, pace, by, definition }: Group,
): Promise<Progress & { readonly last: Stage }> {
  const { progress, nowMs } = thing;
  const there = await thing.nested.definitions();
  const known = at(progress, 'first');
  const first = isMap(known) ? stageIn(known) : stageFrom(there, definition);
  const stages = wholeOf(first, size, pace, by);
  const last = stages.at(-1) ?? first;
  const step = Number(at(progress, 'batch') ?? 0);
  const stage = stages[step] ?? last;
  const restsUntil = Number(at(progress, 'restsUntilMs') ?? 0);
  const kept = { first: { members: [...first.members], fresh: [...first.fresh] }, batch: step };
  if (nowMs < restsUntil) return { ...waiting(), last };
  const resources = Object.fromEntries(
    stage.members.map((name) => [
      name,
      stage.fresh.has(name) ? definition(name) : (at(there, name) ?? definition(name)),
    ]),
  );
  const template = { heat_template_version: '2015-04-30', resources };
  const keepsDefinitions = stage.members.some((name) => !stage.fresh.has(name));
  const news = await settleBatch(thing, { template, parameters: {}, keepsDefinitions }, step);
  const more = { ...news, last, progress: { ...kept, ...news.progress } };
  if (!news.done) return more;
  if (step + 1 >= stages.length) return { ...done({ physicalId: thing.id }), last };
  const next = { ...kept, batch: step + 1, restsUntilMs: nowMs + pace.pauseMs };
  return { ...waiting({ physicalId: thing.id, progress: next }), last };
}

const isOutOfRoom = /quota|OverLimit|No valid host/i;

/**
 * Replaced members are kept until the whole update has succeeded. If that leaves no room for a batch, and no rollback depends on them, they are
 * deleted, the batch is tried again, and each later batch deletes its own.
 */
async function settleBatch(thing: Resource, wanted: NestedStack, step: number): Promise<Progress> {
  const room = at(thing.progress, 'room');
  if (room === 'clearing') {
    const cleared = await settled(thing);
    return cleared.done ? waiting({ progress: { room: 'scarce', asked: null } }) : cleared;
  }
  if (room === 'scarce') return await settle(thing, { ...wanted, cleansUp: true }, step);
  try {
    return await settle(thing, wanted, step);
  } catch (error) {
    const mayHelp = step > 0 && isFailure(error) && isOutOfRoom.test(error.message);
    if (!mayHelp || !(await thing.nested.makeRoom())) throw error;
    return waiting({ progress: { room: 'clearing' } });
  }
}

/** Where members follow by age, those that are there change in batches, and all that lack are made at once. */
function wholeOf(first: Stage, size: number, pace: Pace, by: Succession): Stage[] {
  if (by.isByPlace) return stagesOf(first, size, pace, by);
  const stages = stagesOf(first, Math.min(size, first.members.length), pace, by);
  const last = stages.at(-1) ?? first;
  return last.members.length === size
    ? stages
    : [...stages, advanced(last, { size, changing: size }, by)];
}

const names = (value: Value | undefined): string[] => (isList(value) ? value.map(textOf) : []);

const stageIn = (kept: ValueMap): Stage => ({
  members: names(at(kept, 'members')),
  fresh: new Set(names(at(kept, 'fresh'))),
});

/** Members that are as wanted already are not changed again. */
const stageFrom = (there: ValueMap, definition: Group['definition']): Stage => ({
  members: Object.keys(there),
  fresh: new Set(
    Object.keys(there).filter((name) => isEqual(there[name] ?? null, definition(name))),
  ),
});

/** By their places among these names: the last places change first, and what is not among them goes. */
export const byPlace = (candidates: readonly string[], wanted: number): Succession => {
  const place = new Map(candidates.map((name, index) => [name, index]));
  const rank = (name: string, size: number): number => {
    const at_ = place.get(name);
    if (at_ === undefined || at_ >= size) return -1;
    return at_ < wanted ? wanted - at_ : Number.POSITIVE_INFINITY;
  };
  return {
    isByPlace: true,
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

/** By their age: the oldest change and go first, and those that have changed after all others. Numbers from `next` on are names of new ones. */
export const byAge = (next: number): Succession => ({
  isByPlace: false,
  order: ({ members, fresh }) => [
    ...members.filter((one) => !fresh.has(one)),
    ...members.filter((one) => fresh.has(one)),
  ],
  next: (members) =>
    String(Math.max(next - 1, ...members.map(Number).filter(Number.isInteger)) + 1),
});
