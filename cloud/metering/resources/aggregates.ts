/** Aggregates across metrics, selected by ID or by name at the resources of a search. */
import Type from 'typebox';
import { type ApiReply, closedObject, type Route } from '#core/api';
import {
  creatorOf,
  flagOf,
  json,
  type MeteringCaller,
  parameter,
  type ReadRequest,
  type Request,
  route,
  uuidOf,
} from '../caller.ts';
import { inChunks, keysAtOnce } from '../chunks.ts';
import type { MeteringCore } from '../core.ts';
import { invalid, meteringFailure, missing, structuredFailure } from '../failures.ts';
import { resourceTypeOf } from '../search/resource-types.ts';
import {
  type MetricRef,
  type Node,
  parseOperations,
  reaggregationMethods,
  refsIn,
} from '../series/operations.ts';
import type { MetricRow, ResourceRow } from '../tables.ts';
import { costs } from '../work/costs.ts';
import { RequestWork } from '../work/request-work.ts';
import { tasks } from '../work/tasks.ts';
import { archivePolicies } from './archive-rows.ts';
import { computeMeasures, type Reference } from './compute.ts';
import { fieldsOf, searchCondition } from './list-resources.ts';
import { granularitiesOf, resampleWithoutGranularity } from './measures.ts';
import { listedMetricView, noMetric, visibleMetrics } from './metric-rows.ts';
import { isLiteral } from './patterns.ts';
import { attributesOf, metricsOf, resourceView } from './resource-rows.ts';
import { filterIn } from './resources.ts';

export function aggregateRoutes(core: MeteringCore): Route<MeteringCaller>[] {
  return [
    route.post('/v1/aggregates', {
      isQuestion: true,
      policy: 'any-token',
      mediaTypes: json,
      body: closedObject({
        operations: Type.Union([Type.String({ maxLength: 65_536 }), Type.Array(Type.Unknown())]),
        resource_type: Type.Optional(Type.String({ maxLength: 255 })),
        search: Type.Optional(
          Type.Union([
            Type.String({ maxLength: 16_384 }),
            Type.Record(Type.String(), Type.Unknown()),
          ]),
        ),
      }),
      handle: async (request) =>
        core.buffers.reply(request, await aggregates(core, request, request.body)),
    }),
    ...(['GET', 'POST'] as const).map((method) =>
      route({
        method,
        path: '/v1/aggregation/metric',
        isQuestion: true,
        policy: 'any-token',
        ...(method === 'POST' ? { body: Type.Array(Type.String({ maxLength: 64 })) } : {}),
        handle: async (request) => {
          const named: unknown = request.body ?? request.query.getAll('metric');
          const ids = Array.isArray(named) ? named.map(String) : [];
          const references = await byIds(
            core,
            request,
            ids.map((id) => [id, methodIn(request)]),
            ([id = '']) => noMetric(id),
          );
          const work = new RequestWork(core, request);
          const [text = '[]'] = await together(core, request, [references], work);
          return core.buffers.reply(request, text);
        },
      }),
    ),
    route.post('/v1/aggregation/resource/:resource_type/metric/:metric_name', {
      isQuestion: true,
      policy: 'any-token',
      body: Type.Union([Type.Record(Type.String(), Type.Unknown()), Type.Null()]),
      handle: (request) => ofResources(core, request, request.body),
    }),
  ];
}

interface AggregatesInput {
  readonly operations: unknown;
  readonly resource_type?: string;
  readonly search?: unknown;
}

export async function aggregates(
  core: MeteringCore,
  request: ReadRequest,
  input: AggregatesInput,
): Promise<string> {
  const operations = parseOperations(input.operations);
  const refs = refsIn(operations);
  if (refs.length === 0) throw invalid("Operations is invalid: At least one 'metric' is required");
  if (flagOf(request, 'use_history'))
    throw meteringFailure('not-implemented', {
      why: 'Grouping by historical attributes is not implemented. Omit use_history.',
    });
  const work = new RequestWork(core, request);
  const isDetailed = flagOf(request, 'details');
  const answers = async (
    all: readonly (readonly Reference[])[],
    detailsOf: typeof metricsIn | typeof resourcesIn,
  ) => {
    const specs = all.map((references) => ({ references, operations }));
    const measures = await computeMeasures(core, request, specs, { work, usualFill: 'dropna' });
    const texts: string[] = [];
    for (const [at, references] of all.entries()) {
      const details = isDetailed
        ? `,"references":${JSON.stringify(await detailsOf(core, references))}`
        : '';
      work.budget.charge(isDetailed ? costs.statement : 0, details.length);
      texts.push(`{"measures":${measures[at]}${details}}`);
    }
    return texts;
  };
  if (input.search === undefined)
    return (await answers([await byIds(core, request, refs, noMetrics)], metricsIn)).join();
  const typeName = input.resource_type ?? 'generic';
  const resources = await searchedResources(core, request, typeName, input.search);
  const groups = await groupsOf(core, request, typeName, resources);
  const referencesOf = await byNames(core, resources, refs, work);
  const members = (groups ?? [{ group: {}, resources }])
    .map(({ group, resources: some }) => ({ group, references: referencesOf(some) }))
    .filter(({ references }) => references.length > 0);
  if (members.length === 0) throw noneNamed(refs);
  const texts = await answers(
    members.map(({ references }) => references),
    resourcesIn,
  );
  return groups === undefined ? texts.join() : groupedText(members, texts);
}

