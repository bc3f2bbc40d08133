/** The caller of the key manager, and the function that declares its routes. */
import { type ApiRequest, type Caller, routesFor } from '#core/api';

export { callerOf, parameter, projectOf } from '#core/api';

export interface SecretCaller extends Caller {
  readonly isAdmin: boolean;
}

export type Request<B = unknown> = ApiRequest<SecretCaller, B>;

export const route = routesFor<SecretCaller>();

export const json = ['application/json'] as const;

const uuid = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i;

export const isUuid = (text: string): boolean => uuid.test(text);
