/**
 * An ACME client (RFC 8555) with HTTP-01 challenges and renewal information (RFC 9773).
 *
 *  1. `authorize` creates an order and proves control of each name.
 *  2. `finalize` submits the certificate request.
 *  3. `download` waits for the certificate. It needs only the order's URL, so a later process can
 *     do it.
 *
 * A short `Retry-After` is waited for here. A longer delay ends the call, and is passed on as the
 * fact `retryAfterMs`.
 */
import { createPublicKey, type KeyObject } from 'node:crypto';
import { calculateJwkThumbprint, exportJWK, FlattenedSign } from 'jose';
import { type Static, type TSchema, Type } from 'typebox';
import { Value } from 'typebox/value';
import { type Dispatcher, request } from 'undici';
import type { Clock } from '../clock.ts';
import { Failure, isFailure, messageOf } from '../failure.ts';
import { tryParseJson } from '../text.ts';
import { openClient } from './outgoing.ts';
import { retryDelayMs } from './retry-after.ts';

export interface AcmeParts {
  readonly directory: string;
  /** An email address, or empty. */
  readonly contact: string;
  readonly accountKey: KeyObject;
  /** PEM: the only CA that is trusted for the connection. */
  readonly trusted: string | undefined;
  readonly responseMsMax: number;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Serves `content` at `/.well-known/acme-challenge/TOKEN` while `work` runs. */
export type ServeChallenge = (
  token: string,
  content: string,
  work: () => Promise<unknown>,
) => Promise<void>;

export interface ReadyOrder {
  readonly url: string;
  readonly finalize: string;
}

export interface RenewalWindow {
  readonly startMs: number;
  readonly endMs: number;
  readonly retryAfterMs: number | undefined;
}

const Text = Type.String({ maxLength: 4_096 });
const Directory = Type.Object({
  newNonce: Text,
  newAccount: Text,
  newOrder: Text,
  renewalInfo: Type.Optional(Text),
});
const Status = Type.Object({ status: Text });
const Order = Type.Object({ authorizations: Type.Array(Text, { maxItems: 100 }), finalize: Text });
const IssuedOrder = Type.Object({ certificate: Text });
const Challenge = Type.Object({ type: Text, url: Text, token: Type.Optional(Text) });
const Authorization = Type.Object({
  status: Text,
  identifier: Type.Object({ value: Text }),
  challenges: Type.Array(Challenge, { maxItems: 20 }),
});
const RenewalInfo = Type.Object({ suggestedWindow: Type.Object({ start: Text, end: Text }) });

const responseBytesMax = 1024 * 1024;
const nonceTriesMax = 15;
const busyTriesMax = 4;
const waitMsMax = 60_000;
const pollMs = 1_000;
/** For one validation, or for issuance. */
const pollingMsMax = 180_000;

interface Response {
  readonly url: string;
  readonly status: number;
  readonly location: string;
  readonly retryAfterMs: number | undefined;
  readonly text: string;
}

export class AcmeClient {
  private readonly parts: AcmeParts;
  private agent: Dispatcher | undefined;
  private nonce: string | undefined;
  private account: string | undefined;
  private urls: Static<typeof Directory> | undefined;

  constructor(parts: AcmeParts) {
    this.parts = parts;
  }

  /** `replaces` identifies the certificate being renewed, which lifts the rate limits. */
  async authorize(
    names: readonly string[],
    serve: ServeChallenge,
    replaces: string | undefined,
  ): Promise<ReadyOrder> {
    const { newOrder, renewalInfo } = await this.directory();
    const identifiers = names.map((value) => ({ type: 'dns', value }));
    const renewal = renewalInfo === undefined ? undefined : replaces;
    const created = await this.post(newOrder, { identifiers, replaces: renewal }).catch(
      (error: unknown) => {
        // The certificate may have been replaced already, or belong to another account.
        if (renewal === undefined || !isFailure(error, 'denied')) throw error;
        return this.post(newOrder, { identifiers });
      },
    );
    const { authorizations, finalize } = parsed(Order, created);
    for (const authorization of authorizations) await this.prove(authorization, serve);
    if (authorizations.length > 0) await this.poll(created.location, 'pending', 'ready');
    return { url: created.location, finalize };
  }