const groupedText = (groups: readonly Pick<Group, 'group'>[], measures: readonly string[]) =>
  `[${groups.map(({ group }, at) => `{"group":${JSON.stringify(group)},"measures":${measures[at]}}`).join()}]`;

const noMetrics = (ids: readonly string[]) =>
  structuredFailure('missing', {
    cause: 'Unknown metrics',
    reason: "Provided metrics don't exist",
    detail: ids,
  });

const noneNamed = (refs: readonly MetricRef[]) =>
  structuredFailure('invalid', {
    cause: 'Metrics not found',
    detail: [...new Set(refs.map(([name]) => name))].sort(),
  });

async function metricsIn(core: MeteringCore, references: readonly Reference[]) {
  const policies = await archivePolicies(core.db);
  const metrics = new Map(references.map(({ metric }) => [metric.id, metric]));
  return [...metrics.values()].flatMap((metric) => {
    const policy = policies.get(metric.archive_policy_name);
    return policy === undefined ? [] : [listedMetricView(metric, policy)];
  });
}

async function resourcesIn(core: MeteringCore, references: readonly Reference[]) {
  const resources = new Map(
    references.flatMap(({ resource: one }) => (one ? [[one.id, one]] : [])),
  );
  const metrics = await metricsOf(core.db, [...resources.keys()]);
  return [...resources.values()].map((one) => resourceView(one, undefined, metrics.get(one.id)));
}

async function byIds(
  core: MeteringCore,
  request: ReadRequest,
  refs: readonly MetricRef[],
  refuse: (unknown: readonly string[]) => Error,
): Promise<Reference[]> {
  const ids = refs.map(([text]) => {
    const id = uuidOf(text);
    if (id === undefined) throw invalid(`Invalid metric references: ${text.slice(0, 64)}`);
    return id;
  });
  const byId = new Map(
    (await visibleMetrics(core, request, [...new Set(ids)])).map(({ row }) => [row.id, row]),
  );
  const unknown = ids.filter((id) => !byId.has(id));
  if (unknown.length > 0) throw refuse([...new Set(unknown)]);
  return refs.flatMap((ref, at) => {
    const metric = byId.get(ids[at] ?? '');
    return metric === undefined ? [] : [{ ref, metric, method: ref[1] }];
  });
}

/** Names may be patterns: `disk.*`. Returns the references of any of these resources. */
async function byNames(
  core: MeteringCore,
  resources: readonly ResourceRow[],
  refs: readonly MetricRef[],
  work: RequestWork,
): Promise<(some: readonly ResourceRow[]) => readonly Reference[]> {
  const patterns = refs.map(([pattern]) => pattern);
  const rows: MetricRow[] = [];
  for (const some of inChunks(resources, keysAtOnce)) {
    const metricRows = await core.db
      .selectFrom('metering_metric')
      .selectAll()
      .where(
        'resource_id',
        'in',
        some.map(({ id }) => id),
      )
      .$if(patterns.every(isLiteral), (all) => all.where('name', 'in', patterns))
      .orderBy('resource_id')
      .orderBy('name')
      .limit(Math.floor(work.budget.valuesLeft / costs.row) + 1)
      .execute();
    work.budget.charge(
      costs.statement + metricRows.length * costs.row,
      metricRows.length * rowBytes,
    );
    for (const row of metricRows) rows.push(row);
  }
  const names = [...new Set(rows.map(({ name }) => name ?? ''))];
  const matches = await work.run(tasks.matchNames, { patterns, names });
  const indexesOf = new Map(names.map((name, at) => [name, matches[at] ?? []]));
  const byResource = Map.groupBy(rows, ({ resource_id }) => resource_id);
  return (some) =>
    some.flatMap((resource) =>
      (byResource.get(resource.id) ?? []).flatMap((metric) => {
        const indexes = indexesOf.get(metric.name ?? '') ?? [];
        work.budget.charge(indexes.length * 2 * costs.row);
        return indexes
          .flatMap((at) => refs.slice(at, at + 1))
          .map((ref) => ({ ref, metric, method: ref[1], resource }));
      }),
    );
}

