/** The operator's overview: history, load, requests, the log, forecasts and the largest buckets. */

import Type from 'typebox';
import { type Caller, closedObject, type Route, routesFor } from '#core/api';
import { refuseUnconfirmed } from '../calls/confirm-regions.ts';
import { limitIn } from '../views.ts';
import type { OperatorCall } from './operator-calls.ts';
import { withOperatorErrors } from './operator-calls.ts';

const route = routesFor<Caller>();
const Join = closedObject({ device_bytes: Type.Array(Type.Integer()) });
const Key = closedObject({ access_key: Type.String({ minLength: 1, maxLength: 255 }) });

export function overviewRoutes(call: OperatorCall): Route<Caller>[] {
  const ifLost = (of: 'device' | 'zone') =>
    route.get(`/v1/cloud/${of}s/:name/if-lost`, {
      policy: 'cloud:get',
      handle: async ({ params: { name } }) => ({
        body: await call('forecast-loss', { of, name }),
      }),
    });
  const switching = (verb: 'suspend' | 'resume') =>
    route.post(`/v1/cloud/keys/${verb}`, {
      policy: 'key:suspend',
      body: Key,
      handle: async ({ body }) => {
        const key = await call(`user-key-${verb}`, { key: body.access_key });
        const behind = verb === 'suspend' ? await call('region-behind-list') : [];
        await withOperatorErrors(async () => refuseUnconfirmed(behind));
        return { body: { key } };
      },
    });
  return [
    route.get('/v1/cloud/history', {
      policy: 'cloud:get',
      handle: async ({ query }) => ({
        body: { history: await call('history', { span: query.get('span') ?? 'hour' }) },
      }),
    }),
    route.get('/v1/cloud/load', {
      policy: 'cloud:get',
      handle: async () => ({ body: { machines: await call('load-list') } }),
    }),
    route.get('/v1/cloud/log', {
      policy: 'log:list',
      handle: async ({ query }) => ({
        body: { entries: await call('log-list', { level: query.get('level') ?? 'info' }) },
      }),
    }),
    route.get('/v1/cloud/top', {
      policy: 'request:list',
      handle: async () => ({ body: { top: await call('request-stats') } }),
    }),
    switching('suspend'),
    switching('resume'),
    route.get('/v1/cloud/buckets', {
      policy: 'usage:list_all',
      handle: async ({ query }) => ({
        body: await call('largest-buckets', { limit: limitIn(query, 100, 1_000) }),
      }),
    }),
    route.post('/v1/cloud/ring/plan-join', {
      policy: 'ring:plan',
      isQuestion: true,
      body: Join,
      handle: async ({ body }) => ({
        body: { plan: await call('forecast-join', { deviceBytes: body.device_bytes }) },
      }),
    }),
    ifLost('device'),
    ifLost('zone'),
  ];
}
