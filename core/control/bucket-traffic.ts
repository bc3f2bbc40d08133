/** The recent traffic of a project's bucket, which needs no metering. */
import { type Caller, type Route, routesFor } from '#core/api';
import type { OperatorCall } from './cloud/operator-calls.ts';

export const bucketTrafficRoute = (call: OperatorCall): Route<Caller> =>
  routesFor<Caller>().get('/v1/buckets/:name/traffic', {
    policy: 'usage:list',
    handle: async ({ caller, params, query }) => ({
      body: {
        traffic: await call('bucket-traffic', {
          account: `AUTH_${caller?.projectId}`,
          container: params.name,
          span: query.get('span') ?? 'hour',
        }),
      },
    }),
  });
