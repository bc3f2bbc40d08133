/** Routes of the Prometheus query API and the scrape endpoint. */

import { decodeText, isFailure } from '#common';
import type { ApiReply, Route } from '#core/api';
import { creatorOf, type MeteringCaller, type Request, route } from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import { RequestWork } from '../work/request-work.ts';
import { tasks } from '../work/tasks.ts';
import type { PrometheusRequest } from './answer.ts';
import { metricSource } from './metric-source.ts';
import { spanMs } from './parameters.ts';

const formBytesMax = 65_536;
const root = '/prometheus/api/v1';

const reading = {
  policy: 'get measures',
  target: (request: Request) => ({
    resource: { project_id: creatorOf(request).projectId || null },
  }),
};

export function prometheusRoutes(core: MeteringCore): Route<MeteringCaller>[] {
  const handlerFor = (kind: PrometheusRequest['kind']) =>
    (['GET', 'POST'] as const).map((method) =>
      route({
        method,
        path: `${root}/${kind}`,
        ...reading,
        ...(method === 'POST'
          ? { body: 'stream', bodyBytesMax: formBytesMax, isQuestion: true }
          : {}),
        handle: (request) => inPrometheusFormat(core, request, kind),
      }),
    );
  return [
    ...(['query', 'query_range', 'series', 'labels'] as const).flatMap(handlerFor),
    route.get(`${root}/label/:name/values`, {
      ...reading,
      handle: (request) => inPrometheusFormat(core, request, 'values'),
    }),
    route.get(`${root}/metadata`, {
      ...reading,
      handle: (request) => inPrometheusFormat(core, request, 'metadata'),
    }),
    route.get(`${root}/status/buildinfo`, {
      ...reading,
      // Clients select features by this version.
      handle: async () => ({
        body: { status: 'success', data: { version: '3.0.0', revision: 'pileus', branch: '' } },
      }),
    }),
    route.get('/prometheus/metrics', {
      ...reading,
      handle: (request) => scraped(core, request),
    }),
  ];
}

const viewOf = (core: MeteringCore, request: Request) => ({
  nowMs: core.nowUs() / 1_000,
  scope: { projectId: creatorOf(request).projectId, seriesMax: core.settings.metricsPerAnswerMax },
});

/** Errors use Prometheus' format too, because clients show them beside the query. */
async function inPrometheusFormat(
  core: MeteringCore,
  request: Request,
  kind: PrometheusRequest['kind'],
): Promise<ApiReply> {
  try {
    const query = await parametersOf(request);
    const timeoutMs = kind.startsWith('query') ? spanMs(query, 'timeout') : undefined;
    const question = {
      kind,
      parameters: [...query],
      label: request.params.name ?? '',
      ...viewOf(core, request),
    };
    const work = new RequestWork(core, request, 'query', timeoutMs);
    const answer = await work.run(
      tasks.servePrometheusRequest,
      question,
      metricSource(core, request),
    );
    return core.buffers.reply(request, answer);
  } catch (error) {
    if (!isFailure(error)) throw error;
    const isLate = error.code === 'query-timeout';
    if (!isLate && error.kind !== 'invalid') throw error;
    const body = {
      status: 'error',
      errorType: isLate ? 'timeout' : 'bad_data',
      error: error.message,
    };
    return { status: isLate ? 503 : 400, body };
  }
}

/** Long queries arrive as POSTed forms. */
async function parametersOf({ query, body }: Request): Promise<URLSearchParams> {
  if (!isBytes(body)) return query;
  const parts: Uint8Array[] = [];
  for await (const part of body) parts.push(part);
  const form = new URLSearchParams(decodeText(Buffer.concat(parts), 'The form'));
  return new URLSearchParams([...query, ...form]);
}

const isBytes = (body: unknown): body is AsyncIterable<Uint8Array> =>
  typeof body === 'object' && body !== null && Symbol.asyncIterator in body;

/** Omits remote write series, which would otherwise loop through a scraping server. */
async function scraped(core: MeteringCore, request: Request): Promise<ApiReply> {
  const source = metricSource(core, request, false);
  const page = await new RequestWork(core, request).run(
    tasks.scrapePage,
    viewOf(core, request),
    source,
  );
  return core.buffers.reply(request, page, 'text/plain; version=0.0.4; charset=utf-8');
}
