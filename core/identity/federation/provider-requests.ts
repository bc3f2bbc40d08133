/** HTTP requests to OpenID Connect providers, with limits on time and size. */
import { type Clock, dispatcherFor, Failure, messageOf } from '#common';
import { retryDelayMs } from '#common/http/retry-after';
import { readBody } from '#common/http/store-client';
import { type Json, objectIn } from '../json-object.ts';

export interface ProviderRequest {
  readonly headers?: Readonly<Record<string, string>>;
  /** Makes the request a POST. */
  readonly form?: Readonly<Record<string, string>>;
  /** The operator has configured a URL without TLS. */
  readonly isPlainAllowed?: boolean;
}

export interface ProviderResponse {
  readonly status: number;
  readonly text: string;
  readonly body: Json | undefined;
}

const responseLimit = {
  bytesMax: 262_144,
  tooLarge: () => new Error('its response is larger than 256 KiB'),
};
const responseMsMax = 10_000;
/** A user is waiting, so only one short `Retry-After` is honored. */
const retryAfterMsMax = 3_000;

export const providerFailure = (url: string, reason: string, cause?: unknown): Failure =>
  new Failure('unreachable', 'provider-unusable', `Cannot use the identity provider: ${reason}`, {
    facts: { url },
    cause,
  });

export async function discover(clock: Clock, issuer: string): Promise<Json> {
  const metadata = await getJson(
    clock,
    `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`,
  );
  if (metadata.issuer !== issuer)
    throw providerFailure(
      issuer,
      `its issuer is ${JSON.stringify(metadata.issuer)}. Configure exactly that value`,
    );
  return metadata;
}

export async function getJson(clock: Clock, url: string, request?: ProviderRequest): Promise<Json> {
  const { status, body } = await requestFromProvider(clock, url, request);
  if (status !== 200 || body === undefined)
    throw providerFailure(
      url,
      `it answered ${status} without the expected JSON document. Check the issuer URL`,
    );
  return body;
}

/** Fails if the provider is unresponsive or busy; returns any other response. */
export async function requestFromProvider(
  clock: Clock,
  url: string,
  request: ProviderRequest = {},
): Promise<ProviderResponse> {
  const { protocol, hostname = '' } = URL.parse(url) ?? {};
  const isLocal = ['127.0.0.1', '[::1]', 'localhost'].includes(hostname);
  if (
    protocol !== 'https:' &&
    !(protocol === 'http:' && (isLocal || request.isPlainAllowed === true))
  )
    throw providerFailure(url, 'keys and tokens would travel unencrypted. Use an https URL');
  for (let isRetry = false; ; isRetry = true) {
    const { status, text, retryAfter } = await send(clock, url, request);
    if (status < 500 && status !== 429) return { status, text, body: objectIn(text) };
    const delayMs = retryDelayMs(retryAfter, clock.nowUs() / 1000);
    if (isRetry || delayMs === undefined || delayMs > retryAfterMsMax)
      throw providerFailure(url, `it answered ${status}. Try again later`);
    await clock.sleep(delayMs);
  }
}

async function send(clock: Clock, url: string, { headers, form }: ProviderRequest) {
  const undici = await import('undici');
  const late = new AbortController();
  const deadline = clock.after(responseMsMax, () =>
    late.abort(new Error(`no response within ${responseMsMax / 1000} s`)),
  );
  try {
    const response = await undici.request(url, {
      dispatcher: await dispatcherFor(url),
      method: form === undefined ? 'GET' : 'POST',
      headers: {
        accept: 'application/json',
        'user-agent': 'pileus',
        ...(form && { 'content-type': 'application/x-www-form-urlencoded' }),
        ...headers,
      },
      body: form === undefined ? null : new URLSearchParams(form).toString(),
      signal: late.signal,
    });
    return {
      status: response.statusCode,
      retryAfter: response.headers['retry-after'],
      text: String(await readBody(response.body, responseLimit)),
    };
  } catch (error) {
    throw providerFailure(
      url,
      `${messageOf(error)}. Check that this machine reaches it and trusts its CA`,
      error,
    );
  } finally {
    deadline.cancel();
  }
}
