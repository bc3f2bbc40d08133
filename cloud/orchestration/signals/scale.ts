/** Applies a scaling policy by revising the group's nested stack, and records an event. */

import { isInFuture } from '#common';
import { findRow, updateRows } from '#core/state';
import type { StackCore, Tx } from '../core.ts';
import { notFound } from '../failures.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { authorOf, authorOfApplied, commonAuthor } from '../resource-runtime/rights.ts';
import { encryptedRow, openResource, withChange } from '../resource-runtime/state.ts';
import { rootOf, treeSizeOf } from '../resource-runtime/tree-size.ts';
import { rootAuthor } from '../stack-model/authors.ts';
import { revise } from '../stack-model/change.ts';
import { nestedContent } from '../stack-model/content.ts';
import { statusOf } from '../stack-model/status.ts';
import { findStack, normalizedStackRow, type StackView } from '../stack-model/view.ts';
import type { StackRow } from '../tables.ts';
import { at, textOf } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import { resourceTypes } from '../types/all.ts';
import {
  adjustedSize,
  affordableSize,
  type DrainingMembers,
  drainingData,
  drainingIn,
  isAlarm,
  membersData,
  membersIn,
  resized,
  type ScalingMembers,
  templateOf,
} from '../types/heat/scaling.ts';
import type { SignalTarget } from './caller.ts';
import { memberPrice } from './member-price.ts';
import { recordSignal } from './record-signal.ts';

/** In a resource's data: the time of the last scaling. */
const scaledKey = 'scaled_at_ms';
/** In a policy's data: the latest scheduled time that has been handled. */
const scheduledKey = 'scheduled_at_ms';

export async function scaleBy(
  core: StackCore,
  { view, resource }: SignalTarget,
  details: Value,
): Promise<void> {
  // A restored group's member list may be stale, so scaling could delete or duplicate servers.
  if (await core.operations.restore.holdsDeletions()) {
    const reason = 'not scaled: the control plane was restored and its recovery is not finished';
    return await core.change((tx) => recordSignal(core, tx, resource.row, reason));
  }
  const priced = await memberPrice(view, groupOf(view, resource));
  await core.change(async (tx) => {
    const policy = await read(core, tx, resource);
    const group = await read(core, tx, groupOf(view, policy));
    const { said, data } = isAlarm(details)
      ? await scale(view, tx, { policy, group, priced, isScheduled: false })
      : { said: 'not scaled: the alarm has cleared', data: {} };
    await write(core, tx, policy, data);
    await recordSignal(core, tx, policy.row, said);
  });
}

/** Runs once per scheduled time, across processes. False while the group is being changed. */
export async function scaleOnSchedule(
  core: StackCore,
  { view, resource }: SignalTarget,
  timeMs: number,
): Promise<boolean> {
  const priced = await memberPrice(view, groupOf(view, resource));
  return await core.change(async (tx) => {
    const policy = await read(core, tx, resource);
    const group = await read(core, tx, groupOf(view, policy));
    const doneMs = Number(at(policy.state.data, scheduledKey) ?? 0);
    if (doneMs >= timeMs && !isInFuture(core.clock, doneMs * 1000)) return true;
    if (await isBeingChanged(tx, view.stack, group)) return false;
    const { said, data } = await scale(view, tx, { policy, group, priced, isScheduled: true });
    await write(core, tx, policy, { ...data, [scheduledKey]: timeMs });
    await recordSignal(core, tx, policy.row, `scheduled scaling, ${said}`);
    return true;
  });
}

export function propertiesOf({ row, state }: ResourceRecord): ValueMap {
  const properties = state.applied ?? state.wanted;
  return resourceTypes.get(row.stands_for)?.asScaling?.(properties, state.data) ?? properties;
}

function groupOf(view: StackView, policy: ResourceRecord): ResourceRecord {
  const named = textOf(at(propertiesOf(policy), 'auto_scaling_group_id') ?? '');
  const known = view.records.find(({ isCurrent, row }) => isCurrent && row.physical_id === named);
  if (known === undefined) throw notFound('Resource', named);
  return known;
}

async function read(
  core: StackCore,
  tx: Tx,
  { id, name }: ResourceRecord,
): Promise<ResourceRecord> {
  const row = await findRow(tx, 'stack_resource', { id });
  if (row === undefined) throw notFound('Resource', name);
  return openResource(core.sealer, row);
}

/** Also true while a parent's update can still roll back to members that scaling would delete. */
async function isBeingChanged(tx: Tx, around: StackRow, group: ResourceRecord): Promise<boolean> {
  if (group.status === 'IN_PROGRESS') return true;
  const find = (id: string) => findStack({ db: tx }, id);
  if ((await find(group.id))?.has_leftovers !== 1) return false;
  let stack = await find(around.id);
  while (stack?.parent_id) stack = await find(stack.parent_id);
  return stack !== undefined && statusOf(stack) === 'IN_PROGRESS';
}

interface Scaling {
  readonly policy: ResourceRecord;
  readonly group: ResourceRecord;
  readonly priced: number | undefined;
  /** Scheduled scaling ignores the cooldown. */
  readonly isScheduled: boolean;
}

interface Scaled {
  readonly said: string;
  readonly data: ValueMap;
}

