/** Route declarations: method, path, policy rule, schema and handler. */
import type { IncomingHttpHeaders } from 'node:http';
import type { Static, TSchema } from 'typebox';
import type { VersionRange } from './microversions.ts';
import type { PolicyCredentials, PolicyTarget } from './policy.ts';
import type { StreamSource } from './streams.ts';

/** `own`: the route has its own fair queue. */
export type Queue = 'reads' | 'changes' | 'streams' | 'own';

export type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';

export interface Caller {
  readonly credentials: PolicyCredentials;
  readonly userId: string;
  readonly projectId: string | undefined;
}

export interface ApiRequest<C extends Caller, B> {
  /** HEAD is served by the GET route. */
  readonly method: Method | 'HEAD';
  /** The negotiated microversion; '' if the service has none. */
  readonly version: string;
  within(range: VersionRange): boolean;
  /** Path parameters, percent-decoded. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
  /** Validated by the route's schema; raw bytes on a `stream` route; otherwise undefined. */
  readonly body: B;
  /** Undefined on a public route without a valid token. */
  readonly caller: C | undefined;
  /** The service's scheme, host and prefix, without a trailing slash. */
  readonly baseUrl: string;
  /** The path after the prefix and the query string, as received. */
  readonly url: string;
  readonly requestId: string;
  /** The request ID that a client or a calling service supplied. */
  readonly globalRequestId: string | undefined;
  readonly remoteAddress: string;
  /** Whether the client used TLS, to this process or to a trusted proxy. */
  readonly isSecure: boolean;
  /** Whether the client has disconnected, so that long work can be abandoned. */
  isDisconnected(): boolean;
  may(rule: string, target?: PolicyTarget): boolean;
}

export interface ApiReply {
  /** Defaults to 200. */
  readonly status?: number;
  readonly body?: unknown;
  /** Replaces `body`, and is sent with backpressure. `headers` give its type and length. */
  readonly stream?: StreamSource;
  readonly headers?: Readonly<Record<string, string>>;
  /** Called once, when the response has been sent or the client has disconnected. */
  readonly done?: () => void;
  /** The request only read, on a route that also takes changes, and is not audited. */
  readonly isQuestion?: boolean;
  /** The user to audit for a request without a token, such as a login. */
  readonly actor?: { readonly userId: string; readonly projectId: string | undefined };
}

export type BodyDeclaration = TSchema | 'stream' | undefined;

export interface RouteDeclaration<C extends Caller, S extends BodyDeclaration> {
  readonly method: Method;
  /** Such as `/v3/users/:user_id`. Name a secret parameter `:token` to keep it out of logs. */
  readonly path: string;
  /** A policy rule; `public` needs no token, and `any-token` any valid token. */
  readonly policy: string;
  readonly body?: S;
  /** Another declaration of the same path may serve the other microversions. */
  readonly versions?: VersionRange;
  /** Marks a read-only route that is not a GET, so that it is not audited. */
  readonly isQuestion?: boolean;
  /**
   * The route takes data at a high rate, so its audit records are brief, and are not waited for.
   */
  readonly isFrequent?: boolean;
  /** The handler has its own fair queue, as logins do, and takes no admission slot. */
  readonly hasOwnQueue?: boolean;
  /** Defaults to `application/json`, or to any type on a `stream` route. */
  readonly mediaTypes?: readonly string[];
  /** Defaults to the server's limit, or to none on a `stream` route. */
  readonly bodyBytesMax?: number;
  /** The rule's target. Must not throw for a missing resource, which would reveal its absence. */
  target?(request: ApiRequest<C, BodyOf<S>>): PolicyTarget | Promise<PolicyTarget>;
  handle(request: ApiRequest<C, BodyOf<S>>): ApiReply | Promise<ApiReply>;
}

type BodyOf<S extends BodyDeclaration> = S extends 'stream'
  ? AsyncIterable<Uint8Array>
  : S extends TSchema
    ? Static<S>
    : undefined;

/** A route with its body type erased. */
export interface Route<C extends Caller> {
  readonly method: Method;
  readonly path: string;
  readonly policy: string;
  readonly schema: TSchema | undefined;
  readonly streams: boolean;
  readonly queue: Queue;
  readonly versions: VersionRange | undefined;
  readonly isQuestion: boolean;
  readonly isFrequent: boolean;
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

export type RouteOptions<Declaration> = Omit<Declaration, 'method' | 'path'>;
export type Shorthands<Declare> = Readonly<Record<Lowercase<Method>, Declare>>;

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

/** Use as `route.get(path, options)`, or as `route(declaration)` if the method is computed. */
export function routesFor<C extends Caller>() {
  type Declare = <const S extends BodyDeclaration = undefined>(
    path: string,
    options: RouteOptions<RouteDeclaration<C, S>>,
  ) => Route<C>;
  const declare = <const S extends BodyDeclaration = undefined>(
    declaration: RouteDeclaration<C, S>,
  ): Route<C> => {
    const { target, body } = declaration;
    // The cast is safe: the server validates the body against this schema first.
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
      isFrequent: declaration.isFrequent === true,
      mediaTypes: declaration.mediaTypes,
      bodyBytesMax: declaration.bodyBytesMax,
      target: target === undefined ? () => ({}) : (request) => target(typed(request)),
      handle: (request) => declaration.handle(typed(request)),
    };
  };
  return Object.assign(declare, shorthandsOf<Declare>(declare));
}
