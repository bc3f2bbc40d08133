/** Routes that list usage spans. */

import { Failure, isoMicros } from '#common';
import { type Caller, invalidPage, type Route, routesFor } from '#core/api';
import { type Labelled, type UsageQuery, type UsageSpan, usageKinds } from '#core/usage';
import { limitIn, scopeOf, timeIn } from './views.ts';

const route = routesFor<Caller>();

export type ListUsage = (query: UsageQuery) => Promise<readonly Labelled[]>;

const pageMax = 1_000;

export function usageRoutes(list: ListUsage): Route<Caller>[] {
  return [
    route.get('/v1/usage', {
      policy: 'usage:list',
      handle: async (request) => {
        const { query } = request;
        const limit = limitIn(query, pageMax, pageMax);
        const from = timeIn(query, 'start') ?? 0;
        const to = timeIn(query, 'end') ?? Number.MAX_SAFE_INTEGER;
        if (from >= to) throw invalidPage('start must be before end.');
        const projectId = projectIn(request);
        const kind = kindIn(query);
        const marker = query.get('marker');
        const spans = await list({
          ...(projectId === undefined ? {} : { projectId }),
          ...(kind === undefined ? {} : { kind }),
          ...(marker === null ? {} : { after: positionOf(marker) }),
          fromUs: from,
          toUs: to,
          limit,
        });
        const last = spans.length === limit ? spans.at(-1) : undefined;
        return { body: { usage: spans.map(viewOf), marker: last ? markerOf(last) : null } };
      },
    }),
  ];
}

/** An administrator may name any project. */
function projectIn(request: Parameters<typeof scopeOf>[0]): string | undefined {
  const named = request.query.get('project_id');
  if (named === null || named === request.caller?.projectId)
    return scopeOf(request, 'usage:list_all');
  if (request.may('usage:list_all')) return named;
  throw new Failure(
    'denied',
    'forbidden-action',
    'Policy denies access to this usage. Use an admin token',
    {
      facts: { action: 'usage:list_all' },
    },
  );
}

function kindIn(query: URLSearchParams) {
  const text = query.get('kind');
  const kind = usageKinds.find((one) => one === text);
  if (text === null || kind !== undefined) return kind;
  throw invalidPage(`kind must be one of ${usageKinds.join(', ')}.`);
}

const markerOf = ({ kind, resourceId, fromUs }: UsageSpan) => `${kind}/${resourceId}/${fromUs}`;

function positionOf(marker: string) {
  const [, kind, resourceId, from] =
    /^([a-z-]{1,32})\/([^/]{1,255})\/(\d{1,16})$/.exec(marker) ?? [];
  if (kind === undefined || resourceId === undefined)
    throw invalidPage('Invalid usage marker. Use the marker of the previous page.');
  return { kind, resourceId, fromUs: Number(from) };
}

function viewOf({ kind, resourceId, projectId, facts, labels, fromUs, toUs }: Labelled) {
  return {
    kind,
    resource_id: resourceId,
    project_id: projectId,
    facts,
    labels,
    from: isoMicros(fromUs),
    to: toUs === undefined ? null : isoMicros(toUs),
  };
}
