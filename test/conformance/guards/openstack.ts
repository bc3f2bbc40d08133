/** The sweep's OpenStack requests, generated from the route tables so that none is missed. */

import { alarmApiRoutes } from '../../../cloud/alarm/service.ts';
import { balancerApiRoutes } from '../../../cloud/balancer/service.ts';
import { bareMetalApiRoutes } from '../../../cloud/baremetal/service.ts';
import { billingApiRoutes } from '../../../cloud/billing/service.ts';
import { imageApiRoutes } from '../../../cloud/image/service.ts';
import { meteringApiRoutes } from '../../../cloud/metering/service.ts';
import { networkResources, networkRoutes } from '../../../cloud/network/service.ts';
import { stackApiRoutes } from '../../../cloud/orchestration/service.ts';
import { placementRoutes } from '../../../compute-hooks/placement/routes.ts';
import { computeApiRoutes } from '../../../compute-hooks/service.ts';
import type { Method, Route } from '../../../core/api/index.ts';
import { controlRoutes } from '../../../core/control/service.ts';
import { identityRoutes } from '../../../core/identity/service.ts';
import { secretApiRoutes } from '../../../core/secret/service.ts';
import { volumeApiRoutes } from '../../../core/volume/service.ts';
import { universalStub } from '../../coverage/render.ts';
import { explicitRequestsAt, type SampleRequest } from './bodies.ts';
import type { Call, Ids, Json } from './calls.ts';
import { examplesOf } from './examples.ts';
import { fixtures, isCreatedBy } from './fixtures.ts';
import { referenceTo, withPathIds } from './references.ts';

export interface SweptRoute {
  /** `GET /network/v2.0/networks/:id` */
  readonly name: string;
  readonly service: string;
  readonly method: Method;
  readonly path: string;
  readonly policy: string;
  /** Requests that refer to `ids`. `own` are the caller's IDs, for the rest of the body. */
  asked(ids: Ids, references: 'all' | 'needed', own?: Ids): readonly SampleRequest[];
}

type AnyRoute = Pick<
  Route<never>,
  'method' | 'path' | 'policy' | 'schema' | 'versions' | 'streams' | 'mediaTypes' | 'isQuestion'
>;

export const tables: Readonly<
  Record<string, readonly [prefix: string, routes: readonly AnyRoute[]]>
> = {
  identity: ['', identityRoutes(universalStub())],
  image: ['/image', imageApiRoutes(universalStub())],
  network: ['/network', networkRoutes(universalStub())],
  'key-manager': ['/key-manager', secretApiRoutes(universalStub())],
  volume: ['/volume', volumeApiRoutes(universalStub())],
  compute: ['/compute', computeApiRoutes(universalStub())],
  placement: ['/placement', placementRoutes(universalStub())],
  baremetal: ['/baremetal', bareMetalApiRoutes(universalStub())],
  metric: ['/metric', meteringApiRoutes(universalStub())],
  rating: ['/rating', billingApiRoutes(universalStub())],
  alarming: ['/alarming', alarmApiRoutes(universalStub())],
  'load-balancer': ['/load-balancer', balancerApiRoutes(universalStub())],
  orchestration: ['/orchestration', stackApiRoutes(universalStub())],
  control: ['/control', controlRoutes(universalStub())],
};

export function sweptRoutesOf(services: readonly string[]): readonly SweptRoute[] {
  return Object.entries(tables)
    .filter(([service]) => services.length === 0 || services.includes(service))
    .flatMap(([service, [prefix, routes]]) =>
      routes.map((route) => routeOf(service, prefix, route)),
    );
}

function routeOf(service: string, prefix: string, route: AnyRoute): SweptRoute {
  const { method, policy, schema, versions, streams, mediaTypes } = route;
  const path = prefix + route.path;
  const name = `${method} ${path}`;
  const [type] = mediaTypes ?? [];
  const more = {
    version: versions?.until ?? 'latest',
    ...(type === undefined ? {} : { type }),
  };
  const request: SweptRoute['asked'] = (ids, references, own = ids) => {
    const explicit = explicitRequestsAt(name)?.(ids);
    if (explicit !== undefined) return explicit;
    if (streams) return [{ body: 'guards' }];
    if (schema === undefined) return [{}];
    const all = references === 'all';
    const sample = sampleAt(method, path, ids);
    const bodies =
      bodiesOfNetwork({ method, path, ids, references, own }) ??
      (sample !== undefined && (!all || service === 'load-balancer')
        ? [sample]
        : examplesOf(schema, (property) => referenceTo(property, ids), all));
    return bodies.map((body) => ({ body }));
  };
  return {
    name,
    service,
    method,
    path,
    policy,
    asked: (ids, references, own) =>
      request(ids, references, own).map((one) => ({ ...more, ...one })),
  };
}

export function callOf(
  { method, path, service }: SweptRoute,
  ids: Ids,
  request: SampleRequest,
): Call {
  const { body, version, type } = request;
  return {
    method,
    path: withPathIds(path, ids).path,
    headers: {
      'openstack-api-version': `${service} ${version ?? 'latest'}`,
      ...(type === undefined ? {} : { 'content-type': type }),
    },
    ...(body === undefined ? {} : { body }),
  };
}

/** The team's own creation request for this route, with these references. */
function sampleAt(method: Method, path: string, ids: Ids): unknown {
  const sample = fixtures.find((one) => isCreatedBy(one, path));
  if (method !== 'POST' || sample === undefined) return undefined;
  const { projects: projectId = '', users: userId = '' } = ids;
  const fields = sample.fields({ ids, name: 'guards', projectId, userId });
  return sample.member === '' ? fields : { [sample.member]: fields };
}

/** Neutron declares attributes instead of schemas. Builds one body for each reference. */
function bodiesOfNetwork({
  method,
  path,
  ids,
  references,
  own: ownIds,
}: {
  readonly method: Method;
  readonly path: string;
  readonly ids: Ids;
  readonly references: 'all' | 'needed';
  readonly own: Ids;
}): readonly unknown[] | undefined {
  const resource = resources.find((one) => {
    const own = `/network${one.path}`;
    return path === own || path === `${own}/:id`;
  });
  if (resource === undefined) return undefined;
  const { member, attributes } = resource;
  const sample = sampleAt(method, path, ownIds) as Record<string, Json> | undefined;
  const word = ['description', 'name'].find((name) => attributes[name]?.put) ?? 'target_tenant';
  const base = method === 'POST' ? (sample?.[member] ?? {}) : { [word]: 'guards' };
  const when = method === 'POST' ? 'post' : 'put';
  const referring = Object.entries(attributes).flatMap(([name, attribute]) => {
    const id = attribute[when] ? referenceTo(name, ids) : undefined;
    if (id === undefined) return [];
    return [{ [name]: name.endsWith('s') ? [id] : id }];
  });
  const more = references === 'all' ? referring : [];
  return [{}, ...more].map((fields) => ({ [member]: { ...base, ...fields } }));
}

const resources = networkResources(universalStub());
