/** Routes that add measures, singly or in batches, and read them by granularity and method. */
import Type from 'typebox';
import { type ApiReply, closedObject, type Route } from '#core/api';
import { findRow, findRows } from '#core/state';
import {
  creatorOf,
  flagOf,
  json,
  type MeteringCaller,
  measuresBytesMax,
  projectCreatorOf,
  type ReadRequest,
  type Request,
  route,
  uuidOf,
} from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import {
  invalid,
  invalidArgument,
  invalidInput,
  meteringFailure,
  missing,
  structuredFailure,
} from '../failures.ts';
import { type ArchivePolicy, methodsOf, secondsText } from '../series/archive.ts';
import type { Range } from '../series/read.ts';
import { decimalNumber, timeOf, timespanOf } from '../series/times.ts';
import type { Measure } from '../store/block.ts';
import { timeUsMax } from '../store/parts.ts';
import type { MetricRow } from '../tables.ts';
import { RequestWork } from '../work/request-work.ts';
import { tasks } from '../work/tasks.ts';
import { findArchivePolicy } from './archive-rows.ts';
import {
  insertMetric,
  type MetricWithResource,
  metricOf,
  metricTarget,
  targetOfMetric,
  visibleMetrics,
  withResources,
} from './metric-rows.ts';
import { presentResource, resourceIdOf, resourceTarget } from './resource-rows.ts';

const measure = Type.Object({
  timestamp: Type.Union([Type.String({ maxLength: 64 }), Type.Number()]),
  value: Type.Union([Type.Number(), Type.String({ maxLength: 64 })]),
});
const measures = Type.Array(measure);
type MeasureInput = Type.Static<typeof measure>;

const ofMetric = [
  '/v1/metric/:metric_id',
  '/v1/resource/:resource_type/:resource_id/metric/:metric_name',
];

export function measureRoutes(core: MeteringCore): Route<MeteringCaller>[] {
  const target = targetOfMetric(core);
  return [
    ...ofMetric.flatMap((path) => [
      route.post(`${path}/measures`, {
        policy: 'post measures',
        isFrequent: true,
        target,
        mediaTypes: json,
        bodyBytesMax: measuresBytesMax,
        body: measures,
        handle: async (request) => {
          const { row } = await metricOf(core, request);
          await add(core, new Map([[row, measuresOf(request.body, core.nowUs())]]));
          return { status: 202 };
        },
      }),
      route.get(`${path}/measures`, {
        policy: 'get measures',
        target,
        handle: async (request) => {
          const { row } = await metricOf(core, request);
          return core.buffers.reply(request, await measuresText(core, request, row));
        },
      }),
    ]),
    route.post('/v1/batch/metrics/measures', {
      isFrequent: true,
      policy: 'any-token',
      mediaTypes: json,
      bodyBytesMax: measuresBytesMax,
      body: Type.Record(Type.String(), measures),
      handle: (request) => addToMetrics(core, request, request.body),
    }),
    route.post('/v1/batch/resources/metrics/measures', {
      isFrequent: true,
      policy: 'any-token',
      mediaTypes: json,
      bodyBytesMax: measuresBytesMax,
      body: Type.Record(Type.String(), Type.Record(Type.String(), namedMeasures)),
      handle: (request) => addToResources(core, request, request.body),
    }),
  ];
}

const namedMeasures = Type.Union([
  measures,
  closedObject({
    measures,
    archive_policy_name: Type.Optional(Type.String({ maxLength: 255 })),
    unit: Type.Optional(Type.String({ maxLength: 31 })),
  }),
]);

type Plain = Omit<Measure, 'series'>;

function measuresOf(input: readonly MeasureInput[], nowUs: number): Plain[] {
  return input.map(({ timestamp, value }) => {
    const timeUs = timeOf(timestamp, nowUs);
    if (timeUs === undefined)
      throw invalidInput(`unexpected timestamp '${String(timestamp).slice(0, 64)}'`);
    if (timeUs < 0) throw invalidInput('Timestamp must be after Epoch');
    if (timeUs > timeUsMax)
      throw invalidInput(
        `unexpected timestamp '${timestamp}': numbers are seconds since 1970, up to the year 2255`,
      );
    const number =
      typeof value === 'number' || decimalNumber.test(value.trim()) ? Number(value) : Number.NaN;
    if (!Number.isFinite(number)) throw invalidInput('unexpected measures value');
    return { timeUs, value: number };
  });
}

