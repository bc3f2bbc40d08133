/** The caller type and route builder of the metering service. */
import {
  type ApiRequest,
  type Caller,
  callerOf,
  invalid,
  parseFlag,
  projectOf,
  routesFor,
} from '#core/api';

export { parameter } from '#core/api';

export type MeteringCaller = Caller;

export type Request<B = unknown> = ApiRequest<MeteringCaller, B>;

/** The part of a request that reads need; in-process callers supply it too. */
export type ReadRequest = Pick<Request, 'caller' | 'params' | 'query' | 'may'> &
  Partial<Pick<Request, 'isDisconnected'>>;

export const route = routesFor<MeteringCaller>();

export const json = ['application/json'] as const;

export const measuresBytesMax = 4 * 2 ** 20;

export interface Creator {
  readonly userId: string;
  readonly projectId: string;
}

export function creatorOf(request: Pick<Request, 'caller'>): Creator {
  const { userId, projectId = '' } = callerOf(request);
  return { userId, projectId };
}

export const projectCreatorOf = (request: Pick<Request, 'caller'>): Creator => ({
  userId: callerOf(request).userId,
  projectId: projectOf(request),
});

/** Gnocchi's `creator`: `USER:PROJECT`. */
export const creatorText = ({ userId, projectId }: Creator): string => `${userId}:${projectId}`;

const uuid = /^[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12}$/i;

export function uuidOf(text: string): string | undefined {
  if (!uuid.test(text)) return undefined;
  const digits = text.replaceAll('-', '').toLowerCase();
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');
}

export function flagOf(request: Pick<Request, 'query'>, name: string): boolean {
  const text = request.query.get(name) || 'false';
  const flag = parseFlag(text);
  if (flag !== undefined) return flag;
  throw invalid(`Unable to parse \`${name}': '${text.slice(0, 64)}' is neither true nor false`);
}
