/** Creates, updates and deletes resources. Each update keeps the previous revision as history. */

import { deleteRows, findRow, findRows, insertRows, updateRows } from '#core/state';
import { type Creator, uuidOf } from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { conflict, invalid, invalidInput } from '../failures.ts';
import { labelledType, parseLabels } from '../prometheus/labelled.ts';
import {
  type ResourceType,
  type StoredAttribute,
  toStoredAttribute,
} from '../search/resource-types.ts';
import { timeOf } from '../series/times.ts';
import type { ResourceRow } from '../tables.ts';
import { deleteMetrics, insertMetric, noMetric } from './metric-rows.ts';
import { presentResource, resourceIdOf } from './resource-rows.ts';

export type MetricsInput = Readonly<
  Record<string, string | { readonly archive_policy_name?: string; readonly unit?: string | null }>
>;

interface CommonFields {
  readonly started_at?: unknown;
  readonly ended_at?: unknown;
  readonly user_id?: string | null;
  readonly project_id?: string | null;
}

export type ResourceInput = CommonFields & {
  readonly id?: string;
  readonly metrics?: MetricsInput;
} & Readonly<Record<string, unknown>>;

const fields = ['id', 'metrics', 'started_at', 'ended_at', 'user_id', 'project_id'];

/** Later times cannot be written in ISO 8601's four digits. */
const year10000Us = Date.UTC(10_000, 0) * 1_000;

type Changing = Pick<
  ResourceRow,
  'started_at_us' | 'ended_at_us' | 'user_id' | 'project_id' | 'attributes'
>;

function changed(
  type: ResourceType,
  input: ResourceInput,
  before: Changing,
  nowUs: number,
): Changing {
  const time = (name: 'started_at' | 'ended_at', present: number | null): number | null => {
    if (input[name] === undefined) return present;
    const us = timeOf(input[name], nowUs);
    if (us === undefined || us < 0 || us >= year10000Us)
      throw invalidInput('expected a timestamp', name);
    return us;
  };
  const attributes: Record<string, StoredAttribute> = { ...JSON.parse(before.attributes) };
  for (const [name, value] of Object.entries(input)) {
    if (fields.includes(name)) continue;
    const attribute = Object.hasOwn(type.attributes, name) ? type.attributes[name] : undefined;
    if (attribute === undefined) throw invalidInput('extra keys not allowed', name);
    attributes[name] = toStoredAttribute(name, attribute, value, nowUs);
  }
  const { labels } = type.name === labelledType ? input : {};
  if (typeof labels === 'string' && parseLabels(labels) === undefined)
    throw invalidInput('expected a JSON object of strings', 'labels');
  const lacking = Object.entries(type.attributes).find(
    ([name, { required }]) => required && !Object.hasOwn(attributes, name),
  );
  if (lacking !== undefined) throw invalidInput('required key not provided', lacking[0]);
  const after = {
    started_at_us: time('started_at', before.started_at_us) ?? before.started_at_us,
    ended_at_us: time('ended_at', before.ended_at_us),
    user_id: input.user_id === undefined ? before.user_id : input.user_id,
    project_id: input.project_id === undefined ? before.project_id : input.project_id,
    attributes: JSON.stringify(
      Object.fromEntries(Object.entries(attributes).sort(([a], [b]) => (a < b ? -1 : 1))),
    ),
  };
  if (after.ended_at_us !== null && after.started_at_us > after.ended_at_us)
    throw invalid('Start timestamp cannot be after end timestamp');
  return after;
}

