/** The caller of the metering service, and how its routes are declared. */
import {
  type ApiRequest,
  type Caller,
  callerOf,
  invalid,
  parseFlag,
  projectOf,
  routesFor,
} from '#cloud/api';

export { parameter } from '#cloud/api';

export type MeteringCaller = Caller;

export type Request<B = unknown> = ApiRequest<MeteringCaller, B>;

/** What reading needs of a request, or of whoever asks within the process. */
export type Asking = Pick<Request, 'caller' | 'params' | 'query' | 'may'> &
  Partial<Pick<Request, 'hasLeft'>>;

export const route = routesFor<MeteringCaller>();

export const json = ['application/json'] as const;

/** Measures come by the thousand. */
export const measuresBytesMax = 4 * 2 ** 20;

export interface Creator {
  readonly userId: string;
  /** '' when the token has no project. */
  readonly projectId: string;
}

export function creatorOf(request: Pick<Request, 'caller'>): Creator {
  const { userId, projectId = '' } = callerOf(request);
  return { userId, projectId };
}

/** Of what is made: it belongs to a project. */
export const projectCreatorOf = (request: Pick<Request, 'caller'>): Creator => ({
  userId: callerOf(request).userId,
  projectId: projectOf(request),
});

/** Both in one text, as policies and clients know them. */
export const creatorText = ({ userId, projectId }: Creator): string => `${userId}:${projectId}`;

const uuid = /^[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12}$/i;

/** In its usual form; undefined when it is none. */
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
