/** Archive policies, and the rules that choose one by a metric's name. */
import Type from 'typebox';
import { type ApiReply, closedObject, type Route } from '#core/api';
import { deleteRows, findRow, updateRows } from '#core/state';
import { json, type MeteringCaller, parameter, type Request, route } from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import { conflict, invalid, invalidInput, missing, structuredFailure } from '../failures.ts';
import {
  type ArchivePolicy,
  defaultAggregationMethods,
  type PeriodInput,
  periodsOf,
  policyView,
  secondsText,
  unknownMethod,
} from '../series/archive.ts';
import { archivePolicies, findArchivePolicy } from './archive-rows.ts';
import { hasMetric } from './metric-rows.ts';

const span = Type.Union([Type.String({ maxLength: 64 }), Type.Number(), Type.Null()]);
const definition = Type.Array(
  closedObject({
    granularity: Type.Optional(span),
    points: Type.Optional(Type.Union([Type.Number(), Type.String({ maxLength: 20 }), Type.Null()])),
    timespan: Type.Optional(span),
  }),
  { minItems: 1, maxItems: 20 },
);
const backWindow = Type.Union([
  Type.Integer({ minimum: 0, maximum: 1_000_000 }),
  Type.String({ pattern: '^[0-9]{1,6}$' }),
]);
const name = Type.String({ minLength: 1, maxLength: 255 });
const newPolicy = closedObject({
  name,
  back_window: Type.Optional(backWindow),
  aggregation_methods: Type.Optional(Type.Array(Type.String({ maxLength: 32 }), { maxItems: 400 })),
  definition,
});
const changedPolicy = closedObject({ definition, back_window: Type.Optional(backWindow) });

const refusePeriod = (why: string, ...at: readonly string[]) =>
  at.length === 0 ? invalid(why) : invalidInput(why, 'definition', ...at);

const noPolicy = (policy: string) => missing(`Archive policy ${policy} does not exist`);
const noRule = (rule: string) => missing(`Archive policy rule ${rule} does not exist`);

export function archivePolicyRoutes(core: MeteringCore): Route<MeteringCaller>[] {
  return [
    route.get('/v1/archive_policy', {
      policy: 'list archive policy',
      handle: async () => ({
        body: [...(await archivePolicies(core.db)).values()].map(policyView),
      }),
    }),
    route.post('/v1/archive_policy', {
      policy: 'create archive policy',
      mediaTypes: json,
      body: newPolicy,
      handle: (request) => createPolicy(core, request, request.body),
    }),
    route.get('/v1/archive_policy/:archive_policy', {
      policy: 'get archive policy',
      handle: async (request) => ({ body: policyView(await policyOf(core, request)) }),
    }),
    // Gnocchi's client sends a double slash here, which its server accepts.
    ...['/v1/archive_policy/:archive_policy', '/v1/archive_policy//:archive_policy'].map((path) =>
      route.patch(path, {
        policy: 'update archive policy',
        mediaTypes: json,
        body: changedPolicy,
        handle: (request) => changePolicy(core, request, request.body),
      }),
    ),
    route.delete('/v1/archive_policy/:archive_policy', {
      policy: 'delete archive policy',
      handle: (request) => deletePolicy(core, request),
    }),
    ...ruleRoutes(core),
  ];
}

async function policyOf(core: MeteringCore, request: Request): Promise<ArchivePolicy> {
  const name = parameter(request, 'archive_policy');
  const row = await findArchivePolicy(core.db, name);
  if (row === undefined) throw noPolicy(name);
  return row;
}

async function createPolicy(
  core: MeteringCore,
  request: Request,
  input: Type.Static<typeof newPolicy>,
): Promise<ApiReply> {
  const policy: ArchivePolicy = {
    name: input.name,
    backWindow: Number(input.back_window ?? 0),
    definition: periodsOf(input.definition, refusePeriod),
    methods: input.aggregation_methods ?? defaultAggregationMethods,
  };
  const unknown = unknownMethod(policy.methods);
  if (unknown !== undefined) throw invalid(`Invalid value for aggregation_methods: ${unknown}`);
  const added = await core.db
    .insertInto('metering_archive_policy')
    .values({
      name: policy.name,
      back_window: policy.backWindow,
      definition: JSON.stringify(policy.definition),
      methods: JSON.stringify(policy.methods),
    })
    .onConflict((one) => one.column('name').doNothing())
    .executeTakeFirst();
  if (added.numInsertedOrUpdatedRows !== 1n)
    throw conflict(`Archive policy ${policy.name} already exists`);
  const location = `${request.baseUrl}/v1/archive_policy/${encodeURIComponent(policy.name)}`;
  return { status: 201, headers: { Location: location }, body: policyView(policy) };
}

