/** Declares Nova's proxy APIs (before 2.36), which call another service with the caller's token. */
import type { Route } from '#core/api';
import { type ComputeCaller, compute, parameter, type Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { type ComputeCode, computeFailure, refused } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { callService, type ServiceApiCall } from '../../service-calls.ts';
import type { View } from '../servers/server-views.ts';

export type Row = Readonly<Record<string, unknown>>;

export interface ProxyApi {
  readonly path: string;
  readonly policy: string;
  readonly names: readonly [one: string, several: string];
  readonly backend: Pick<ServiceApiCall, 'service' | 'version'> & {
    readonly path: string;
    /** The singular key is undefined if the service returns a bare object. */
    readonly names: readonly [one: string | undefined, several: string];
    /** The path of the detailed listing, if it differs from `path`. */
    readonly detail?: string;
  };
  readonly missing: string;
  /** Whether Nova has both a brief and a detailed listing. */
  readonly hasDetail?: boolean;
  /** The status of a successful deletion. Absent if the proxy cannot delete. */
  readonly deleted?: number;
  /** Nova's error for deleting a resource that is in use. */
  readonly inUse?: ComputeCode;
  query?(request: Request): string;
  checkDelete?(row: Row): void;
  views(
    core: ComputeCore,
    request: Request,
    rows: readonly Row[],
    brief: boolean,
  ): View[] | Promise<View[]>;
}

export const proxyVersions = { until: '2.35' } as const;

export const proxyCall = (
  { backend }: ProxyApi,
  method: ServiceApiCall['method'],
  rest = '',
  body?: object,
): ServiceApiCall => ({
  service: backend.service,
  method,
  path: `${backend.path}${rest}`,
  ...(backend.version === undefined ? {} : { version: backend.version }),
  ...(body === undefined ? {} : { body }),
});

const within = (body: Row, name: string | undefined): Row =>
  name === undefined ? body : (body[name] as Row);

export async function getProxied(core: ComputeCore, request: Request, api: ProxyApi): Promise<Row> {
  const id = parameter(request, 'id');
  if (!fields.isUuid(id)) throw computeFailure('missing', { why: api.missing });
  const body = await callService(core, request, proxyCall(api, 'GET', `/${id}`));
  return within(body, api.backend.names[0]);
}

export async function writeProxied(
  core: ComputeCore,
  request: Request,
  api: ProxyApi,
  { method, rest = '', spec }: { method: 'POST' | 'PUT'; rest?: string; spec: object },
) {
  const { names, backend } = api;
  const body = backend.names[0] === undefined ? spec : { [backend.names[0]]: spec };
  const created = await callService(core, request, proxyCall(api, method, rest, body));
  const [view] = await api.views(core, request, [within(created, backend.names[0])], false);
  return { body: { [names[0]]: view } };
}

/** Applies `limit` and `offset` locally, because the other service may not support them. */
function pageOf(request: Request, rows: readonly Row[]): readonly Row[] {
  const [offset, limit] = ['offset', 'limit'].map((name) => {
    const value = request.query.get(name) ?? '0';
    if (/^\d{1,9}$/.test(value)) return Number(value);
    throw refused(`${name} param must be an integer`);
  }) as [number, number];
  return rows.slice(offset, limit === 0 ? undefined : offset + limit);
}

export function proxyApiRoutes(core: ComputeCore, api: ProxyApi): Route<ComputeCaller>[] {
  const { path, policy, names, backend, hasDetail, deleted } = api;
  const list = (brief: boolean) => async (request: Request) => {
    const rest = `${backend.detail ?? ''}${api.query?.(request) ?? ''}`;
    const body = await callService(core, request, proxyCall(api, 'GET', rest));
    const rows = pageOf(request, body[backend.names[1]] as readonly Row[]);
    return { body: { [names[1]]: await api.views(core, request, rows, brief) } };
  };
  return [
    compute.get(path, { policy, versions: proxyVersions, handle: list(hasDetail === true) }),
    ...(hasDetail === true
      ? [
          compute.get(`${path}/detail`, {
            policy,
            versions: proxyVersions,
            handle: list(false),
          }),
        ]
      : []),
    compute.get(`${path}/:id`, {
      policy,
      versions: proxyVersions,
      handle: async (request) => {
        const row = await getProxied(core, request, api);
        const [view] = await api.views(core, request, [row], false);
        return { body: { [names[0]]: view } };
      },
    }),
    ...(deleted === undefined
      ? []
      : [
          compute.delete(`${path}/:id`, {
            policy,
            versions: proxyVersions,
            handle: async (request) => {
              const row = await getProxied(core, request, api);
              api.checkDelete?.(row);
              const call = proxyCall(api, 'DELETE', `/${row.id}`);
              await callService(core, request, call, api.inUse);
              return { status: deleted };
            },
          }),
        ]),
  ];
}
