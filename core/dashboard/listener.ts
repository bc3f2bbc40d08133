/**
 * The dashboard's HTTP listener. It has its own origin, because the API's origin serves tenants'
 * HTML. DESIGN.md lists its paths and its defenses against cross-origin requests.
 */

import type * as http from 'node:http';
import type { Duplex } from 'node:stream';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import type { Net } from '#common';
import {
  type Address,
  acceptForwarded,
  type Clock,
  clientOf,
  createHttpServer,
  decodeText,
  Failure,
  isFailure,
  type Logger,
  messageOf,
  resolveClient,
  type ServerTls,
  systemNet,
  type TrustedProxies,
  withoutHeaders,
} from '#common';
import type { ApiServer, Caller } from '#core/api';
import { apiBounds, isBelow } from '#core/api/bounds';
import type { Identity } from '#core/identity';
import { deniedAbilities } from './abilities.ts';
import type { Bundler } from './bundle.ts';
import type { Downloads } from './downloads.ts';
import type { LiveUpdates } from './live.ts';
import { Accounts, LogIn, type SessionUser } from './log-in.ts';
import {
  type ListenerAddresses,
  publishedAt,
  sharedObjectPath,
  sharedPath,
} from './published-addresses.ts';
import { refuse, send, sendPage, setSecurityHeaders } from './responses.ts';
import { keyHeader, type Session, type SessionCookies, sessionKeyOf } from './session.ts';
import type { SingleSignOn } from './single-sign-on.ts';

