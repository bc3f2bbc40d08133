/** Logs in to a target. A session is plain data, so it can be sent to the load threads. */
import { request } from 'undici';
import { Failure } from '#common';
import { parseUrl, type Target } from './target.ts';

export type ObjectTarget = Exclude<Target, { kind: 'nbd' }>;

export interface SwiftSession {
  readonly dialect: 'swift';
  readonly origin: string;
  /** The account's path, without a trailing slash. */
  readonly basePath: string;
  readonly token: string;
}

export interface S3Session {
  readonly dialect: 's3';
  readonly origin: string;
  readonly basePath: string;
  readonly accessKey: string;
  readonly secretKey: string;
  readonly region: string;
}

export type Session = SwiftSession | S3Session;

const LOGIN_MS = 30_000;

export async function openSession(target: ObjectTarget): Promise<Session> {
  if (target.kind === 's3') {
    const url = parseUrl(target.endpoint);
    return {
      dialect: 's3',
      origin: url.origin,
      basePath: url.pathname.replace(/\/$/, ''),
      accessKey: target.access_key,
      secretKey: target.secret_key,
      region: target.region ?? 'us-east-1',
    };
  }
  if (target.kind === 'swift') return await loginV1(target);
  const { token, endpoint } = await keystoneLogin(target);
  return swiftSession(token, endpoint('object-store'));
}

async function loginV1(target: Extract<Target, { kind: 'swift' }>): Promise<SwiftSession> {
  const answer = await login(target.auth, {
    method: 'GET',
    headers: { 'x-auth-user': target.user, 'x-auth-key': target.key },
  });
  return swiftSession(
    headerOf(answer.headers['x-auth-token']),
    headerOf(answer.headers['x-storage-url']),
  );
}

type KeystoneTarget = Extract<Target, { kind: 'keystone' }>;

/** The body of a request for a token. */
export function passwordLogin(target: KeystoneTarget): string {
  const domain = { name: target.domain ?? 'Default' };
  const user = { name: target.username, password: target.password, domain };
  const identity = { methods: ['password'], password: { user } };
  const scope = { project: { name: target.project, domain } };
  return JSON.stringify({ auth: { identity, scope } });
}

export async function keystoneLogin(target: KeystoneTarget) {
  const answer = await login(`${target.auth.replace(/\/$/, '')}/auth/tokens`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: passwordLogin(target),
  });
  const token = headerOf(answer.headers['x-subject-token']);
  return { token, endpoint: (type: string) => findEndpoint(answer.body, type) };
}

interface LoginRequest {
  readonly method: 'GET' | 'POST';
  readonly headers: Record<string, string>;
  readonly body?: string;
}

async function login(url: string, what: LoginRequest) {
  const answer = await request(url, { ...what, signal: AbortSignal.timeout(LOGIN_MS) }).catch(
    (cause: unknown) => {
      throw new Failure(
        'unreachable',
        'bench-login',
        'The authentication endpoint does not answer. Check the URL of the target',
        {
          facts: { url },
          cause,
        },
      );
    },
  );
  const body = await answer.body.text();
  if (answer.statusCode >= 300) {
    const facts = { url, status: answer.statusCode };
    throw new Failure(
      'denied',
      'bench-login',
      'The login was refused. Check the credentials of the target',
      { facts },
    );
  }
  return { headers: answer.headers, body };
}

function swiftSession(token: string | undefined, storageUrl: string | undefined): SwiftSession {
  if (!token || !storageUrl) {
    throw new Failure(
      'invalid',
      'bench-login',
      'The login returned no token or no object-store endpoint. Check the catalog of the target',
    );
  }
  const url = parseUrl(storageUrl);
  return { dialect: 'swift', origin: url.origin, basePath: url.pathname.replace(/\/$/, ''), token };
}

const headerOf = (value: string | string[] | undefined): string | undefined =>
  Array.isArray(value) ? value[0] : value;

/** The public URL of the first service of a type in a Keystone catalog. */
function findEndpoint(body: string, type: string): string | undefined {
  const document: unknown = JSON.parse(body);
  for (const service of listAt(document, 'token', 'catalog')) {
    if (valueAtPath(service, 'type') !== type) continue;
    for (const endpoint of listAt(service, 'endpoints')) {
      const url = valueAtPath(endpoint, 'url');
      if (valueAtPath(endpoint, 'interface') === 'public' && typeof url === 'string') return url;
    }
  }
  return undefined;
}

export function valueAtPath(value: unknown, ...path: string[]): unknown {
  let current = value;
  for (const key of path) {
    current =
      typeof current === 'object' && current !== null ? Reflect.get(current, key) : undefined;
  }
  return current;
}

function listAt(value: unknown, ...path: string[]): unknown[] {
  const current = valueAtPath(value, ...path);
  return Array.isArray(current) ? current : [];
}
