/** Routes of joined regions. Only the CLI can invite, since a region receives every credential. */
import Type from 'typebox';
import { type Caller, closedObject, type Route, routesFor } from '#core/api';
import type { OperatorCall } from './operator-calls.ts';

const route = routesFor<Caller>();

const RegionVerification = closedObject({
  region: Type.Optional(Type.String()),
  bucket: Type.Optional(Type.String()),
  volume: Type.Optional(Type.String()),
});

const RegionChange = closedObject({
  bandwidth_limit: Type.Optional(Type.Union([Type.Integer(), Type.Null()])),
  identity_home: Type.Optional(Type.Literal(true)),
  force: Type.Optional(Type.Boolean()),
});

export function regionRoutes(call: OperatorCall): Route<Caller>[] {
  return [
    route.get('/v1/regions', {
      policy: 'region:list',
      handle: async () => {
        const lines = await call('region-status');
        const regions = lines.map(({ name, state, api, dashboard }) => ({
          name,
          local: state === 'local',
          api,
          dashboard,
        }));
        return { body: { regions } };
      },
    }),
    route.get('/v1/cloud/regions', {
      policy: 'cloud:get',
      handle: async () => ({ body: { regions: await call('region-status') } }),
    }),
    route.get('/v1/cloud/regions/under-replicated', {
      policy: 'cloud:get',
      handle: async ({ query }) => ({
        body: {
          resources: await call('region-under-replicated', {
            kind: query.get('kind') ?? 'bucket',
            after: query.get('marker') ?? '',
            limit: Number(query.get('limit') ?? 100),
          }),
        },
      }),
    }),
    route.patch('/v1/cloud/regions/:name', {
      policy: 'region:update',
      body: RegionChange,
      handle: async ({ params: { name }, body }) => {
        const { bandwidth_limit: bytesPerSecond, identity_home: identityHome, force } = body;
        const regions = await call('region-set', { name, bytesPerSecond, identityHome, force });
        return { body: { regions } };
      },
    }),
    route.post('/v1/cloud/regions/verify', {
      policy: 'region:verify',
      isQuestion: true,
      body: RegionVerification,
      handle: async ({ body: { region: name, bucket, volume } }) => ({
        body: await call('region-verify', { name, bucket, volume }),
      }),
    }),
    route.delete('/v1/cloud/regions/:name', {
      policy: 'region:remove',
      handle: async ({ params: { name }, query }) => ({
        body: await call('region-remove', { name, lost: query.get('lost') === 'true' }),
      }),
    }),
  ];
}
