/** The identity on whose behalf a network operation runs. */
import { type ApiRequest, type Caller, routesFor } from '#core/api';
import { fail } from './failures.ts';

export const route = routesFor<Caller>();

export type Request = ApiRequest<Caller, unknown>;

/** The user of an API request, or an internal caller with full rights. */
export interface Actor {
  readonly projectId: string | undefined;
  readonly userId: string | undefined;
  readonly requestId: string | undefined;
  readonly isAdmin: boolean;
  may(rule: string, target?: Readonly<Record<string, unknown>>): boolean;
}

export function actorOf(request: Request): Actor {
  const { caller, requestId } = request;
  if (caller === undefined) throw fail('http-bad-request', 'No caller');
  return {
    projectId: caller.projectId,
    userId: caller.userId,
    requestId,
    isAdmin: request.may('context_is_admin'),
    may: (rule, target) => request.may(rule, target),
  };
}

/** An internal caller that bypasses policy and creates resources for the given project. */
export function systemActor(projectId: string | undefined): Actor {
  return { projectId, userId: undefined, requestId: undefined, isAdmin: true, may: () => true };
}