const writesAtOnce = 16;

async function add(
  core: MeteringCore,
  byMetric: ReadonlyMap<MetricRow, readonly Plain[]>,
): Promise<void> {
  const writes = [...byMetric];
  for (let at = 0; at < writes.length; at += writesAtOnce)
    await Promise.all(
      writes.slice(at, at + writesAtOnce).map(async ([metric, added]) => {
        const { series, series_group } = metric;
        await core.measures.append(
          series_group,
          added.map((one) => ({ ...one, series })),
        );
      }),
    );
}

async function addToMetrics(
  core: MeteringCore,
  request: Request,
  input: Readonly<Record<string, readonly MeasureInput[]>>,
): Promise<ApiReply> {
  const ids = new Map(Object.keys(input).map((text) => [text, uuidOf(text) ?? text]));
  const metrics = await visibleMetrics(core, request, [...new Set(ids.values())]);
  const known = new Map(metrics.map((one) => [one.row.id, one]));
  const unknown = [...ids.values()].filter((id) => !known.has(id)).sort();
  if (unknown.length > 0) throw invalid(`Unknown metrics: ${unknown.join(', ')}`);
  checkPosting(request, metrics);
  const nowUs = core.nowUs();
  const byMetric = new Map<MetricRow, Plain[]>();
  for (const [text, added] of Object.entries(input)) {
    const metric = known.get(ids.get(text) ?? '');
    if (metric === undefined) continue;
    // Different spellings of a UUID may name the same metric.
    const all = byMetric.get(metric.row) ?? [];
    for (const one of measuresOf(added, nowUs)) all.push(one);
    byMetric.set(metric.row, all);
  }
  await add(core, byMetric);
  return { status: 202 };
}

function checkPosting(request: Request, metrics: readonly MetricWithResource[]): void {
  if (metrics.every((one) => request.may('post measures', metricTarget(one)))) return;
  throw meteringFailure('forbidden-action');
}

type NamedMeasures = Type.Static<typeof namedMeasures>;

async function addToResources(
  core: MeteringCore,
  request: Request,
  input: Readonly<Record<string, Readonly<Record<string, NamedMeasures>>>>,
): Promise<ApiReply> {
  const creator = creatorOf(request);
  const creates = flagOf(request, 'create_metrics');
  const nowUs = core.nowUs();
  const byMetric = new Map<MetricRow, Plain[]>();
  const unknown: string[] = [];
  /** The IDs of unknown resources, with their original spelling. */
  const unknownResources = new Map<string, string>();
  for (const [text, named] of Object.entries(input)) {
    const resourceId = resourceIdOf(text, creator);
    const rows = await findRows(core.db, 'metering_metric', { resource_id: resourceId });
    const seen = new Map(
      (await withResources(core.db, rows))
        .filter(
          (one) =>
            Object.hasOwn(named, one.row.name ?? '') &&
            request.may('get metric', metricTarget(one)),
        )
        .map((one) => [one.row.name, one]),
    );
    for (const [name, one] of Object.entries(named)) {
      const { measures: added, ...more } = 'measures' in one ? one : { measures: one };
      const parsed = measuresOf(added as readonly MeasureInput[], nowUs);
      const metric = seen.get(name);
      if (metric !== undefined) checkPosting(request, [metric]);
      const row =
        metric?.row ??
        (creates ? await newMetric(core, request, resourceId, name, more) : undefined);
      if (row !== undefined) byMetric.set(row, parsed);
      else if (creates) unknownResources.set(resourceId, text);
      else unknown.push(`${resourceId}/${name}`);
    }
  }
  // Clients create the resources that this error lists, and resend their measures.
  if (unknownResources.size > 0)
    throw structuredFailure('invalid', {
      cause: 'Unknown resources',
      detail: [...unknownResources].map(([resource_id, original_resource_id]) => ({
        resource_id,
        original_resource_id,
      })),
    });
  if (unknown.length > 0) throw invalid(`Unknown metrics: ${unknown.sort().join(', ')}`);
  await add(core, byMetric);
  return { status: 202 };
}

