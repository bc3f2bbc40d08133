/** API requests. The dashboard's listener adds the session's token. */

import { signal } from '@preact/signals';
import { sleep } from '../backoff.ts';

export type Facts = Readonly<Record<string, string | undefined>>;

/** An error with a status, and the request ID for the cloud's log. */
export class Problem extends Error {
  readonly status: number;
  readonly code: string;
  /** `field` is the API's name of the value at fault. */
  readonly facts: Facts;
  readonly requestId: string | undefined;

  constructor(
    message: string,
    more: {
      readonly status: number;
      readonly code?: string;
      readonly facts?: Facts;
      readonly requestId?: string;
    },
  ) {
    super(message);
    this.status = more.status;
    this.code = more.code ?? '';
    this.facts = more.facts ?? {};
    this.requestId = more.requestId;
  }
}

/** A server's error response. `textOf` builds the message from its code and facts. */
export class Refusal extends Problem {}

export const hasStatus = (error: unknown, status: number): boolean =>
  error instanceof Problem && error.status === status;

/** The result, or undefined if the request fails with this status. */
export async function unless<T>(status: number, request: Promise<T>): Promise<T | undefined> {
  try {
    return await request;
  } catch (error) {
    if (hasStatus(error, status)) return undefined;
    throw error;
  }
}

export const isLocked = signal(false);

/** The ID of the last request that may have started an operation. */
export const acceptedRequest = signal<string | undefined>(undefined);

const workMs = 60_000;
let lastWork = Date.now();

for (const type of ['pointerdown', 'keydown'])
  addEventListener(type, () => {
    lastWork = Date.now();
  });

/**
 * Binds the session to this origin, so that a cookie from another port of the host is not accepted.
 */
export function sessionKey(): string {
  const stored = localStorage.getItem('session-key');
  const key = stored ?? newKey();
  if (stored === null) localStorage.setItem('session-key', key);
  return key;
}

/** The listener requires the first header, which prevents cross-site request forgery. */
export const headersOf = (person: 'active' | 'idle') => ({
  'X-Pileus-Dashboard': person,
  'X-Pileus-Session-Key': sessionKey(),
});

export type Method = 'GET' | 'HEAD' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';

export interface Call {
  readonly method?: Method;
  /** A string is sent unchanged, and any other value as JSON. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  /** An error status is expected, and should not appear in the browser's console. */
  readonly mayBeRefused?: boolean;
  /** Lets the request outlive the page. */
  readonly keepalive?: boolean;
  readonly signal?: AbortSignal;
  readonly reviver?: (key: string, value: unknown) => unknown;
}

const inFlight = new Set<Promise<unknown>>();

export const requestsSettled = (): Promise<unknown> => Promise.allSettled([...inFlight]);

export async function call<T>(path: string, options: Call = {}): Promise<T> {
  const answer = await fetchChecked(path, options);
  const text = await answer.text();
  // Swift responds to writes with an HTML page.
  const isData = answer.headers.get('Content-Type')?.includes('json') === true && text !== '';
  return (isData ? JSON.parse(text, options.reviver) : undefined) as T;
}

export const headersAt = async (path: string): Promise<Headers> =>
  (await fetchChecked(path, { method: 'HEAD' })).headers;

export interface CapturedRequest {
  readonly method: Method;
  readonly path: string;
  readonly body: unknown;
}

let onCapture: ((request: CapturedRequest) => void) | undefined;

/** Returns the first request of `work` without sending it; undefined if `work` awaits first. */
export function captureRequest(work: () => Promise<unknown>): CapturedRequest | undefined {
  let first: CapturedRequest | undefined;
  onCapture = (request) => {
    first ??= request;
  };
  try {
    // `work` fails at the captured request.
    work().catch(() => undefined);
  } finally {
    onCapture = undefined;
  }
  return first;
}

/** Returns the response, or throws a `Problem` for an error status. */
export function fetchChecked(path: string, options: Call = {}): Promise<Response> {
  if (onCapture !== undefined) {
    const { method = 'GET', body } = options;
    onCapture({ method, path: path.replace(/^\/api/, ''), body });
    return Promise.reject(new Problem('', { status: 0, code: 'told' }));
  }
  const answer = sendChecked(path, options).finally(() => inFlight.delete(answer));
  inFlight.add(answer);
  return answer;
}

const refusal = 'X-Pileus-Refusal';
const objectStore = /^\/api\/(s3|object-store)\//;

/** The keys of creations whose outcome is unknown, so that submitting again repeats no creation. */
const unanswered = new Map<string, string>();

/** What a lost request has created may be what is deleted, and must then be created again. */
function forgetCreations(deleted: string): void {
  const collection = deleted.replace(/\/[^/?]*(\?.*)?$/, '');
  for (const request of unanswered.keys())
    if (request.startsWith(`${collection} `)) unanswered.delete(request);
}

