/** The compute API's caller and request types, and helpers that declare routes. */
import type { Static, TSchema } from 'typebox';
import {
  type ApiReply,
  type ApiRequest,
  type Caller,
  collectionsFor,
  type Method,
  type PolicyTarget,
  type Route,
  type RouteOptions,
  readFlag,
  routesFor,
  shorthandsOf,
  type VersionRange,
} from '#core/api';
import { computeFailure, refused } from './failures.ts';

export { callerOf, parameter, projectOf } from '#core/api';

export interface ComputeCaller extends Caller {
  readonly token: string;
  readonly isAdmin: boolean;
  /** The caller's authorization, encoded by identity, for access that outlives the request. */
  readonly standing: string;
}

export type Request<B = unknown> = Omit<ApiRequest<ComputeCaller, B>, 'version'> & {
  /** The minor part of the microversion: Nova's 2.x or Placement's 1.x. */
  readonly minor: number;
};

const route = routesFor<ComputeCaller>();
export const unscoped = route;

type BodyOf<S extends TSchema | undefined> = S extends TSchema ? Static<S> : undefined;

interface Declaration<S extends TSchema | undefined> {
  readonly method: Method;
  readonly path: string;
  readonly policy: string;
  readonly body?: S;
  readonly bodyBytesMax?: number;
  readonly versions?: VersionRange;
  target?(request: Request): PolicyTarget | Promise<PolicyTarget>;
  handle(request: Request<BodyOf<S>>): ApiReply | Promise<ApiReply>;
}

/**
 * Declares routes below a prefix. With a prefix, a trailing slash yields 404, because it names a
 * resource with an empty ID. The default policy target is the caller's project.
 */
const declarer =
  (prefix: string) =>
  <const S extends TSchema | undefined = undefined>(
    declaration: Declaration<S>,
  ): Route<ComputeCaller> => {
    const { target = ownTarget, method, policy, body, versions, bodyBytesMax } = declaration;
    return route({
      method,
      policy,
      path: `${prefix}${declaration.path}`,
      ...(body === undefined ? {} : { body }),
      ...(versions === undefined ? {} : { versions }),
      ...(bodyBytesMax === undefined ? {} : { bodyBytesMax }),
      target: (request: ApiRequest<ComputeCaller, unknown>) => target(withMinor(request)),
      handle: (request: ApiRequest<ComputeCaller, unknown>) => {
        if (prefix !== '' && request.url.split('?', 1)[0]?.endsWith('/'))
          throw computeFailure('route-missing');
        // The API server has validated the body against this schema.
        return declaration.handle(withMinor(request) as Request<BodyOf<S>>);
      },
    }) as Route<ComputeCaller>;
  };

type Declare = <const S extends TSchema | undefined = undefined>(
  path: string,
  options: RouteOptions<Declaration<S>>,
) => Route<ComputeCaller>;

const under = (prefix: string) =>
  Object.assign(declarer(prefix), shorthandsOf<Declare>(declarer(prefix)));

export const compute = under('/v2.1');
export const collection = collectionsFor<Request, Route<ComputeCaller>>();
export const placement = under('');

export const ownTarget = (request: Request): PolicyTarget => ({
  project_id: request.caller?.projectId ?? '',
  user_id: request.caller?.userId ?? '',
});

function withMinor(request: ApiRequest<ComputeCaller, unknown>): Request {
  return { ...request, minor: Number(request.version.split('.')[1] ?? 1) };
}

export function requirePolicy(request: Request, action: string, target?: PolicyTarget): void {
  if (!request.may(action, target)) throw computeFailure('forbidden-action', { action });
}

export const flagOf = (value: unknown, name: string, absent = false): boolean =>
  readFlag(value, absent, (word) =>
    refused(`Invalid input for field/attribute ${name}. Value: ${word}.`),
  );