export interface DashboardParts {
  readonly address: Address & { readonly host: string; readonly port: number };
  /** On a cluster member, the socket for requests that the data planes forward. */
  readonly net?: Net;
  readonly socketPath?: string | undefined;
  readonly tls?: ServerTls;
  readonly proxies?: TrustedProxies | undefined;
  readonly originOf: (request: Request) => string;
  readonly only: 'all' | 'storage';
  /** The roles that may write to their project's buckets. */
  readonly objectRoles: readonly string[];
  /** Shown to users who are logged in. */
  readonly version?: string;
  /** How an operator calls `pileus` on this machine. */
  readonly command?: string;
  /** For the client configurations that the page shows. */
  readonly addresses?: ListenerAddresses;
  readonly api: Pick<ApiServer, 'serve' | 'upgrade' | 'callFor'>;
  readonly authenticate: (token: string) => Promise<Caller | undefined>;
  readonly identity: Pick<Identity, 'endLogIn'>;
  readonly cookies: SessionCookies;
  readonly bundler: Bundler;
  readonly live: LiveUpdates;
  readonly downloads: Downloads;
  readonly singleSignOn: SingleSignOn;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Required on every request, against CSRF. The value `active` marks user activity. */
const ownHeader = 'x-pileus-dashboard';
/** Requests a 4xx as a 200 with the status in this header, to keep the browser's log clean. */
const refusalHeader = 'x-pileus-refusal';
/**
 * These headers are not passed on. Browsers add `Cache-Control` themselves, and an upload would
 * store it.
 */
const ownNames = new Set([
  ...['cache-control', 'cookie', 'origin', 'referer', 'x-auth-token'],
  ...[ownHeader, refusalHeader, keyHeader],
]);
/** A download has the stored bytes, which a browser would unpack if it saw their encoding. */
const notInDownloads = new Set(['content-encoding']);
const bodyBytesMax = 16_384;
const bodyMsMax = 30_000;
const connectionsMax = 2_048;

const Offer = Type.Object({
  path: Type.String({
    pattern: '^/object-store/v1/[^?#]+([?]version-id=[^&#]+)?$',
    maxLength: 8_192,
  }),
});
const Enter = Type.Object({ project_id: Type.String({ maxLength: 64 }) });

type Request = http.IncomingMessage;
type Response = http.ServerResponse;

export interface DashboardListener {
  readonly port: number;
  close(): Promise<void>;
}

export async function listenDashboard(parts: DashboardParts): Promise<DashboardListener> {
  const dashboard = new DashboardRoutes(parts);
  const { socketPath } = parts;
  const { tls, proxies }: Partial<DashboardParts> = socketPath === undefined ? parts : {};
  const server = createHttpServer(
    {
      tls,
      proxies,
      maxHeaderSize: 32_768,
      headersTimeout: 30_000,
      requestTimeout: 0,
      keepAliveTimeout: apiBounds.keepAliveMs,
    },
    (request, response) => void dashboard.answer(request, response),
  );
  server.maxConnections = connectionsMax;
  server.on('drop', () => server.closeIdleConnections());
  server.on('upgrade', (request: Request, socket: Duplex, head: Buffer) =>
    dashboard.upgrade(request, socket, head),
  );
  const { net = systemNet } = parts;
  if (socketPath === undefined) await net.listen(server, parts.address);
  else {
    acceptForwarded(server);
    await net.listenPrivately(server, socketPath);
  }
  const bound = server.address();
  return {
    port: typeof bound === 'object' && bound !== null ? bound.port : parts.address.port,
    close: () =>
      new Promise((resolve) => {
        parts.live.close();
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

class DashboardRoutes {
  private readonly parts: DashboardParts;
  private readonly accounts: Accounts;

  constructor(parts: DashboardParts) {
    this.parts = parts;
    this.accounts = new Accounts(parts.api.callFor, parts.only);
  }

  async answer(request: Request, response: Response): Promise<void> {
    setSecurityHeaders(response);
    try {
      await this.route(request, response);
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug')
        this.parts.log.error({ err: error }, `dashboard: ${messageOf(error)}`);
      refuse(response, error);
    }
  }

  upgrade(request: Request, socket: Duplex, head: Buffer): void {
    socket.on('error', () => socket.destroy());
    const { api, live, cookies, log, proxies, originOf } = this.parts;
    resolveClient(request, proxies);
    const session = cookies.read(request);
    const [path = '', query = ''] = (request.url ?? '').split('?', 2);
    const isKnown = path === '/live' || path === '/console';
    if (!isKnown || !isFromOrigin(request, originOf(request)) || session === undefined)
      return void socket.end('HTTP/1.1 403 Forbidden\r\nConnection: close\r\n\r\n');
    if (path === '/console') {
      // The console service authenticates by the token in the URL, and must not see the cookie.
      delete request.headers.cookie;
      request.url = `/compute-console/websockify?${query.replace(/&session_key=\w+/, '')}`;
      api.upgrade(request, socket, head);
      return;
    }
    live.open(request, socket, head, session.token).catch((error: unknown) => {
      log.warn({ err: error }, `dashboard: ${messageOf(error)}`);
      socket.destroy();
    });
  }

  private async route(request: Request, response: Response): Promise<void> {
    const path = (request.url ?? '/').split('?', 1)[0] ?? '/';
    if (path.startsWith('/api/')) return this.forward(request, response);
    if (path.startsWith(sharedPath)) {
      request.url = sharedObjectPath(request);
      return this.hand(request, response, undefined);
    }
    if (path === '/session') return this.session(request, response);
    if (/^\/second-factor\/(offer|enrol|remove)$/.test(path)) {
      requireOwnHeader(request);
      request.url = `/identity/v3/auth${path}`;
      return this.hand(request, response, undefined);
    }
    if (path === '/downloads') return this.offer(request, response);
    if (path.startsWith('/downloads/')) return this.download(request, response, path);
    if (isBelow(path, '/sign-on')) return this.signOn(request, response, path);
    if (request.method !== 'GET' && request.method !== 'HEAD')
      throw new Failure(
        'invalid',
        'method-not-allowed',
        'Dashboard pages accept only GET and HEAD. Send API requests to the API port',
      );
    await sendPage(request, response, await this.parts.bundler.bundle());
  }

  private forward(request: Request, response: Response): void {
    const session = this.sessionOf(request);
    if (request.headers[ownHeader] === 'active') this.parts.cookies.touch(response, session);
    request.url = (request.url ?? '').slice('/api'.length);
    this.hand(request, response, session.token);
  }

  private hand(
    request: Request,
    response: Response,
    token: string | undefined,
    dropped?: ReadonlySet<string>,
  ): void {
    rewriteHead(response, request.headers[refusalHeader] !== undefined, dropped);
    for (const name of ownNames) delete request.headers[name];
    if (token !== undefined) request.headers['x-auth-token'] = token;
    // Some services read the raw headers.
    request.rawHeaders = withoutHeaders(request.rawHeaders, ownNames);
    if (token !== undefined) request.rawHeaders.push('X-Auth-Token', token);
    this.parts.api.serve(request, response);
  }

  /** A browser download cannot carry custom headers, so the URL itself is the credential. */
  private async offer(request: Request, response: Response): Promise<void> {
    const { token } = this.sessionOf(request);
    const body = await readJson(request, this.parts.clock);
    if (request.method !== 'POST' || !Value.Check(Offer, body))
      throw new Failure(
        'invalid',
        'bad-download',
        'Invalid download request. POST the path of an object below /object-store/v1',
      );
    const owner = await this.parts.authenticate(token);
    if (owner === undefined) throw notLoggedIn();
    const id = this.parts.downloads.offer({ path: body.path, token, owner });
    send(response, 200, { url: `/downloads/${id}` });
  }

  private download(request: Request, response: Response, address: string): void {
    const offered = this.parts.downloads.take(address.slice('/downloads/'.length));
    if (offered === undefined || request.method !== 'GET')
      throw new Failure(
        'missing',
        'no-such-download',
        'This download link has expired or was already used. Start the download again',
      );
    request.url = offered.path;
    this.hand(request, response, offered.token, notInDownloads);
  }

  /** These requests are browser redirects, so a failure redirects to a page that reports it. */
  private async signOn(request: Request, response: Response, path: string): Promise<void> {
    const { singleSignOn, log } = this.parts;
    if (path === '/sign-on') return send(response, 200, singleSignOn.list());
    const origin = this.parts.originOf(request);
    try {
      if (path !== '/sign-on/back') {
        const name = path.split('/')[2] ?? '';
        const { location, cookie } = await singleSignOn.begin(name, origin, sessionKeyOf(request));
        return void response.writeHead(302, { Location: location, 'Set-Cookie': cookie }).end();
      }
      const query = new URL(request.url ?? '', origin).searchParams;
      const arrived = await singleSignOn.end(query, request.headers.cookie ?? '', origin);
      const token = await this.accounts.signOn(arrived, clientOf(request).remoteAddress);
      this.parts.cookies.write(response, token, arrived.sessionKey);
      response.appendHeader('Set-Cookie', singleSignOn.expiredCookie(origin));
      response.writeHead(302, { Location: '/' }).end();
    } catch (error) {
      log.warn({ err: error }, `dashboard: ${messageOf(error)}`);
      response.writeHead(302, { Location: '/?sign-on=failed' }).end();
    }
  }

  private async session(request: Request, response: Response): Promise<void> {
    const { cookies } = this.parts;
    const from = clientOf(request).remoteAddress;
    if (request.method === 'POST') {
      requireOwnHeader(request);
      const body = await readJson(request, this.parts.clock);
      if (!Value.Check(LogIn, body))
        throw new Failure(
          'invalid',
          'bad-log-in',
          'Invalid login request. Enter a user name and a password',
        );
      return this.welcome(response, await this.accounts.logIn(body, from), from);
    }
    if (request.method === 'GET') {
      requireOwnHeader(request);
      const session = cookies.read(request);
      const who = session && (await this.accounts.who(session.token, from));
      // Having no session is a normal result, not an error.
      return this.describe(response, who);
    }
    const { token } = this.sessionOf(request);
    if (request.method === 'PUT') {
      const body = await readJson(request, this.parts.clock);
      if (!Value.Check(Enter, body))
        throw new Failure(
          'invalid',
          'bad-project',
          'Invalid request to switch projects. Send a project_id',
        );
      const entered = await this.accounts.enter(token, body.project_id, from);
      return this.welcome(response, entered, from);
    }
    if (request.method !== 'DELETE')
      throw new Failure(
        'invalid',
        'method-not-allowed',
        'This method is not allowed for the session. Use GET, POST, PUT or DELETE',
      );
    await this.accounts.logOut(token, from);
    // Each project switch issued another token, which an earlier cookie may still hold.
    await this.parts.identity.endLogIn(token);
    await this.parts.live.dropRevoked();
    cookies.clear(response);
    send(response, 200, null);
  }

  private async welcome(response: Response, token: string, from: string): Promise<void> {
    const who = await this.accounts.who(token, from);
    this.parts.cookies.write(response, token);
    this.describe(response, who);
  }

  private describe(response: Response, who: SessionUser | undefined): void {
    if (who === undefined) {
      send(response, 200, null);
      return;
    }
    const { addresses, originOf, version, objectRoles } = this.parts;
    const { held, ...user } = who;
    const may = held.control ?? [];
    const denied = deniedAbilities(who, objectRoles);
    const command = may.includes('cloud:get') ? this.parts.command : undefined;
    const published = addresses && {
      ...publishedAt(addresses, originOf(response.req)),
      sftp: addresses.sftp,
    };
    send(response, 200, { ...user, may, denied, ...published, version, command });
  }

  private sessionOf(request: Request): Session {
    requireOwnHeader(request);
    const session = this.parts.cookies.read(request);
    if (session === undefined) throw notLoggedIn();
    return session;
  }
}

/**
 * API responses may be tenant content, and must never run as a page. The policy is added last,
 * since a service's own policy would replace a policy that was set before. Browsers enforce both
 * policies.
 */
function rewriteHead(
  response: Response,
  hidesRefusal: boolean,
  dropped?: ReadonlySet<string>,
): void {
  const writeHead = response.writeHead.bind(response) as (...all: unknown[]) => Response;
  response.writeHead = (status: number, ...more: unknown[]) => {
    const given = more.find((one) => typeof one === 'object') ?? {};
    const all = Array.isArray(given) ? [...given] : Object.entries(given).flat();
    const headers = dropped === undefined ? all : withoutHeaders(all, dropped);
    headers.push('Content-Security-Policy', "default-src 'none'; sandbox");
    if (!hidesRefusal || status < 400 || status >= 500) return writeHead(status, headers);
    writeHead(200, [...headers, refusalHeader, String(status)]);
    // The head is final now. The audit log and the metrics read the true status from here.
    response.statusCode = status;
    return response;
  };
}

const notLoggedIn = (): Failure =>
  new Failure(
    'denied',
    'not-logged-in',
    'You are not logged in, or your session has expired. Log in again',
  );

function requireOwnHeader(request: Request): void {
  if (request.headers[ownHeader] === undefined)
    throw new Failure(
      'denied',
      'foreign-request',
      'The request has no X-Pileus-Dashboard header. Use the dashboard, or send it to the API port',
    );
}

/** Browsers always send `Origin` when they open a websocket. */
function isFromOrigin({ headers }: Request, own: string): boolean {
  const origin = URL.parse(headers.origin ?? '');
  return origin !== null && (origin.origin === own || origin.host === headers.host);
}

async function readJson(request: Request, clock: Clock): Promise<unknown> {
  const parts: Buffer[] = [];
  let bytes = 0;
  const limit = clock.after(bodyMsMax, () => request.destroy());
  try {
    for await (const part of request as AsyncIterable<Buffer>) {
      bytes += part.length;
      if (bytes > bodyBytesMax)
        throw new Failure(
          'invalid',
          'body-too-large',
          'The request body is too large. Send at most 16 KiB',
        );
      parts.push(part);
    }
  } finally {
    limit.cancel();
  }
  const text = decodeText(Buffer.concat(parts), 'The request');
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Failure(
      'invalid',
      'bad-json',
      'The request body is not valid JSON. Correct it and retry',
      { cause: error },
    );
  }
}
