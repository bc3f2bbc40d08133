/** A login to the public APIs. A path is a URL, or begins with a type: `compute/servers`. */
import { Readable } from 'node:stream';
import Type, { type Static, type TSchema } from 'typebox';
import { Value } from 'typebox/value';
import { type Dispatcher, request } from 'undici';
import { readOperatorFile } from '#common/documents/operator-file';
import { Failure, type FailureKind, isFailure, messageOf } from '#common/failure';
import { openClient } from '#common/http/outgoing';
import type { Credentials } from './credentials.ts';
import { token } from './resources.ts';

type Method = 'GET' | 'POST' | 'PUT' | 'DELETE';
type Login = Static<typeof token> & { readonly id: string };

const responseMsMax = 300_000;
const kinds: Readonly<Record<number, FailureKind>> = {
  401: 'denied',
  403: 'denied',
  404: 'missing',
  409: 'conflict',
  429: 'busy',
  503: 'busy',
};

export interface SessionOptions {
  /** Sent with every request. */
  readonly headers?: Readonly<Record<string, string>>;
  /** How long a request waits for its response. */
  readonly responseMs?: number;
}

type Transport = SessionOptions & { readonly dispatcher: Dispatcher };

export class Session {
  readonly credentials: Credentials;
  private readonly transport: Transport;
  private login: Login;

  private constructor(credentials: Credentials, transport: Transport, login: Login) {
    this.credentials = credentials;
    this.transport = transport;
    this.login = login;
  }

  static async open(credentials: Credentials, options: SessionOptions = {}): Promise<Session> {
    const { caFile, identityUrl } = credentials;
    const connect = caFile === undefined ? {} : { ca: readOperatorFile(caFile) };
    const dispatcher = await openClient(identityUrl, { isDirect: true, connect });
    const transport = { ...options, dispatcher };
    return new Session(credentials, transport, await logIn(credentials, transport));
  }

  get project(): Login['project'] {
    return this.login.project;
  }

  get user(): Login['user'] {
    return this.login.user;
  }

  get isAdmin(): boolean {
    return this.login.roles.some(({ name }) => name === 'admin');
  }

  async send(method: Method, path: string, body?: object): Promise<unknown> {
    const { credentials, transport } = this;
    const attempt = () => exchange(this.urlOf(path), { method, body, ...transport }, this.login.id);
    try {
      return (await attempt()).json;
    } catch (error) {
      // The token can expire during a long download.
      if (!isFailure(error) || error.code !== 'http-401' || body instanceof Readable) throw error;
      this.login = await logIn(credentials, transport);
      return (await attempt()).json;
    }
  }

  async get<T extends TSchema>(path: string, key: string, schema: T): Promise<Static<T>> {
    return fieldOf(await this.send('GET', path), key, schema);
  }

  /** Returns the ID. */
  async create(path: string, key: string, fields: object): Promise<string> {
    const reply = await this.send('POST', path, { [key]: fields });
    return fieldOf(reply, key, Type.Object({ id: Type.String() })).id;
  }

  async remove(path: string): Promise<void> {
    await unless('missing', this.send('DELETE', path));
  }

  /** Reads all pages. */
  async list<T extends TSchema>(path: string, key: string, schema: T): Promise<Static<T>[]> {
    const all: Static<T>[] = [];
    for (let marker = ''; ;) {
      const page = await this.send('GET', path + marker);
      const entries: unknown[] = fieldOf(page, key, Type.Array(Type.Unknown()));
      all.push(...entries.map((entry) => fieldOf(entry, '', schema)));
      const hasMore = ['next', `${key}_links`].some((link) => link in Object(page));
      if (!hasMore || entries.length === 0) return all;
      const last = encodeURIComponent(fieldOf(entries.at(-1), 'id', Type.String()));
      marker = `${path.includes('?') ? '&' : '?'}marker=${last}`;
    }
  }

  private urlOf(path: string): string {
    if (/^https?:/.test(path)) return path;
    const [type = ''] = path.split('/');
    const { region, identityUrl } = this.credentials;
    const urls = this.login.catalog
      .flatMap((service) => (service.type === type ? service.endpoints : []))
      .filter((one) => one.interface === 'public' && (region ?? one.region) === one.region)
      .map(({ url }) => url.replace(/\/$/, ''));
    // The catalog of joined regions has the endpoints of each region.
    const url = urls.find((one) => new URL(one).host === new URL(identityUrl).host) ?? urls[0];
    if (url !== undefined) return url + path.slice(type.length);
    throw new Failure(
      'invalid',
      'service-absent',
      `The cloud has no ${type} service${region ? ` in ${region}` : ''}. If it runs only storage, restart it as root: pileus down && pileus up --only all`,
    );
  }
}

