/** Routes of compute hosts for administrators: their scheduling and connection state. */
import Type from 'typebox';
import { Failure } from '#common';
import {
  type ApiRequest,
  type Caller,
  closedObject,
  type InProcessCall,
  type Route,
  routesFor,
} from '#core/api';
import { callAsUser, type Json } from '../service-calls.ts';
import { type OperatorCall, withOperatorErrors } from './operator-calls.ts';

const route = routesFor<Caller>();

export interface HostParts {
  readonly call: OperatorCall;
  readonly ask: InProcessCall;
  readonly emptying: HostDrainer;
}

/** Moves a host's servers to other hosts; supplied by `server/`. */
export interface HostDrainer {
  plan(host: string): Promise<readonly LeavingServer[]>;
  begin(
    host: string,
    origin: Pick<Request, 'caller' | 'requestId'>,
  ): Promise<readonly LeavingServer[]>;
}

interface LeavingServer {
  readonly id: string;
  readonly name: string;
  readonly projectId: string;
  readonly status: string;
  readonly way?: 'live' | 'off';
  readonly to?: string;
  readonly reason?: string;
}

type Request = ApiRequest<Caller, unknown>;

const compute = '/compute/v2.1';
/** The last microversion in which Nova's hypervisors report their usage. */
const version = 'compute 2.87';

const NewHost = closedObject({ name: Type.String({ minLength: 1, maxLength: 63 }) });

const Change = closedObject({
  enabled: Type.Boolean(),
  /** Only when disabling. */
  reason: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
});

export function hostRoutes(parts: HostParts): Route<Caller>[] {
  const { call } = parts;
  return [
    route.get('/v1/cloud/hosts', {
      policy: 'cloud:get',
      handle: async (request) => ({ body: { hosts: await hostsOf(parts, request) } }),
    }),
    route.post('/v1/cloud/hosts', {
      policy: 'host:add',
      body: NewHost,
      handle: async ({ body }) => ({
        status: 201,
        body: await call('host-add', body),
        // The response contains the host's private key.
        headers: { 'Cache-Control': 'no-store' },
      }),
    }),
    route.put('/v1/cloud/hosts/:name', {
      policy: 'host:update',
      body: Change,
      handle: async (request) => {
        const { enabled, reason } = request.body;
        await setHost(parts, request, enabled ? {} : { reason: reason ?? 'by an administrator' });
        return { body: { host: await getHostByName(parts, request) } };
      },
    }),
    route.get('/v1/cloud/hosts/:name/empty', {
      policy: 'cloud:get',
      handle: async ({ params }) => {
        const servers = await withOperatorErrors(() => parts.emptying.plan(params.name ?? ''));
        return { body: { servers: servers.map(leavingView) } };
      },
    }),
    route.post('/v1/cloud/hosts/:name/empty', {
      policy: 'host:empty',
      handle: async (request) => {
        const { name = '' } = request.params;
        // Disable first, or the freed capacity would attract new servers.
        await setHost(parts, request, { reason: 'is being drained' });
        const servers = await withOperatorErrors(() => parts.emptying.begin(name, request));
        return { status: 202, body: { servers: servers.map(leavingView) } };
      },
    }),
    route.delete('/v1/cloud/hosts/:name', {
      policy: 'host:remove',
      handle: async ({ params }) => {
        await call('host-remove', { name: params.name });
        return { status: 204 };
      },
    }),
  ];
}

const leavingView = ({ id, name, projectId, status, way, to, reason }: LeavingServer) => ({
  id,
  name,
  project_id: projectId,
  status,
  way: way ?? null,
  to: to ?? null,
  reason: reason ?? null,
});

/** A reason disables the host: the host gets no new servers, and keeps its present servers. */
export async function setHost(
  { ask }: HostParts,
  request: Request,
  { reason }: { readonly reason?: string },
): Promise<void> {
  const services = await servicesOf(ask, request);
  const service = services.find(({ host }) => host === request.params.name);
  if (service === undefined) throw noSuchHost(request);
  await callAsUser(ask, request, {
    method: 'PUT',
    path: `${compute}/os-services/${service.id}`,
    version,
    body:
      reason === undefined
        ? { status: 'enabled' }
        : { status: 'disabled', disabled_reason: reason },
  });
}

export async function getHostByName(parts: HostParts, request: Request) {
  const host = (await hostsOf(parts, request)).find(({ name }) => name === request.params.name);
  if (host === undefined) throw noSuchHost(request);
  return host;
}

function noSuchHost({ params }: Request): Failure {
  const detail = `There is no compute host ${params.name}. GET /v1/cloud/hosts lists the hosts`;
  return new Failure('missing', 'operator-missing', detail, { facts: { detail }, worded: true });
}

const servicesOf = async (ask: InProcessCall, request: Request): Promise<readonly Json[]> => {
  const path = `${compute}/os-services?binary=nova-compute`;
  return listIn(await callAsUser(ask, request, { path, version }), 'services');
};

async function hostsOf({ call, ask }: HostParts, request: Request) {
  const path = `${compute}/os-hypervisors/detail`;
  const [joining, services, hypervisors] = await Promise.all([
    call('host-list'),
    servicesOf(ask, request),
    callAsUser(ask, request, { path, version }),
  ]);
  const members = new Map(joining.map((one) => [one.name, { ...one }]));
  const known = listIn(hypervisors, 'hypervisors').map((one) => {
    const name = String(one.hypervisor_hostname);
    const service = services.find(({ host }) => host === name);
    return viewOf(name, { ...one, ...service }, members.get(name));
  });
  const names = new Set(known.map(({ name }) => name));
  // Hosts that were invited but have not connected yet.
  const awaited = [...members].filter(([name]) => !names.has(name));
  return [...known, ...awaited.map(([name, member]) => viewOf(name, {}, member))];
}

const listIn = (answer: Json, name: string): readonly Json[] => (answer[name] ?? []) as Json[];

/** Fields are null for a host that has never connected. */
function viewOf(name: string, seen: Json, member: Json | undefined) {
  return {
    name,
    state: seen.state ?? 'awaited',
    enabled: seen.status !== 'disabled',
    disabled_reason: seen.disabled_reason ?? null,
    zone: seen.zone ?? null,
    type: seen.hypervisor_type ?? null,
    servers: seen.running_vms ?? 0,
    vcpus: seen.vcpus ?? null,
    vcpus_used: seen.vcpus_used ?? null,
    memory_mib: seen.memory_mb ?? null,
    memory_used_mib: seen.memory_mb_used ?? null,
    /** Null for hosts on the controller's own machine. */
    tunnel: member?.tunnel ?? null,
    since: member?.since ?? null,
  };
}
