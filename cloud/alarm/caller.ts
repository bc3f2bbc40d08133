/** The alarm service's caller type and route declarations. */
import { type ApiRequest, type Caller, callerOf, routesFor } from '#core/api';

export { parameter } from '#core/api';

export interface AlarmCaller extends Caller {
  /** The source of the delegation for `trust+` actions. */
  readonly token: string;
}

export type Request<B = unknown> = ApiRequest<AlarmCaller, B>;

export const route = routesFor<AlarmCaller>();

export const json = ['application/json'] as const;

export interface AlarmUser {
  readonly userId: string;
  readonly projectId: string;
  readonly token: string;
}

export function alarmUserOf(request: Pick<Request, 'caller'>): AlarmUser {
  const { userId, projectId = '', token } = callerOf(request);
  return { userId, projectId, token };
}

export const isAdmin = (request: Pick<Request, 'may'>): boolean => request.may('context_is_admin');