/** Undefined if the request fails with this kind. */
export async function unless<T>(kind: FailureKind, work: Promise<T>): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    if (isFailure(error, kind)) return undefined;
    throw error;
  }
}

/** The empty key stands for the whole response. */
export function fieldOf<T extends TSchema>(reply: unknown, key: string, schema: T): Static<T> {
  const value: unknown = key === '' ? reply : Object(reply)[key];
  if (Value.Check(schema, value)) return value;
  const [first] = Value.Errors(schema, value);
  const message = `Unexpected response of the API: ${key}${first?.instancePath} ${first?.message}. Check that OS_AUTH_URL names a Pileus cloud`;
  throw new Failure('invalid', 'bad-response', message);
}

async function logIn(credentials: Credentials, transport: Transport): Promise<Login> {
  const { identityUrl, auth, withSecondFactor } = credentials;
  const post = async (auth: object): Promise<Login | Failure> => {
    try {
      const sent = { method: 'POST', body: { auth }, ...transport } as const;
      const { json, headers } = await exchange(`${identityUrl}/auth/tokens`, sent);
      return { ...fieldOf(json, 'token', token), id: String(headers['x-subject-token']) };
    } catch (error) {
      if (isFailure(error)) return error;
      throw error;
    }
  };
  let result = await post(auth);
  let remedy = 'Check that the cloud runs, and load its current openrc';
  // An administrator who must enrol gets 403.
  if (isFailure(result) && ['auth-receipt', 'http-403'].includes(result.code)) {
    const second = await withSecondFactor?.(result.code === 'auth-receipt');
    if (second !== undefined) [result, remedy] = [await post(second), 'Try a new passcode'];
  }
  if (!isFailure(result)) return result;
  const message = `Cannot log in at ${identityUrl}: ${result.message.replace(/\.$/, '')}. ${remedy}`;
  throw new Failure(result.kind, 'login-failed', message, { cause: result });
}

interface Sent extends Transport {
  readonly method: Method;
  /** JSON, or the data of an image. */
  readonly body: object | undefined;
}

async function exchange(url: string, sent: Sent, tokenId?: string) {
  const { method, body, dispatcher, responseMs = responseMsMax } = sent;
  const isStream = body instanceof Readable;
  const headers = {
    'x-openstack-nova-api-version': '2.61',
    ...sent.headers,
    ...(tokenId && { 'x-auth-token': tokenId }),
    ...(body && { 'content-type': isStream ? 'application/octet-stream' : 'application/json' }),
    ...(isStream && { 'x-pileus-detect-format': 'true' }),
  };
  try {
    const response = await request(url, {
      method,
      headers,
      dispatcher,
      body: isStream ? body : body ? JSON.stringify(body) : null,
      headersTimeout: responseMs,
    });
    const [text, status] = [await response.body.text(), response.statusCode];
    const isJson = text !== '' && String(response.headers['content-type']).includes('json');
    const json: unknown = isJson ? JSON.parse(text) : undefined;
    if (status < 300) return { json, headers: response.headers };
    if (response.headers['openstack-auth-receipt'] !== undefined)
      throw new Failure('denied', 'auth-receipt', "The user's rules demand a further factor");
    const kind = kinds[status] ?? (status < 500 ? 'invalid' : 'unreachable');
    const message = messageIn(json) ?? text.slice(0, 1_000).replace(/\s+/g, ' ').trim();
    throw new Failure(kind, `http-${status}`, message || `${method} ${url} returned ${status}`);
  } catch (cause) {
    if (isFailure(cause)) throw cause;
    const message = `The API did not answer (${messageOf(cause)})`;
    throw new Failure('unreachable', 'api-unreachable', message, { cause });
  }
}

/** Each service wraps its message under another key. */
const messageIn = (json: unknown): string | undefined =>
  [json, ...Object.values(Object(json))]
    .map((one): unknown => Object(one).message)
    .find((one) => typeof one === 'string');
