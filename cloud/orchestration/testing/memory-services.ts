/** In-memory fakes of the services that stacks call, with idempotency keys. */
import {
  type MemoryDelegations,
  memoryDelegations,
} from '../../../core/api/testing/memory-delegations.ts';
import type { CallService, LoadHistory, ServiceCall, ServiceReply } from '../core.ts';
import { at, isMap, mapsIn } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';

export interface MemoryServices {
  readonly call: CallService;
  readonly delegations: MemoryDelegations;
  readonly resources: Map<string, ValueMap>;
  /** Requests that changed something, in order. */
  readonly changes: readonly string[];
  /** The text that the object store returns for a template or a file. */
  stored: string;
  /** The load history that every query returns. */
  load: Awaited<ReturnType<LoadHistory>>;
  /** The number of further servers that end in ERROR. */
  errors: number;
  /** The paths of resources that were deleted restorably. */
  readonly retired: string[];
  /** The maximum number of resources under each path. */
  readonly quotas: Map<string, number>;
  refuse(path: string, status: number, message: string): void;
}

const singular = (plural: string): string => plural.replace(/ies$/, 'y').replace(/s$/, '');
const known: readonly (readonly [path: string, resource: ValueMap])[] = [
  ['/v2.0/networks/public', { id: 'public', name: 'public', 'router:external': true }],
  ['/flavors/small', { id: 'small', name: 'small' }],
  ['/flavors/large', { id: 'large', name: 'large' }],
  ['/os-keypairs/mine', { id: 7, name: 'mine' }],
  ['/v2/images/blank', { id: 'blank', name: 'blank', status: 'active' }],
];

function portsOf(server: ValueMap): string[] {
  const networks = at(server, 'networks');
  return mapsIn(networks).flatMap(({ port }) =>
    typeof port === 'string' ? [`/v2.0/ports/${port}`] : [],
  );
}

