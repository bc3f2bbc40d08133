/** The caller of the image API, and the function that declares its routes. */
import { type ApiRequest, type Caller, callerOf, routesFor } from '#core/api';

export { callerOf, parameter } from '#core/api';

export type ImageCaller = Caller;

export const route = routesFor<ImageCaller>();

export type Request<B = unknown> = ApiRequest<ImageCaller, B>;

export const isAdmin = (request: Request): boolean => request.may('context_is_admin');

/** Null for an administrator without a project, whose images have no owner. */
export const projectOf = (request: Request): string | null => callerOf(request).projectId ?? null;