  async finalize(order: ReadyOrder, csr: Buffer): Promise<void> {
    await this.post(order.finalize, { csr: csr.toString('base64url') });
  }

  /** The certificate chain as PEM. Fails `denied` when this order will never have a certificate. */
  async download(orderUrl: string): Promise<string> {
    const { certificate } = parsed(IssuedOrder, await this.poll(orderUrl, 'processing', 'valid'));
    return (await this.post(certificate)).text;
  }

  /** Undefined if the CA publishes no renewal information. */
  async renewalWindow(certificateId: string): Promise<RenewalWindow | undefined> {
    const { renewalInfo } = await this.directory();
    if (renewalInfo === undefined) return undefined;
    const url = `${renewalInfo.replace(/\/$/, '')}/${certificateId}`;
    const response = await this.retrying(() => this.send('GET', url));
    const { start, end } = parsed(RenewalInfo, response).suggestedWindow;
    const [startMs, endMs] = [Date.parse(start), Date.parse(end)];
    if (!(startMs < endMs)) throw notAcme(url);
    return { startMs, endMs, retryAfterMs: response.retryAfterMs };
  }

  async close(): Promise<void> {
    await this.agent?.destroy();
  }

  private async directory(): Promise<Static<typeof Directory>> {
    this.urls ??= parsed(
      Directory,
      await this.retrying(() => this.send('GET', this.parts.directory)),
    );
    return this.urls;
  }

  private async prove(url: string, serve: ServeChallenge): Promise<void> {
    const { status, challenges, identifier } = parsed(Authorization, await this.post(url));
    if (status === 'valid') return;
    const challenge = challenges.find(({ type }) => type === 'http-01');
    if (challenge?.token === undefined)
      throw refused(`it offers no HTTP-01 challenge for ${identifier.value}`);
    const thumbprint = await calculateJwkThumbprint(createPublicKey(this.parts.accountKey));
    await serve(challenge.token, `${challenge.token}.${thumbprint}`, async () => {
      await this.post(challenge.url, {});
      await this.poll(url, 'pending', 'valid');
    });
  }

  private async poll(url: string, waiting: string, expected: string): Promise<Response> {
    const { clock, signal } = this.parts;
    const endMs = clock.monotonicMs() + pollingMsMax;
    for (;;) {
      const response = await this.post(url);
      const { status } = parsed(Status, response);
      if (status === expected) return response;
      if (status !== waiting && status !== 'processing')
        throw refused(detailIn(response) ?? `${url} has the status ${status}`);
      const delayMs = Math.max(response.retryAfterMs ?? 0, pollMs);
      if (clock.monotonicMs() + delayMs > endMs) throw busy(`${url} is still ${status}`, delayMs);
      await clock.sleep(delayMs, signal);
    }
  }

  /** A signed request of the account; without a payload it only reads. */
  private async post(url: string, payload?: object): Promise<Response> {
    if (this.account === undefined) {
      const { contact } = this.parts;
      const account = {
        termsOfServiceAgreed: true,
        contact: contact === '' ? undefined : [`mailto:${contact}`],
      };
      const { newAccount } = await this.directory();
      this.account = (await this.retrying(() => this.signed(newAccount, account))).location;
    }
    return this.retrying(() => this.signed(url, payload));
  }

