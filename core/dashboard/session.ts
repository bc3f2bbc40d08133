/**
 * Dashboard sessions. The token is stored encrypted in an HttpOnly cookie, and nothing is stored on
 * the server, so any API node can serve a session, also after a restart.
 *
 * Cookies ignore ports, so a tenant's site on the same host can set a cookie. A session is
 * therefore bound to a key from the storage of the dashboard's origin, which each request carries.
 */

import { createHash } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { type Clock, isFailure, type Random } from '#common';
import { chainOf, type MasterSecret } from '#common/crypto/master-keys';
import { AtRestCipher } from '#core/identity/follower';

export interface Session {
  readonly token: string;
  /** Absent or empty if the login had no key, like the login of a script. */
  readonly key?: string;
  /** The last user activity, in ms since 1970. */
  readonly activeAtMs: number;
}

export interface CookieOptions {
  readonly sealer: Pick<AtRestCipher, 'seal' | 'open'>;
  readonly clock: Clock;
  readonly port: number;
  readonly isSecure: (request: IncomingMessage) => boolean;
  readonly idleMs: number;
}

const purpose = 'dashboard session';
const renewAfterMs = 60_000;
const cookiesMax = 16;
const keyLengthMax = 64;
export const keyHeader = 'x-pileus-session-key';

/** Websockets and links cannot set a header, and use a parameter. */
export function sessionKeyOf({ headers, url = '' }: IncomingMessage): string {
  const key = headers[keyHeader] ?? /[?&]session_key=(\w+)/.exec(url)?.[1] ?? '';
  return String(key).slice(0, keyLengthMax);
}

export class SessionCookies {
  private readonly options: CookieOptions;

  constructor(options: CookieOptions) {
    this.options = options;
  }

  read(request: IncomingMessage): Session | undefined {
    const encrypted = cookieIn(request.headers.cookie ?? '', this.nameFor(request));
    return encrypted === undefined ? undefined : openSession(encrypted, request, this.options);
  }

  write(response: ServerResponse, token: string, key = sessionKeyOf(response.req)): void {
    const session: Session = { token, key, activeAtMs: this.nowMs() };
    this.set(response, this.options.sealer.seal(purpose, JSON.stringify(session)));
  }

  touch(response: ServerResponse, session: Session): void {
    if (Math.abs(this.nowMs() - session.activeAtMs) > renewAfterMs)
      this.write(response, session.token);
  }

  clear(response: ServerResponse): void {
    this.set(response, '', '; Max-Age=0');
  }

  /** Browsers send a cookie to every port of a host, so the name includes the port. */
  private nameFor(request: IncomingMessage): string {
    return `${this.options.isSecure(request) ? '__Host-' : ''}pileus-${this.options.port}`;
  }

  private set(response: ServerResponse, value: string, more = ''): void {
    const secure = this.options.isSecure(response.req) ? '; Secure' : '';
    response.setHeader(
      'Set-Cookie',
      `${this.nameFor(response.req)}=${value}; Path=/; HttpOnly; SameSite=Strict${secure}${more}`,
    );
  }

  private nowMs(): number {
    return Math.floor(this.options.clock.latestUs() / 1_000);
  }
}

type Opening = Pick<CookieOptions, 'sealer' | 'clock' | 'idleMs'>;

/**
 * Every node has the master key, and can decrypt every cookie. A replacement of the key ends all
 * sessions.
 */
export function sessionCipher(secret: MasterSecret, random: Random): CookieOptions['sealer'] {
  const cipher = () => {
    const key = createHash('sha256').update('pileus dashboard sessions').update(chainOf(secret)[0]);
    return new AtRestCipher(key.digest(), random);
  };
  return { seal: (...call) => cipher().seal(...call), open: (...call) => cipher().open(...call) };
}

/** For a process that only reads sessions and does not have the cookie's name. */
export function findAnySession(request: IncomingMessage, options: Opening): Session | undefined {
  return [...(request.headers.cookie ?? '').matchAll(/\bpileus-\d+=([^;]+)/g)]
    .slice(0, cookiesMax)
    .map(([, encrypted = '']) => openSession(encrypted, request, options))
    .find((session) => session !== undefined);
}

function openSession(
  encrypted: string,
  request: IncomingMessage,
  { sealer, clock, idleMs }: Opening,
): Session | undefined {
  try {
    const session = JSON.parse(sealer.open(purpose, encrypted)) as Session;
    const isIdle = Math.abs(clock.latestUs() / 1_000 - session.activeAtMs) > idleMs;
    return isIdle || (session.key ?? '') !== sessionKeyOf(request) ? undefined : session;
  } catch (error) {
    // The cookie is forged, or from another cloud at this address.
    if (isFailure(error, 'corrupt')) return undefined;
    throw error;
  }
}

export function cookieIn(header: string, name: string): string | undefined {
  for (const part of header.split(';')) {
    const at = part.indexOf('=');
    if (part.slice(0, at).trim() === name) return part.slice(at + 1).trim();
  }
  return undefined;
}
