/** CloudKitty's info, module and scope routes, and those that are not implemented. */

import { isoSeconds } from '#common';
import { type Route, refuseUnknownArguments } from '#core/api';
import { type UsageKind, usageKinds } from '#core/usage';
import { type BillingCaller, parameter, type Request, route } from '../caller.ts';
import type { BillingCore } from '../core.ts';
import { billingFailure, missing } from '../failures.ts';
import { factNames } from '../money/facts.ts';
import { listOf, wholeNumberOf } from './report-query.ts';

const metric = (name: UsageKind) => ({
  metric_id: name,
  metadata: factNames(name),
  unit: name,
});

const priceModule = {
  module_id: 'price-book',
  description: 'Rates recorded usage with price books',
  enabled: true,
  'hot-config': true,
  priority: 1,
};

export function aboutRoutes(core: BillingCore): Route<BillingCaller>[] {
  return [
    route.get('/', {
      policy: 'public',
      handle: ({ baseUrl }) => ({
        body: {
          versions: ['v1', 'v2'].map((id) => ({
            id,
            status: 'CURRENT',
            links: [{ rel: 'self', href: `${baseUrl}/${id}` }],
          })),
        },
      }),
    }),
    route.get('/v1/info/config', {
      policy: 'info:get_config',
      handle: () => ({ body: { collect: { scope_key: 'project_id' }, period: 'exact' } }),
    }),
    route.get('/v1/info/metrics', {
      policy: 'info:list_metrics_info',
      handle: () => ({ body: { metrics: usageKinds.map(metric) } }),
    }),
    route.get('/v1/info/metrics/:metric_name', {
      policy: 'info:get_metric_info',
      handle: (request) => {
        const name = parameter(request, 'metric_name');
        const kind = usageKinds.find((one) => one === name);
        if (kind === undefined)
          throw missing(
            `Metric ${name.slice(0, 64)} was not found. List metrics with "openstack rating info metric list"`,
          );
        return { body: metric(kind) };
      },
    }),
    route.get('/v1/rating/modules', {
      policy: 'rating:list_modules',
      handle: () => ({ body: { modules: [priceModule] } }),
    }),
    route.get('/v1/rating/modules/:module_id', {
      policy: 'rating:get_module',
      handle: (request: Request) => {
        const id = parameter(request, 'module_id');
        if (id !== priceModule.module_id) throw missing(`Module ${id.slice(0, 64)} not found.`);
        return { body: priceModule };
      },
    }),
    route.get('/v2/scope', {
      policy: 'scope:get_state',
      handle: async (request) => ({ body: { results: await scopes(core, request) } }),
    }),
    ...refused.map(([method, path]) =>
      route({
        method,
        path,
        policy: 'rating:update_module',
        handle: () => {
          throw billingFailure('not-implemented', {
            why: 'Rating modules cannot be configured. Set prices in price books: POST /v1/price_books',
          });
        },
      }),
    ),
  ];
}

const scopeFilters = ['scope_id', 'scope_key', 'fetcher', 'collector'] as const;

async function scopes(core: BillingCore, request: Request) {
  refuseUnknownArguments(request.query, [...scopeFilters, 'offset', 'limit']);
  const until = isoSeconds(core.nowUs(), '');
  let matching = (await core.projects()).map((scope_id) => ({
    scope_id,
    scope_key: 'project_id',
    fetcher: 'keystone',
    collector: 'usage',
    state: until,
    last_processed_timestamp: until,
    active: true,
  }));
  for (const name of scopeFilters) {
    const requested = new Set(listOf(request, name));
    if (requested.size > 0) matching = matching.filter((scope) => requested.has(scope[name]));
  }
  const offset = wholeNumberOf(request, 'offset', 0);
  return matching.slice(offset, offset + wholeNumberOf(request, 'limit', matching.length));
}

const refused = [
  ['PUT', '/v1/rating/modules/:module_id'],
  ['GET', '/v1/rating/module_config/hashmap/services'],
  ['POST', '/v1/rating/module_config/hashmap/services'],
  ['GET', '/v1/rating/module_config/pyscripts/scripts'],
  ['POST', '/v1/rating/module_config/pyscripts/scripts'],
  ['POST', '/v2/dataframes'],
] as const;