export function memoryServices(observe?: (call: ServiceCall) => void): MemoryServices {
  const resources = new Map<string, ValueMap>(known);
  const answers = new Map<string, ServiceReply>();
  const changes: string[] = [];
  const refusals = new Map<string, ServiceReply>();
  let count = 0;
  const reply = (status: number, body: Value = {}): ServiceReply => ({
    status,
    body,
    requestId: undefined,
  });

  /** Attaches a volume to the server in `path`, or detaches it. */
  const attach = (path: string | undefined, { volumeId }: ValueMap): void => {
    const [, , server = ''] = path?.split('/') ?? [];
    const volumePath = `/volumes/${volumeId}`;
    resources.set(volumePath, {
      ...resources.get(volumePath),
      status: path === undefined ? 'available' : 'in-use',
      attachments: path === undefined ? [] : [{ server_id: server }],
    });
  };

  const create = (path: string, body: ValueMap): ServiceReply => {
    const refused = refusals.get(path);
    if (refused !== undefined) {
      refusals.delete(path);
      return refused;
    }
    const used = [...resources.keys()].filter((one) => one.startsWith(`${path}/`)).length;
    if (used >= (services.quotas.get(path) ?? Infinity))
      return reply(403, { error: { message: 'Quota exceeded' } });
    const [entity, fields] = Object.entries(body).find(([, value]) => isMap(value)) ?? [
      'thing',
      {},
    ];
    // A key pair's id is its name.
    const id =
      entity === 'keypair' && isMap(fields) ? String(at(fields, 'name')) : `${entity}-${++count}`;
    if (path === '/servers' && isMap(fields)) {
      const ports = portsOf(fields);
      const taken = ports.find((port) => at(resources.get(port) ?? {}, 'device_id') !== undefined);
      if (taken !== undefined)
        return reply(409, { error: { message: `${taken} is still in use` } });
      for (const port of ports) resources.set(port, { ...resources.get(port), device_id: id });
    }
    const born =
      path === '/servers'
        ? { status: 'BUILD', 'OS-EXT-STS:task_state': 'spawning', addresses: {} }
        : { status: 'available' };
    resources.set(`${path}/${id}`, { ...(isMap(fields) ? fields : {}), ...born, id });
    if (entity === 'volumeAttachment' && isMap(fields)) attach(path, fields);
    changes.push(`POST ${path}/${id}`);
    return reply(201, { [entity]: { id } });
  };

  const act = (path: string, body: ValueMap): ServiceReply => {
    const { createImage: imageRequest, rebuild, addTenantAccess: lent } = body;
    const server = path.replace(/\/action$/, '');
    if (isMap(rebuild)) resources.set(server, { ...resources.get(server), ...rebuild });
    if (isMap(lent))
      resources.set(server, { ...resources.get(server), lent_to: lent.tenant ?? null });
    if (!isMap(imageRequest)) return reply(202);
    const id = `image-${++count}`;
    resources.set(`/v2/images/${id}`, { ...imageRequest, id, status: 'active' });
    changes.push(`POST /v2/images/${id}`);
    return reply(202, { image_id: id });
  };

  const post = (call: ServiceCall, path: string): ServiceReply => {
    const key = call.headers['idempotency-key'] ?? '';
    const answer = answers.get(`${path} ${key}`);
    if (answer !== undefined) return answer;
    if (path === '/v1/secrets') {
      const id = `secret-${++count}`;
      resources.set(`${path}/${id}`, { ...(isMap(call.body) ? call.body : {}), id });
      return reply(201, { secret_ref: `http://keys${path}/${id}` });
    }
    if (path === '/v2/images') {
      const id = `image-${++count}`;
      resources.set(`${path}/${id}`, {
        ...(isMap(call.body) ? call.body : {}),
        id,
        status: 'queued',
      });
      answers.set(`${path} ${key}`, reply(201, { id }));
      return reply(201, { id });
    }
    const [, image] = /^(\/v2\/images\/.*)\/import$/.exec(path) ?? [];
    if (image !== undefined) {
      resources.set(image, { ...resources.get(image), status: 'active' });
      return reply(202);
    }
    const response = /\/(action|os-extra_specs)$/.test(path)
      ? act(path, isMap(call.body) ? call.body : {})
      : create(path, isMap(call.body) ? call.body : {});
    if (response.status < 300) answers.set(`${path} ${key}`, response);
    return response;
  };

  const show = (path: string): ServiceReply => {
    const resource = resources.get(path);
    const [, collection = ''] = /\/([^/]+)\/[^/]+$/.exec(path) ?? [];
    if (resource === undefined) return reply(404, { error: { message: 'nothing there' } });
    // A server finishes building after its first GET.
    if (at(resource, 'status') === 'BUILD') {
      const status = services.errors > 0 ? 'ERROR' : 'ACTIVE';
      if (status === 'ERROR') services.errors--;
      resources.set(path, { ...resource, status, 'OS-EXT-STS:task_state': null });
    }
    return reply(
      200,
      path.startsWith('/v2/images')
        ? resource
        : { [singular(collection).replace(/^os-/, '').replaceAll('-', '_')]: resource },
    );
  };

  const list = (path: string, query: URLSearchParams): ServiceReply => {
    const name = path
      .slice(path.lastIndexOf('/') + 1)
      .replace(/^os-/, '')
      .replaceAll('-', '_');
    const matching = [...resources].filter(
      ([one, resource]) =>
        one.startsWith(`${path}/`) &&
        [...query].every(([key, value]) =>
          key === 'fixed_ips'
            ? JSON.stringify(at(resource, key) ?? []).includes(value.replace('subnet_id=', ''))
            : at(resource, key) === undefined || String(at(resource, key)) === value,
        ),
    );
    return reply(200, { [name]: matching.map(([, resource]) => resource) });
  };

  const exists = (path: string) => resources.has(path);
  const services: MemoryServices = {
    delegations: memoryDelegations(),
    resources,
    changes,
    retired: [],
    quotas: new Map(),
    stored: '',
    errors: 0,
    load: [],
    refuse: (path, status, message) =>
      void refusals.set(path, reply(status, { error: { message } })),
    call: async (call) => {
      observe?.(call);
      const [path = '', query = ''] = call.path.replace(/\/detail$/, '').split('?', 2);
      if (call.method === 'POST') return post(call, path);
      if (call.headers.accept !== undefined)
        return reply(200, at(resources.get(path.replace(/\/payload$/, '')) ?? {}, 'payload') ?? '');
      if (call.method === 'GET')
        return query !== '' || (!exists(path) && /s$/.test(path))
          ? list(path, new URLSearchParams(query))
          : show(path);
      const resource = resources.get(path);
      const [, plugged] = /^\/servers\/[^/]+\/os-interface\/(.+)$/.exec(path) ?? [];
      if (call.method === 'DELETE' && plugged !== undefined) {
        const { device_id: _, ...port } = resources.get(`/v2.0/ports/${plugged}`) ?? {};
        resources.set(`/v2.0/ports/${plugged}`, port);
        return reply(202);
      }
      const [, volumeId] = /^\/servers\/[^/]+\/os-volume_attachments\/(.+)$/.exec(path) ?? [];
      if (call.method === 'DELETE' && volumeId !== undefined) {
        for (const [one, { volumeId: own }] of resources)
          if (one.startsWith(path.replace(volumeId, '')) && own === volumeId) resources.delete(one);
        attach(undefined, { volumeId });
        return reply(202);
      }
      if (call.method === 'DELETE') {
        if (resource === undefined) return reply(404);
        resources.delete(path);
        if (query.startsWith('retire_for=')) services.retired.push(path);
        // Deleting a security group deletes its rules.
        for (const [one, { security_group_id: group }] of resources)
          if (path === `/v2.0/security-groups/${group}`) resources.delete(one);
        for (const [port, { device_id: device, ...rest }] of resources)
          if (device !== undefined && path === `/servers/${device}`) resources.set(port, rest);
        changes.push(`DELETE ${path}`);
        return reply(204);
      }
      const [, fields] = Object.entries(isMap(call.body) ? call.body : {})[0] ?? [];
      if (resource !== undefined && isMap(fields)) resources.set(path, { ...resource, ...fields });
      changes.push(`PUT ${path}`);
      return reply(200);
    },
  };
  return services;
}
