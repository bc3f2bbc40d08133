/** Routes as declarations: path, method, policy rule, schema and handler side by side. */
import type { IncomingHttpHeaders } from 'node:http';
import type { Static, TSchema } from 'typebox';
import type { Queue } from './admission.ts';
import type { VersionRange } from './microversions.ts';
import type { PolicyCredentials, PolicyTarget } from './policy.ts';
import type { StreamSource } from './streams.ts';

export type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';

/** Whoever made the request, as its service's authenticator understood the token. */
export interface Caller {
  readonly credentials: PolicyCredentials;
  /** For the audit log. */
  readonly userId: string;
  readonly projectId: string | undefined;
}

export interface ApiRequest<C extends Caller, B> {
  /** A HEAD asks the route of its GET. */
  readonly method: Method | 'HEAD';
  /** The microversion that was agreed on; '' where the service has none. */
  readonly version: string;
  /** Whether that version is within a range: `within({ from: '2.53' })`. */
  within(range: VersionRange): boolean;
  /** Path parameters, percent-decoded. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
  /** Checked against the route's schema; the bytes as they come on a `stream` route; `undefined` when it has neither. */
  readonly body: B;
  /** `undefined` on public routes when no valid token came along. */
  readonly caller: C | undefined;
  /** Where clients reach this service: scheme, host and prefix, without a slash at the end. */
  readonly baseUrl: string;
  /** The path after the prefix, with the query, as it came. */
  readonly url: string;
  readonly requestId: string;
  /** The id under which a client or another service knows the larger whole that this request is part of. */
  readonly globalRequestId: string | undefined;
  readonly remoteAddress: string;
  /** Whether the client has gone meanwhile, so that a long answer need not be finished. */
  hasLeft(): boolean;
  /** Whether the caller may do something else than the route's own rule says. */
  may(rule: string, target?: PolicyTarget): boolean;
}

export interface ApiReply {
  /** 200 unless said. */
  readonly status?: number;
  readonly body?: unknown;
  /** Instead of `body`: bytes, sent as fast as the client takes them. `headers` name their type and length. */
  readonly stream?: StreamSource;
  readonly headers?: Readonly<Record<string, string>>;
  /** Called once, when the answer has been sent or the client has gone. */
  readonly done?: () => void;
  /** Whom the audit trail names where the request came without a token, such as a log-in. */
  readonly actor?: { readonly userId: string; readonly projectId: string | undefined };
}

/** What a route takes: JSON by a schema, bytes that its handler reads, or nothing. */
export type BodyDeclaration = TSchema | 'stream' | undefined;

export interface RouteDeclaration<C extends Caller, S extends BodyDeclaration> {
  readonly method: Method;
  /** `/v3/users/:user_id`; a GET answers HEAD too. A parameter that holds a secret must be named `:token`: its value is never recorded. */
  readonly path: string;
  /** The policy rule; `public` needs no token, `any-token` a valid one. */
  readonly policy: string;
  readonly body?: S;
  /** The microversions that have this route; another declaration of the same path may serve the others. */
  readonly versions?: VersionRange;
  /** Changes nothing though it is no GET, which could not carry the question: so it is no matter for the audit trail. */
  readonly isQuestion?: boolean;
  /** Its work waits in a fair queue of its own, as log-ins do, and so takes no place at the service's gate. */
  readonly hasOwnQueue?: boolean;
  /** Content types that are taken; `application/json` unless said, and anything on a `stream` route. */
  readonly mediaTypes?: readonly string[];
  /** The most bytes of a body; without it the server's limit, and none on a `stream` route. */
  readonly bodyBytesMax?: number;
  /** What the rule's `%(target.…)s` see. Loads quietly: what is missing stays missing, so that a refusal does not tell. */
  target?(request: ApiRequest<C, BodyOf<S>>): PolicyTarget | Promise<PolicyTarget>;
  handle(request: ApiRequest<C, BodyOf<S>>): ApiReply | Promise<ApiReply>;
}

type BodyOf<S extends BodyDeclaration> = S extends 'stream'
  ? AsyncIterable<Uint8Array>
  : S extends TSchema
    ? Static<S>
    : undefined;

/** A route whose body type is known only to itself. */
export interface Route<C extends Caller> {
  readonly method: Method;
  readonly path: string;
  readonly policy: string;
  readonly schema: TSchema | undefined;
  readonly streams: boolean;
  readonly queue: Queue;
  readonly versions: VersionRange | undefined;
  readonly isQuestion: boolean;
  readonly mediaTypes: readonly string[] | undefined;
  readonly bodyBytesMax: number | undefined;
  /** `body` was checked against `schema`. */
  readonly target: (request: ApiRequest<C, unknown>) => PolicyTarget | Promise<PolicyTarget>;
  readonly handle: (request: ApiRequest<C, unknown>) => ApiReply | Promise<ApiReply>;
}

function queueOf({
  method,
  body,
  hasOwnQueue,
}: Pick<RouteDeclaration<Caller, BodyDeclaration>, 'method' | 'body' | 'hasOwnQueue'>): Queue {
  if (body === 'stream') return 'streams';
  if (hasOwnQueue === true) return 'own';
  return method === 'GET' ? 'reads' : 'changes';
}

/** A declaration whose method and path are given by `route.get(path, …)` and the like. */
export type RouteOptions<Declaration> = Omit<Declaration, 'method' | 'path'>;
export type Shorthands<Declare> = Readonly<Record<Lowercase<Method>, Declare>>;

/** `get`, `post` and so on for a declarer of routes, as in Fastify. Each has the type `Declare`. */
export function shorthandsOf<Declare>(
  declare: (declaration: never) => unknown,
): Shorthands<Declare> {
  const of = (method: Method) =>
    ((path: string, options: object) => declare({ ...options, method, path } as never)) as Declare;
  return {
    get: of('GET'),
    post: of('POST'),
    put: of('PUT'),
    patch: of('PATCH'),
    delete: of('DELETE'),
  };
}

/** Returns the declarer of routes for one kind of caller: `route.get(path, options)`, or `route(declaration)` if the method is computed. */
export function routesFor<C extends Caller>() {
  type Declare = <const S extends BodyDeclaration = undefined>(
    path: string,
    options: RouteOptions<RouteDeclaration<C, S>>,
  ) => Route<C>;
  const declare = <const S extends BodyDeclaration = undefined>(
    declaration: RouteDeclaration<C, S>,
  ): Route<C> => {
    const { target, body } = declaration;
    // The one place where a body changes its type: the server checks it against this very schema first.
    const typed = (request: ApiRequest<C, unknown>) => request as ApiRequest<C, BodyOf<S>>;
    return {
      method: declaration.method,
      path: declaration.path,
      policy: declaration.policy,
      schema: body === undefined || typeof body === 'string' ? undefined : body,
      streams: body === 'stream',
      queue: queueOf(declaration),
      versions: declaration.versions,
      isQuestion: declaration.method === 'GET' || declaration.isQuestion === true,
      mediaTypes: declaration.mediaTypes,
      bodyBytesMax: declaration.bodyBytesMax,
      target: target === undefined ? () => ({}) : (request) => target(typed(request)),
      handle: (request) => declaration.handle(typed(request)),
    };
  };
  return Object.assign(declare, shorthandsOf<Declare>(declare));
}