/** Undefined when there is no such resource that the caller may change. */
async function newMetric(
  core: MeteringCore,
  request: Request,
  resourceId: string,
  name: string,
  input: { readonly archive_policy_name?: string; readonly unit?: string },
): Promise<MetricRow | undefined> {
  const creator = projectCreatorOf(request);
  const { archive_policy_name: policy, unit = null } = input;
  return await core.changeOf(creator.projectId, async (tx) => {
    const resource = await presentResource(tx, resourceId);
    if (resource === undefined || !request.may('update resource', resourceTarget(resource)))
      return undefined;
    // A concurrent request may have created it.
    const there = await findRow(tx, 'metering_metric', { resource_id: resourceId, name });
    return there ?? (await insertMetric(core, tx, creator, { name, unit, policy, resourceId }));
  });
}

export function rangeOf(core: MeteringCore, { query }: Pick<Request, 'query'>): Range {
  const time = (name: 'start' | 'stop') => {
    const text = query.get(name);
    if (text === null || text === '') return undefined;
    const us = timeOf(text, core.nowUs());
    if (us === undefined || us < 0)
      throw invalidArgument(name, 'Must be a datetime or a timestamp');
    return us;
  };
  return { fromUs: time('start'), toUs: time('stop') };
}

export function granularitiesOf({ query }: Pick<Request, 'query'>): readonly number[] | undefined {
  const input = query.getAll('granularity').filter((text) => text !== '');
  if (input.length === 0) return undefined;
  return [...new Set(input)].map((text) => {
    const us = timespanOf(text);
    if (us === undefined) throw invalidArgument('granularity', 'Unable to parse timespan');
    if (us <= 0) throw invalidArgument('granularity', 'Timespan must be positive');
    return us;
  });
}

export function requestedPeriods(
  metricId: string,
  policy: ArchivePolicy,
  method: string,
  granularities: readonly number[] | undefined,
) {
  const requested = granularities ?? policy.definition.map(({ granularityUs }) => granularityUs);
  return [...new Set(requested)]
    .sort((a, b) => b - a)
    .map((granularityUs) => {
      const period = policy.definition.find((one) => one.granularityUs === granularityUs);
      if (period === undefined)
        throw missing(
          `Aggregation method '${method}' at granularity '${secondsText(granularityUs)}' for metric ${metricId} does not exist`,
        );
      return { method, ...period };
    });
}

export const noMethod = (metric: string, method: string) =>
  structuredFailure('missing', {
    cause: 'Aggregation method does not exist for this metric',
    detail: { metric, aggregation_method: method.slice(0, 64) },
  });

export async function requestedSeries(
  core: MeteringCore,
  metric: MetricRow,
  method: string,
  granularities: readonly number[] | undefined,
) {
  const policy = await findArchivePolicy(core.db, metric.archive_policy_name);
  if (policy === undefined || !methodsOf(policy).has(method)) throw noMethod(metric.id, method);
  return requestedPeriods(metric.id, policy, method, granularities);
}

export const resampleWithoutGranularity = () =>
  invalid('A granularity must be specified to resample');

async function measuresText(
  core: MeteringCore,
  request: ReadRequest,
  metric: MetricRow,
): Promise<string> {
  const { query } = request;
  const granularities = granularitiesOf(request);
  const resample = query.get('resample');
  if (resample !== null && granularities === undefined) throw resampleWithoutGranularity();
  const method = query.get('aggregation') ?? 'mean';
  const question = {
    place: { group: metric.series_group, series: metric.series },
    wanted: await requestedSeries(core, metric, method, granularities),
    range: rangeOf(core, request),
    resample: resample ?? undefined,
    pointsMax: core.settings.pointsMax,
    nowUs: core.nowUs(),
  };
  return await new RequestWork(core, request).run(
    tasks.measuresText,
    question,
    core.measures.source,
  );
}
