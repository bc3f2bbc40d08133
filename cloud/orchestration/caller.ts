/** The orchestration service's caller type and route declarations. */
import type { Static, TSchema } from 'typebox';
import {
  type ApiReply,
  type ApiRequest,
  type BodyDeclaration,
  type Caller,
  type Method,
  type Route,
  type RouteOptions,
  routesFor,
  shorthandsOf,
} from '#core/api';
import { stackFailure } from './failures.ts';
import { withBudget } from './jobs/compute.ts';

export { callerOf, parameter } from '#core/api';

export interface StackCaller extends Caller {
  readonly token: string;
  readonly userName: string;
  readonly isAdmin: boolean;
  /** For a signal token: the only resource that it may signal. */
  readonly signals?: { readonly stackId: string; readonly resourceId: string };
}

export type Request<B = unknown> = ApiRequest<StackCaller, B>;

const declare = routesFor<StackCaller>();

interface Declaration<S extends BodyDeclaration> {
  readonly method: Method;
  /** Relative to `/v1/PROJECT`. */
  readonly path: string;
  readonly policy: string;
  readonly isQuestion?: boolean;
  readonly body?: S;
  handle(request: Request<S extends TSchema ? Static<S> : undefined>): ApiReply | Promise<ApiReply>;
}

/** A request includes all files of its template. */
const bodyBytesMax = 2 * 2 ** 20;

function inProject<const S extends TSchema | undefined = undefined>(
  declaration: Declaration<S>,
): Route<StackCaller> {
  const { path, body, ...rest } = declaration;
  return declare({
    ...rest,
    path: `/v1/:project_id${path}`,
    ...(body === undefined ? {} : { body, bodyBytesMax }),
    target: (request) => ({ project_id: request.params.project_id }),
    // The cast is safe: the body was validated against the declaration's schema.
    handle: (request) => withBudget(async () => await declaration.handle(request as never)),
  });
}

type Declare = <const S extends TSchema | undefined = undefined>(
  path: string,
  options: RouteOptions<Declaration<S>>,
) => Route<StackCaller>;

export const route = Object.assign(inProject, shorthandsOf<Declare>(inProject));

const booleans: Readonly<Record<string, boolean>> = {
  true: true,
  false: false,
  '1': true,
  '0': false,
  yes: true,
  no: false,
};

export function queryFlag(request: Pick<Request, 'query'>, name: string): boolean {
  const value = request.query.get(name);
  if (value === null) return false;
  const flag = booleans[value.toLowerCase()];
  if (flag !== undefined) return flag;
  throw stackFailure('bad-request', {
    why: `Unrecognized value "${value}" for "${name}", acceptable values are: true, false`,
  });
}

export function queryCount(request: Pick<Request, 'query'>, name: string): number | undefined {
  const value = request.query.get(name);
  if (value === null || value === '') return undefined;
  if (/^\d{1,9}$/.test(value)) return Number(value);
  throw stackFailure('bad-request', {
    why: `Only integer is allowed, found "${value}" for "${name}"`,
  });
}