async function scale(view: StackView, tx: Tx, scaling: Scaling): Promise<Scaled> {
  const { policy, group, priced, isScheduled } = scaling;
  const { core } = view;
  const properties = propertiesOf(group);
  const members = membersIn(group.state.data);
  const only = (said: string): Scaled => ({ said, data: {} });
  if (members === undefined || (await isBeingChanged(tx, view.stack, group)))
    return only(`${group.name} was not scaled: an update is in progress`);
  const nowMs = core.nowUs() / 1000;
  const restS = [policy, group].map((one) => {
    const sinceMs = Math.abs(nowMs - Number(at(one.state.data, scaledKey) ?? 0));
    return Number(at(propertiesOf(one), 'cooldown') ?? 0) - sinceMs / 1000;
  });
  const leftS = isScheduled ? 0 : Math.ceil(Math.max(...restS));
  if (leftS > 0) return only(`${group.name} was not scaled: its cooldown ends in ${leftS} s`);
  const before = members.names.length;
  const desired = resized(members, adjustedSize(before, propertiesOf(policy)), properties);
  const paid = affordableSize(before, priced, properties);
  const capacity =
    desired.names.length > before ? await capacityOf(view, tx, group, before) : before;
  const most = Math.min(paid, capacity);
  const next = desired.names.length > most ? resized(members, most, properties) : desired;
  const after = next.names.length;
  const why =
    capacity < paid
      ? 'exceed the limits of a stack on its resources and their size'
      : `cost more than ${textOf(at(properties, 'hourly_price_max') ?? '')} an hour`;
  const limit =
    after === desired.names.length ? '' : `, since ${desired.names.length} would ${why}`;
  if (before === after) return only(`${group.name} stays at size ${after}${limit}`);
  const leaving = withLeaving(group, members, next, nowMs);
  await reviseGroup(view, tx, group, [...leaving.names, ...next.names]);
  const data = { ...membersData(next), ...drainingData(leaving), [scaledKey]: nowMs };
  await write(core, tx, group, data);
  return {
    said: `${group.name} scales from ${before} to ${after}${limit}`,
    data: { [scaledKey]: nowMs },
  };
}

/** The maximum size of the group, assuming that new members are as large as existing ones. */
async function capacityOf(
  { core, stack }: StackView,
  tx: Tx,
  group: ResourceRecord,
  count: number,
): Promise<number> {
  const { resourcesPerStack: max, requestBytesMax } = core.settings;
  const memberBytes = JSON.stringify(at(propertiesOf(group), 'resource') ?? {}).length;
  const byBytes = Math.max(count, Math.floor(requestBytesMax / 2 / memberBytes));
  if (max < 0) return byBytes;
  const all = await treeSizeOf(tx, (await rootOf(tx, stack)).id);
  const own = await treeSizeOf(tx, group.id);
  const each = Math.max(1, Math.ceil(own.wanted / Math.max(1, count)));
  return Math.min(byBytes, count + Math.max(0, Math.floor((max - all.wanted) / each)));
}

/** With `drain_seconds`, removed members keep running for that time. */
function withLeaving(
  group: ResourceRecord,
  before: ScalingMembers,
  after: ScalingMembers,
  nowMs: number,
): DrainingMembers {
  const drainMs = Number(at(propertiesOf(group), 'drain_seconds') ?? 0) * 1_000;
  const former = drainingIn(group.state.data);
  const dropped = before.names.filter((name) => !after.names.includes(name));
  if (drainMs === 0 || dropped.length === 0) return former;
  return { names: [...former.names, ...dropped], untilMs: nowMs + drainMs };
}

async function reviseGroup(
  { core, stack, content }: StackView,
  tx: Tx,
  group: ResourceRecord,
  names: readonly string[],
): Promise<void> {
  const template = templateOf(propertiesOf(group), { names });
  const row = await tx
    .selectFrom('stack')
    .selectAll()
    .where('id', '=', group.id)
    .executeTakeFirstOrThrow();
  await revise(core, tx, normalizedStackRow(row), {
    action: 'UPDATE',
    content: {
      ...nestedContent(content, { template, parameters: {} }, group.name),
      // After a failed update, the group's properties and the environment have different authors.
      author: commonAuthor(core, authorOf({ stack, content }), authorOfApplied(group)),
    },
    delegation: await rootAuthor(core, tx, stack),
  });
}

export async function removeDrainedMembers(
  core: StackCore,
  { view, resource }: SignalTarget,
  nowMs: number,
): Promise<void> {
  await core.change(async (tx) => {
    const group = await read(core, tx, resource);
    const { names, untilMs } = drainingIn(group.state.data);
    const members = membersIn(group.state.data);
    const isDue = names.length > 0 && untilMs <= nowMs;
    if (!isDue || members === undefined || (await isBeingChanged(tx, view.stack, group))) return;
    await reviseGroup(view, tx, group, members.names);
    await write(core, tx, group, drainingData({ names: [], untilMs: 0 }));
    await recordSignal(core, tx, group.row, `deleting ${names.length} drained members`);
  });
}

async function write(
  core: StackCore,
  tx: Tx,
  resource: ResourceRecord,
  data: ValueMap,
): Promise<void> {
  if (Object.keys(data).length === 0) return;
  // A group that has scaled since a failed update no longer has its original members.
  const changed = withChange(
    resource,
    {},
    { data: { ...resource.state.data, ...data }, undo: undefined },
  );
  const { state } = encryptedRow(core.sealer, changed);
  await updateRows(tx, 'stack_resource', { id: resource.id }, { state });
}