async function sendChecked(path: string, options: Call): Promise<Response> {
  const { method = 'GET', body, headers, keepalive = false, mayBeRefused = false } = options;
  // An idempotency key makes it safe to retry a creation.
  const isKeyed = method === 'POST' && !mayBeRefused && !path.endsWith('/action');
  const request = isKeyed ? `${path} ${JSON.stringify(body)}` : undefined;
  const key = request && (unanswered.get(request) ?? newKey());
  if (method === 'DELETE') forgetCreations(path);
  const init: RequestInit = {
    method,
    keepalive,
    signal: options.signal ?? null,
    // A cached range of an older version could be combined with the current version.
    cache: 'no-store',
    headers: {
      // Background reloads must not extend the session.
      ...headersOf(Date.now() - lastWork < workMs ? 'active' : 'idle'),
      ...(mayBeRefused ? { [refusal]: 'fine' } : {}),
      // Without a controller, reads fail at once. They repeat when the websocket reconnects.
      ...(method === 'GET' ? { Prefer: 'wait=0' } : {}),
      ...(key ? { 'Idempotency-Key': key } : {}),
      ...(body === undefined || typeof body === 'string'
        ? {}
        : { 'Content-Type': 'application/json' }),
      ...headers,
    },
    ...(body === undefined ? {} : { body: typeof body === 'string' ? body : JSON.stringify(body) }),
  };
  const settle = (isDone: boolean) => {
    if (!request || !key) return;
    if (isDone) unanswered.delete(request);
    else unanswered.set(request, key);
  };
  const delaysMs = isKeyed || method !== 'POST' ? retryDelaysMs : [];
  const answer = await send(path, init, delaysMs).catch((error: unknown) => {
    settle(false);
    throw error;
  });
  const status = Number(answer.headers.get(refusal) ?? answer.status);
  // 409 may mean that the first attempt is still running.
  settle(status < 500 && status !== 409);
  const requestId = answer.headers.get('X-Openstack-Request-Id');
  const isChange = method !== 'GET' && method !== 'HEAD' && !objectStore.test(path);
  if (status < 400 && isChange && requestId !== null) acceptedRequest.value = requestId;
  if (status < 400) return answer;
  // A password change answers 401 to a wrong current password.
  if (status === 401 && path.startsWith('/api/') && !/^\/api\/identity\/.*\/password$/.test(path))
    isLocked.value = true;
  throw problemOf(status, await answer.text(), requestId, answer.headers.get('X-Pileus-Error'));
}

/** `randomUUID` is available only in secure contexts. */
const newKey = (): string =>
  [...crypto.getRandomValues(new Uint8Array(16))]
    .map((byte) => byte.toString(16).padStart(2, '0'))
    .join('');

const retryDelaysMs = [300, 1_000];

/** Retries after each of the delays, since connections break when the network changes. */
async function send(
  path: string,
  init: RequestInit,
  [waitMs, ...later]: readonly number[],
): Promise<Response> {
  try {
    return await fetch(path, init);
  } catch (error) {
    init.signal?.throwIfAborted();
    if (waitMs === undefined) throw new Problem(String(error), { status: 0, code: 'unreachable' });
    await sleep(waitMs);
    return send(path, init, later);
  }
}

interface ErrorBody {
  readonly message?: string;
  readonly code?: unknown;
  /** The metrics API uses these two fields. */
  readonly cause?: string;
  readonly reason?: string;
}

/** Each service has its own error format. All but the object store also send a `summary`. */
export function problemOf(
  status: number,
  text: string,
  requestId: string | null,
  summary: string | null = null,
): Problem {
  const facts: Facts = Object.fromEntries(new URLSearchParams(summary ?? ''));
  const more = { status, facts, ...(requestId === null ? {} : { requestId }) };
  try {
    const body = JSON.parse(text) as Record<string, unknown>;
    const parts = [body.faultstring, ...Object.values(body)];
    const detail = parts.find(
      (part): part is ErrorBody => typeof part === 'object' && part !== null,
    );
    const sentence = parts.find((part) => typeof part === 'string');
    const message = detail?.message ?? detail?.reason ?? detail?.cause ?? sentence ?? text;
    const code = detail?.cause ?? facts.code ?? detail?.code;
    return new Refusal(message, { ...more, ...(typeof code === 'string' ? { code } : {}) });
  } catch {
    // Not JSON: an S3 error document, Swift's HTML, a plain sentence, or nothing.
    const markup = text.startsWith('<')
      ? new DOMParser().parseFromString(text, 'text/html')
      : undefined;
    const message = markup?.querySelector('message, p')?.textContent ?? text;
    return new Refusal(message || `HTTP ${status}`, {
      ...more,
      code: markup?.querySelector('code')?.textContent ?? '',
      facts: Object.fromEntries(
        [...(markup?.querySelectorAll('error > *') ?? [])].map((one) => [
          one.localName,
          one.textContent,
        ]),
      ),
    });
  }
}
