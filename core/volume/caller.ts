/** The volume API's caller and microversion, and routes with and without a project ID. */
import type { Static, TSchema } from 'typebox';
import {
  type ApiReply,
  type ApiRequest,
  type Caller,
  callerOf,
  collectionsFor,
  type Method,
  type PolicyTarget,
  type Route,
  type RouteOptions,
  readFlag,
  routesFor,
  shorthandsOf,
} from '#core/api';
import { volumeFailure } from './failures.ts';

export { callerOf, parameter, projectOf } from '#core/api';

export interface VolumeCaller extends Caller {
  readonly token: string;
  /** May see and change the resources of all projects. */
  readonly isAdmin: boolean;
}

export interface Version {
  readonly major: number;
  readonly minor: number;
}

export type Request<B = unknown> = Omit<ApiRequest<VolumeCaller, B>, 'version'> & {
  readonly version: Version;
};

const route = routesFor<VolumeCaller>();

export type BodyOf<S extends TSchema | undefined> = S extends TSchema ? Static<S> : undefined;

interface Declaration<S extends TSchema | undefined> {
  readonly method: Method;
  /** Relative to `/v3` or `/v3/{project_id}`. */
  readonly path: string;
  readonly policy: string;
  readonly body?: S;
  /** Earlier microversions get 404. */
  readonly versions?: { readonly from: string };
  target?(request: Request): PolicyTarget | Promise<PolicyTarget>;
  handle(request: Request<BodyOf<S>>): ApiReply | Promise<ApiReply>;
}

/**
 * Declares a route under `/v3/{project_id}`, where the project must be the token's, and under `/v3`
 * (since 3.67). Without a `target`, the policy is checked against the caller's project.
 */
function declare<const S extends TSchema | undefined = undefined>(
  declaration: Declaration<S>,
): Route<VolumeCaller>[] {
  const target =
    declaration.target ??
    ((request: Request): PolicyTarget => ({ project_id: request.caller?.projectId ?? '' }));
  const { method, policy, body, versions } = declaration;
  const checked = {
    method,
    policy,
    ...(body === undefined ? {} : { body }),
    ...(versions === undefined ? {} : { versions }),
    target: (request: ApiRequest<VolumeCaller, unknown>) => {
      const versioned = withVersion(request);
      checkProject(versioned);
      return target(versioned);
    },
    handle: (request: ApiRequest<VolumeCaller, unknown>) =>
      // The server has validated the body against this schema.
      declaration.handle(withVersion(request) as Request<BodyOf<S>>),
  };
  return [
    route({ ...checked, path: `/v3/:project_id${declaration.path}` }),
    route({ ...checked, path: `/v3${declaration.path}` }),
  ] as Route<VolumeCaller>[];
}

function withVersion(request: ApiRequest<VolumeCaller, unknown>): Request {
  const [major = 0, minor = 0] = request.version.split('.').map(Number);
  return { ...request, version: { major, minor } };
}

type Declare = <const S extends TSchema | undefined = undefined>(
  path: string,
  options: RouteOptions<Declaration<S>>,
) => Route<VolumeCaller>[];

export const scoped = Object.assign(declare, shorthandsOf<Declare>(declare));
/** A collection's summary listing, and its full listing at `/detail`. */
export const listingRoutes = (
  path: string,
  options: Pick<Declaration<undefined>, 'policy' | 'versions'>,
  list: (full: boolean) => Declaration<undefined>['handle'],
): Route<VolumeCaller>[] => [
  ...scoped.get(path, { ...options, handle: list(false) }),
  ...scoped.get(`${path}/detail`, { ...options, handle: list(true) }),
];

export const unscoped = route;
export const collection = collectionsFor<Request, Route<VolumeCaller>[]>();

function checkProject(request: Request): void {
  // `/volumes/` is a volume with an empty ID, and never the list.
  if (request.url.split('?', 1)[0]?.endsWith('/') === true) throw volumeFailure('route-missing');
  const named = request.params.project_id;
  if (named === undefined || named === callerOf(request).projectId) return;
  throw volumeFailure('url-malformed');
}

export interface Owned {
  readonly project_id: string;
}

/** Administrators see all resources, and other callers the resources of their project. */
export function isVisible(request: Request, row: Owned): boolean {
  const caller = callerOf(request);
  return caller.isAdmin || row.project_id === caller.projectId;
}

export const flagOf = (value: unknown, name: string, absent = false): boolean =>
  readFlag(value, absent, (text) =>
    volumeFailure('invalid-input', { why: `${name}=${text} is not a boolean` }),
  );