const rowBytes = 500;

async function searchedResources(
  core: MeteringCore,
  request: ReadRequest,
  typeName: string,
  filter: unknown,
): Promise<readonly ResourceRow[]> {
  const type = await resourceTypeOf(core.db, typeName);
  const { metricsPerAnswerMax } = core.settings;
  const search = { type, rule: 'search resource', history: false, filter };
  const rows = await core.db
    .selectFrom('metering_resource as resource')
    .selectAll()
    .where(searchCondition(core, request, search))
    .orderBy('resource.id')
    .limit(metricsPerAnswerMax + 1)
    .execute();
  if (rows.length > metricsPerAnswerMax)
    throw invalid(
      `The search matches more than ${metricsPerAnswerMax} resources. Narrow the filter`,
    );
  return rows;
}

interface Group {
  readonly group: Readonly<Record<string, unknown>>;
  readonly resources: readonly ResourceRow[];
}

async function groupsOf(
  core: MeteringCore,
  request: ReadRequest,
  typeName: string,
  resources: readonly ResourceRow[],
): Promise<readonly Group[] | undefined> {
  const names = [...new Set(request.query.getAll('groupby').filter((name) => name !== ''))].sort();
  if (names.length === 0) return undefined;
  const type = await resourceTypeOf(core.db, typeName);
  const fields = fieldsOf(core, type);
  if (names.some((name) => fields.find(name) === undefined))
    throw invalid('Invalid groupby attribute');
  const groups = new Map<string, { group: Group['group']; resources: ResourceRow[] }>();
  for (const resource of resources) {
    const view = resourceView(resource, type);
    const attributes = attributesOf(resource);
    const group = Object.fromEntries(
      names.map((name) => [name, view[name] ?? attributes[name] ?? null]),
    );
    const key = JSON.stringify(group);
    const known = groups.get(key) ?? { group, resources: [] };
    known.resources.push(resource);
    groups.set(key, known);
  }
  return [...groups].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, group]) => group);
}

const methodIn = ({ query }: Pick<Request, 'query'>) => query.get('aggregation') ?? 'mean';

/** The legacy `/v1/aggregation` API, which combines all metrics into one series. */
async function together(
  core: MeteringCore,
  request: ReadRequest,
  all: readonly (readonly Reference[])[],
  work: RequestWork,
): Promise<readonly string[]> {
  const specs = all
    .filter((references) => references.length > 0)
    .map((references) => ({ references, operations: operationsFor(request, references) }));
  if (specs.length === 0) return all.map(() => '[]');
  const texts = (
    await computeMeasures(core, request, specs, { work, usualFill: 'overlap', flat: true })
  ).values();
  return all.map((references) => (references.length > 0 && texts.next().value) || '[]');
}

function operationsFor(request: ReadRequest, references: readonly Reference[]): Node {
  const method = request.query.get('reaggregation') ?? methodIn(request);
  const all: Node = { kind: 'metric', refs: references.map(({ ref }) => ref) };
  const resample = request.query.get('resample');
  if (resample !== null && granularitiesOf(request) === undefined)
    throw resampleWithoutGranularity();
  const of: Node =
    resample === null
      ? all
      : parseOperations([
          'resample',
          methodIn(request),
          resample,
          ['metric', ...references.map(({ ref }) => ref)],
        ]);
  if (references.length > 1 && !reaggregationMethods.has(method))
    throw missing(
      `Aggregation method '${method.slice(0, 64)}' cannot combine several metrics. Use mean, sum, min or max`,
    );
  return references.length === 1 ? of : { kind: 'aggregate', method, of };
}

async function ofResources(core: MeteringCore, request: Request, body: unknown): Promise<ApiReply> {
  creatorOf(request);
  const typeName = parameter(request, 'resource_type');
  const refs: readonly MetricRef[] = [[parameter(request, 'metric_name'), methodIn(request)]];
  const resources = await searchedResources(core, request, typeName, filterIn(request, body) ?? {});
  const groups = await groupsOf(core, request, typeName, resources);
  const work = new RequestWork(core, request);
  const referencesOf = await byNames(core, resources, refs, work);
  const all = (groups ?? [{ resources }]).map((group) => referencesOf(group.resources));
  const texts = await together(core, request, all, work);
  return core.buffers.reply(
    request,
    groups === undefined ? texts.join() : groupedText(groups, texts),
  );
}
