/** `pileus status`, `ring` and `node` over HTTP, for administrators. */
import Type from 'typebox';
import { isFailure } from '#common';
import { type ApiReply, type Caller, closedObject, type Route, routesFor } from '#core/api';
import { machineRoutes } from './machines.ts';
import type { OperatorCall } from './operator-calls.ts';
import { overviewRoutes } from './overview.ts';
import { regionRoutes } from './regions.ts';

const route = routesFor<Caller>();

const Name = Type.String({ minLength: 1, maxLength: 63 });
const Zone = Type.Integer({ minimum: 0, maximum: 65_535 });
const Force = Type.Optional(Type.Boolean());

/** The requested ring change; the operator call validates the devices and values. */
const RingSpec = closedObject({
  weights: Type.Optional(Type.Record(Type.String({ maxLength: 6 }), Type.Number())),
  remove: Type.Optional(Type.Array(Name, { maxItems: 1000 })),
  retire: Type.Optional(Type.Array(Name, { maxItems: 1000 })),
  replicas: Type.Optional(Type.Union([Type.Number(), Type.Literal('auto')])),
  overload: Type.Optional(Type.Number()),
  bytes_per_second: Type.Optional(Type.Integer()),
  force: Force,
});

const Path = Type.String({ minLength: 1, maxLength: 4096 });
const NewDevice = closedObject({ zone: Type.Optional(Zone), path: Type.Optional(Path) });
const NewDisks = closedObject({
  paths: Type.Array(Path, { minItems: 1, maxItems: 256 }),
  force: Force,
});

const NewNode = closedObject({ name: Name, zone: Zone });

export function cloudRoutes(call: OperatorCall): Route<Caller>[] {
  return [
    route.get('/v1/cloud/status', {
      policy: 'cloud:get',
      handle: async () => ({ body: { status: await call('status') } }),
    }),
    route.get('/v1/cloud/machines', {
      policy: 'cloud:get',
      handle: async () => {
        const { machines, regions, redundancy } = await call('status');
        return { body: { machines, regions, redundancy } };
      },
    }),
    route.get('/v1/cloud/jobs', {
      policy: 'cloud:get',
      handle: async () => ({ body: { jobs: (await call('status')).jobs } }),
    }),
    ...deviceRoutes(call),
    ...ringRoutes(call),
    ...nodeRoutes(call),
    ...machineRoutes(call),
    ...regionRoutes(call),
    ...overviewRoutes(call),
  ];
}

function deviceRoutes(call: OperatorCall): Route<Caller>[] {
  return [
    route.get('/v1/cloud/devices', {
      policy: 'cloud:get',
      handle: async () => ({ body: { devices: (await call('status')).devices } }),
    }),
    route.post('/v1/cloud/devices', {
      policy: 'device:add',
      body: NewDevice,
      // A remote caller cannot inspect the path, so the path must be a mounted disk.
      handle: async ({ body }) =>
        createdReply(await call('ring-add-device', { ...body, mounted: true })),
    }),
    route.post('/v1/cloud/disks', {
      policy: 'disk:add',
      body: NewDisks,
      handle: async ({ body }) => ({
        status: 202,
        body: { addition: await call('disk-add', { ...body, mounted: true }) },
      }),
    }),
  ];
}

function ringRoutes(call: OperatorCall): Route<Caller>[] {
  const controlRoute = (action: 'pause' | 'resume') =>
    route.post(`/v1/cloud/ring/${action}`, {
      policy: `ring:${action}`,
      handle: async () => ({
        status: 202,
        body: { ring: await call(`ring-${action}`) },
      }),
    });
  const changeRoute = (action: 'plan' | 'apply', status: number) =>
    route.post(`/v1/cloud/ring/${action}`, {
      policy: `ring:${action}`,
      isQuestion: action === 'plan',
      body: RingSpec,
      handle: async ({ body }) => {
        const { bytes_per_second: bytesPerSecond, ...spec } = body;
        const rate = bytesPerSecond === undefined ? {} : { bytesPerSecond };
        const args = { weights: {}, remove: [], ...spec, ...rate };
        return { status, body: { plan: await call(`ring-${action}`, args) } };
      },
    });
  return [
    route.get('/v1/cloud/ring', {
      policy: 'cloud:get',
      handle: async () => ({ body: { ring: await call('ring-status') } }),
    }),
    changeRoute('plan', 200),
    changeRoute('apply', 202),
    controlRoute('pause'),
    controlRoute('resume'),
    route.post('/v1/cloud/ring/undo', {
      policy: 'ring:undo',
      handle: async ({ query }) => {
        const args = query.get('force') === 'true' ? { force: true } : {};
        return { status: 202, body: { ring: await call('ring-undo', args) } };
      },
    }),
  ];
}

function nodeRoutes(call: OperatorCall): Route<Caller>[] {
  return [
    route.get('/v1/cloud/nodes', {
      policy: 'cloud:get',
      handle: async () => ({ body: { nodes: await call('node-list') } }),
    }),
    route.post('/v1/cloud/nodes', {
      policy: 'node:add',
      body: NewNode,
      handle: async ({ body }) => createdReply(await call('node-add', body)),
    }),
    route.delete('/v1/cloud/nodes/:name', {
      policy: 'node:remove',
      handle: async ({ params, query }) => {
        const force = query.get('force') === 'true';
        const keepSecrets = query.get('keep_secrets') === 'true';
        await call('node-remove', { name: params.name, force, keepSecrets });
        return { status: 204 };
      },
    }),
    route.get('/v1/cloud/nodes/:name/may-stop', {
      policy: 'cloud:get',
      handle: async ({ params }) => ({ body: await mayStop(call, params.name) }),
    }),
  ];
}

/** A node that must not stop is a normal result here, not an error. */
async function mayStop(call: OperatorCall, name: string | undefined) {
  try {
    await call('node-may-stop', { name });
    return { may_stop: true, reason: null };
  } catch (error) {
    if (!isFailure(error, 'busy')) throw error;
    return { may_stop: false, reason: error.message };
  }
}

/** Some of these responses contain secrets, so they must not be cached. */
const createdReply = (body: unknown): ApiReply => ({
  status: 201,
  body,
  headers: { 'Cache-Control': 'no-store' },
});