async function changePolicy(
  core: MeteringCore,
  request: Request,
  input: { readonly definition: readonly PeriodInput[]; readonly back_window?: number | string },
): Promise<ApiReply> {
  const before = await policyOf(core, request);
  const refuse = (why: string) =>
    invalid(`Archive policy ${before.name} does not support change: ${why}`);
  const periods = periodsOf(input.definition, refusePeriod);
  if (periods.length !== before.definition.length) throw refuse('Cannot add or drop granularities');
  const byLength = (policy: readonly { readonly granularityUs: number }[]) =>
    policy.map(({ granularityUs }) => granularityUs).sort((a, b) => a - b);
  const current = byLength(periods);
  const lost = byLength(before.definition).find((us, at) => current[at] !== us);
  if (lost !== undefined) throw refuse(`${secondsText(lost)} granularity interval was changed`);
  const changed = {
    ...before,
    definition: periods,
    backWindow: Number(input.back_window ?? before.backWindow),
  };
  await core.db
    .updateTable('metering_archive_policy')
    .set({ definition: JSON.stringify(periods), back_window: changed.backWindow })
    .where('name', '=', before.name)
    .execute();
  return { body: policyView(changed) };
}

async function deletePolicy(core: MeteringCore, request: Request): Promise<ApiReply> {
  const { name: policy } = await policyOf(core, request);
  await core.change(async (tx) => {
    const isUsed = await hasMetric(tx, 'archive_policy_name', policy);
    const rule = await tx
      .selectFrom('metering_archive_rule')
      .select('name')
      .where('archive_policy_name', '=', policy)
      .limit(1)
      .executeTakeFirst();
    if (isUsed || rule !== undefined) throw invalid(`Archive policy ${policy} is still in use`);
    await deleteRows(tx, 'metering_archive_policy', { name: policy });
  });
  return { status: 204 };
}

function ruleRoutes(core: MeteringCore): Route<MeteringCaller>[] {
  const one = '/v1/archive_policy_rule/:archive_policy_rule';
  const rules = () => core.db.selectFrom('metering_archive_rule').selectAll();
  const ruleOf = async (request: Request) => {
    const name = parameter(request, 'archive_policy_rule');
    const row = await rules().where('name', '=', name).executeTakeFirst();
    if (row === undefined) throw noRule(name);
    return row;
  };
  return [
    route.get('/v1/archive_policy_rule', {
      policy: 'list archive policy rule',
      handle: async () => ({ body: await rules().orderBy('metric_pattern', 'desc').execute() }),
    }),
    route.post('/v1/archive_policy_rule', {
      policy: 'create archive policy rule',
      mediaTypes: json,
      body: closedObject({ name, metric_pattern: name, archive_policy_name: name }),
      handle: async (request) => {
        const rule = request.body;
        await core.change(async (tx) => {
          if ((await findArchivePolicy(tx, rule.archive_policy_name)) === undefined)
            throw structuredFailure('invalid', {
              cause: 'Archive policy does not exist',
              detail: rule.archive_policy_name,
            });
          const added = await tx
            .insertInto('metering_archive_rule')
            .values(rule)
            .onConflict((clash) => clash.column('name').doNothing())
            .executeTakeFirst();
          if (added.numInsertedOrUpdatedRows !== 1n)
            throw conflict(`Archive policy rule ${rule.name} already exists`);
        });
        const location = `${request.baseUrl}/v1/archive_policy_rule/${encodeURIComponent(rule.name)}`;
        return { status: 201, headers: { Location: location }, body: rule };
      },
    }),
    route.get(one, {
      policy: 'get archive policy rule',
      handle: async (request) => ({ body: await ruleOf(request) }),
    }),
    route.patch(one, {
      policy: 'update archive policy rule',
      mediaTypes: json,
      body: closedObject({ name }),
      handle: async (request) => {
        const before = await ruleOf(request);
        const changed = { ...before, name: request.body.name };
        await core.change(async (tx) => {
          const taken = await findRow(tx, 'metering_archive_rule', { name: changed.name }, [
            'name',
          ]);
          if (taken !== undefined)
            throw invalid(
              `Archive policy rule ${before.name} does not support change: Archive policy rule ${changed.name} already exists.`,
            );
          await updateRows(
            tx,
            'metering_archive_rule',
            { name: before.name },
            { name: changed.name },
          );
        });
        return { body: changed };
      },
    }),
    route.delete(one, {
      policy: 'delete archive policy rule',
      handle: async (request) => {
        const { name: rule } = await ruleOf(request);
        await deleteRows(core.db, 'metering_archive_rule', { name: rule });
        return { status: 204 };
      },
    }),
  ];
}