  private async signed(url: string, payload: object | undefined): Promise<Response> {
    const { accountKey } = this.parts;
    const { newNonce } = await this.directory();
    const signer =
      this.account === undefined
        ? { jwk: await exportJWK(createPublicKey(accountKey)) }
        : { kid: this.account };
    for (let tries = 1; ; tries++) {
      if (this.nonce === undefined) await this.retrying(() => this.send('HEAD', newNonce));
      const jws = await new FlattenedSign(Buffer.from(JSON.stringify(payload) ?? ''))
        .setProtectedHeader({ alg: 'ES256', nonce: this.nonce, url, ...signer })
        .sign(accountKey);
      const response = await this.send('POST', url, jws);
      if (!response.text.includes(':badNonce"')) return response;
      if (tries >= nonceTriesMax) throw busy('it rejects every nonce', pollMs);
    }
  }

  private async retrying(send: () => Promise<Response>): Promise<Response> {
    for (let tries = 1; ; tries++) {
      const response = await send();
      const { url, status, retryAfterMs } = response;
      if (status < 400) return response;
      const reason = detailIn(response) ?? `${url} answered ${status}`;
      if (status < 500 && status !== 429) throw refused(reason);
      const delayMs = retryAfterMs ?? (status === 429 ? 3_600_000 : tries * pollMs);
      if (delayMs > waitMsMax || tries >= busyTriesMax) throw busy(reason, delayMs);
      await this.parts.clock.sleep(delayMs, this.parts.signal);
    }
  }

  private async send(
    method: 'GET' | 'HEAD' | 'POST',
    url: string,
    jws?: object,
  ): Promise<Response> {
    const { clock, signal, responseMsMax, directory, trusted } = this.parts;
    const deadline = AbortSignal.timeout(responseMsMax);
    try {
      const connect = trusted === undefined ? {} : { ca: trusted };
      this.agent ??= await openClient(directory, { connect, maxResponseSize: responseBytesMax });
      const { statusCode, headers, body } = await request(url, {
        method,
        dispatcher: this.agent,
        signal: AbortSignal.any([signal, deadline]),
        headers: { 'content-type': 'application/jose+json', 'user-agent': 'pileus' },
        body: jws === undefined ? null : JSON.stringify(jws),
      });
      this.nonce = headers['replay-nonce']?.toString();
      return {
        url,
        status: statusCode,
        location: String(headers.location),
        retryAfterMs: retryDelayMs(headers['retry-after'], clock.nowUs() / 1000),
        text: await body.text(),
      };
    } catch (cause) {
      const reason = deadline.aborted
        ? `no response within ${responseMsMax / 1000} s`
        : messageOf(cause);
      throw new Failure(
        'unreachable',
        'acme-unreachable',
        `Cannot reach the ACME CA at ${url}: ${reason}. Check api.acmeDirectory, the network, and that this machine trusts the CA's own certificate`,
        { cause },
      );
    }
  }
}

const refused = (reason: string): Failure =>
  new Failure(
    'denied',
    'acme-refused',
    `The ACME CA refused the request: ${reason}. Check the api.acme settings, and that port 80 of each name reaches this machine`,
  );

const busy = (reason: string, retryAfterMs: number): Failure =>
  new Failure('busy', 'acme-busy', `The ACME CA asks to try again later: ${reason}`, {
    facts: { retryAfterMs },
  });

const notAcme = (url: string): Failure =>
  new Failure(
    'unreachable',
    'acme-refused',
    `The response of ${url} is not ACME version 2 (RFC 8555). Set api.acmeDirectory to the directory URL that the CA documents`,
  );

/** Undefined unless the text is JSON of this schema. */
export function parseAs<T extends TSchema>(schema: T, text: string): Static<T> | undefined {
  const value = tryParseJson(text);
  return value !== undefined && Value.Check(schema, value) ? (value as Static<T>) : undefined;
}

function parsed<T extends TSchema>(schema: T, { url, text }: Response): Static<T> {
  const value = parseAs(schema, text);
  if (value === undefined) throw notAcme(url);
  return value;
}

/** The first problem in a response, at any depth. */
function detailIn({ text }: Response): string | undefined {
  const [, detail = ''] = /"detail":\s*("(?:[^"\\]|\\.)*")/.exec(text) ?? [];
  return parseAs(Type.String(), detail)?.slice(0, 500);
}