export async function createResource(
  core: MeteringCore,
  creator: Creator,
  type: ResourceType,
  input: ResourceInput & { readonly id: string },
): Promise<ResourceRow> {
  const nowUs = core.nowUs();
  const id = resourceIdOf(input.id, creator);
  const nothing = { ended_at_us: null, user_id: null, project_id: null, attributes: '{}' };
  const row: ResourceRow = {
    id,
    revision: 0,
    type: type.name,
    original_id: input.id,
    creator_user_id: creator.userId,
    creator_project_id: creator.projectId,
    ...changed(type, input, { ...nothing, started_at_us: nowUs }, nowUs),
    revision_start_us: nowUs,
    revision_end_us: null,
  };
  await core.changeOf(creator.projectId, async (tx) => {
    if ((await presentResource(tx, id)) !== undefined)
      throw conflict(`Resource ${id} already exists`);
    await insertRows(tx, 'metering_resource', row);
    await addMetrics(core, tx, creator, row, input.metrics ?? {});
  });
  return row;
}

export async function updateResource(
  core: MeteringCore,
  creator: Creator,
  type: ResourceType,
  id: string,
  input: ResourceInput,
): Promise<ResourceRow | undefined> {
  return await core.changeOf(creator.projectId, async (tx) => {
    const before = await presentResource(tx, id);
    if (before === undefined) return undefined;
    const after = changed(type, input, before, core.nowUs());
    if (input.metrics !== undefined) {
      await updateRows(tx, 'metering_metric', { resource_id: id }, { resource_id: null });
      await addMetrics(core, tx, creator, before, input.metrics);
    }
    return await revise(core, tx, before, after);
  });
}

/** Archives the previous revision and returns the new row, unless nothing has changed. */
export async function revise(
  core: MeteringCore,
  tx: Tx,
  before: ResourceRow,
  after: Changing,
): Promise<ResourceRow> {
  const names = Object.keys(after) as (keyof Changing)[];
  if (names.every((name) => after[name] === before[name])) return before;
  const { newest } = await tx
    .selectFrom('metering_resource')
    .select((select) => select.fn.max('revision').as('newest'))
    .where('id', '=', before.id)
    .executeTakeFirstOrThrow();
  // Revision times must increase even within one clock tick.
  const nowUs = Math.max(core.nowUs(), before.revision_start_us + 1);
  await insertRows(tx, 'metering_resource', {
    ...before,
    revision: Number(newest) + 1,
    revision_end_us: nowUs,
  });
  const row = { ...before, ...after, revision_start_us: nowUs };
  await tx
    .updateTable('metering_resource')
    .set({ ...after, revision_start_us: nowUs })
    .where('id', '=', before.id)
    .where('revision', '=', 0)
    .execute();
  return row;
}

/** Creates metrics from definitions, or attaches the project's unattached ones by ID. */
export async function addMetrics(
  core: MeteringCore,
  tx: Tx,
  creator: Creator,
  resource: Pick<ResourceRow, 'id' | 'creator_project_id'>,
  input: MetricsInput,
): Promise<void> {
  for (const [name, spec] of Object.entries(input)) {
    const clash = await findRow(tx, 'metering_metric', { resource_id: resource.id, name }, ['id']);
    if (clash !== undefined) throw conflict(`Named metric ${name} already exists`);
    if (typeof spec !== 'string') {
      await insertMetric(core, tx, creator, {
        name,
        unit: spec.unit ?? null,
        resourceId: resource.id,
        policy: spec.archive_policy_name,
      });
      continue;
    }
    const { numUpdatedRows } = await tx
      .updateTable('metering_metric')
      .set({ name, resource_id: resource.id })
      .where('id', '=', uuidOf(spec) ?? spec)
      .where('resource_id', 'is', null)
      .where('creator_project_id', '=', resource.creator_project_id)
      .executeTakeFirst();
    if (numUpdatedRows !== 1n) throw invalid(noMetric(spec).message);
  }
}

export async function deleteResource(core: MeteringCore, tx: Tx, id: string): Promise<void> {
  const metrics = await findRows(tx, 'metering_metric', { resource_id: id });
  await deleteMetrics(core, tx, metrics);
  await deleteRows(tx, 'metering_resource', { id });
}
