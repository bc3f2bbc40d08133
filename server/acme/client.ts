/**
 * A client of ACME (RFC 8555), by which an authority gives certificates for public names to whoever holds them:
 *
 *  1. An account, which is known by its key.
 *  2. An order for the names, and for each a challenge: a file that the authority reads at port 80 of that name.
 *  3. The request for the certificate, signed by a key that never leaves this machine; then the certificate.
 *
 * Every request is signed, and names a number that the authority gave with its last answer.
 */
import { createHash, createPublicKey, type KeyObject, sign } from 'node:crypto';
import { type Static, type TSchema, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Agent, type Dispatcher, request } from 'undici';
import { type Clock, Failure, messageOf } from '#common';

export interface AcmeParts {
  /** The address at which the authority says where everything else is. */
  readonly directory: string;
  /** Whom it writes to when something is wrong; nobody when empty. */
  readonly contact: string;
  readonly accountKey: KeyObject;
  /** PEM: whom to trust in place of the authorities that Node.js knows. */
  readonly trusted?: string;
  readonly clock: Clock;
}

/** Shows a file at `/.well-known/acme-challenge/TOKEN` while the work is done. */
export type Showing = (token: string, content: string, work: () => Promise<void>) => Promise<void>;

const Text = Type.String({ maxLength: 4_096 });
const Directory = Type.Object({ newNonce: Text, newAccount: Text, newOrder: Text });
const Problem = Type.Object({ type: Text, detail: Type.Optional(Text) });
const Order = Type.Object({
  status: Text,
  authorizations: Type.Array(Text, { maxItems: 100 }),
  finalize: Text,
  certificate: Type.Optional(Text),
  error: Type.Optional(Problem),
});
const Challenge = Type.Object({
  type: Text,
  url: Text,
  token: Type.Optional(Type.String({ pattern: '^[A-Za-z0-9_-]{1,200}$' })),
  error: Type.Optional(Problem),
});
const Authorization = Type.Object({
  status: Text,
  identifier: Type.Object({ value: Text }),
  challenges: Type.Array(Challenge, { maxItems: 20 }),
});

const answerMs = 30_000;
const answerBytesMax = 1024 * 1024;
const triesMax = 10;
/** How long it may take to look at a name, or to issue. */
const readyMsMax = 180_000;
const lookAgainMs = 1_000;

interface Answer {
  readonly headers: Dispatcher.ResponseData['headers'];
  readonly text: string;
}

const encoded = (value: string | Buffer): string => Buffer.from(value).toString('base64url');
const digestOf = (text: string): string => encoded(createHash('sha256').update(text).digest());

export class AcmeClient {
  private readonly parts: AcmeParts;
  private readonly agent: Agent;
  /** The public half of the account's key, its members in the order in which its digest has them. */
  private readonly publicKey: object;
  private nonce: string | undefined;
  private account: string | undefined;
  private places: Static<typeof Directory> | undefined;

  constructor(parts: AcmeParts) {
    this.parts = parts;
    const { trusted } = parts;
    const connect = trusted === undefined ? {} : { connect: { ca: trusted } };
    this.agent = new Agent({ ...connect, maxResponseSize: answerBytesMax });
    const { crv, kty, x, y } = createPublicKey(parts.accountKey).export({ format: 'jwk' });
    this.publicKey = { crv, kty, x, y };
  }

  /** A certificate for the names of the request (DER), with those between it and the authority, as PEM. */
  async order(names: readonly string[], csr: Buffer, show: Showing): Promise<string> {
    const { newOrder } = await this.open();
    const identifiers = names.map((value) => ({ type: 'dns', value }));
    const { headers, text } = await this.post(newOrder, { identifiers });
    const url = String(headers.location);
    const order = parsed(Order, text);
    for (const authorization of order.authorizations) await this.prove(authorization, show);
    await this.post(order.finalize, { csr: encoded(csr) });
    const { certificate } = await this.until(url, Order, ({ status }) => status === 'valid');
    if (certificate === undefined) throw refused('it issued no certificate');
    return (await this.post(certificate)).text;
  }

  async close(): Promise<void> {
    await this.agent.close();
  }

  private async open(): Promise<Static<typeof Directory>> {
    if (this.places !== undefined && this.account !== undefined) return this.places;
    this.places = parsed(Directory, (await this.send('GET', this.parts.directory)).text);
    const { contact } = this.parts;
    const { headers } = await this.post(this.places.newAccount, {
      termsOfServiceAgreed: true,
      ...(contact === '' ? {} : { contact: [`mailto:${contact}`] }),
    });
    this.account = String(headers.location);
    return this.places;
  }

  /** That the name is this machine's, unless the authority knows so already. */
  private async prove(url: string, show: Showing): Promise<void> {
    const { status, challenges, identifier } = parsed(Authorization, (await this.post(url)).text);
    if (status === 'valid') return;
    const challenge = challenges.find(({ type }) => type === 'http-01');
    if (challenge?.token === undefined)
      throw refused(`it does not look at ${identifier.value} by HTTP`);
    const { token } = challenge;
    const content = `${token}.${digestOf(JSON.stringify(this.publicKey))}`;
    await show(token, content, async () => {
      await this.post(challenge.url, {});
      await this.until(url, Authorization, (found) => found.status === 'valid');
    });
  }

  /** Asks until it is so, or the authority has given up. */
  private async until<T extends TSchema>(
    url: string,
    schema: T,
    isIt: (found: Static<T> & { status: string }) => boolean,
  ): Promise<Static<T>> {
    const { clock } = this.parts;
    for (const endMs = clock.monotonicMs() + readyMsMax; clock.monotonicMs() < endMs; ) {
      const { text } = await this.post(url);
      const found = parsed(schema, text) as Static<T> & { status: string };
      if (isIt(found)) return found;
      if (['invalid', 'expired', 'revoked', 'deactivated'].includes(found.status))
        throw refused(problemIn(text) ?? `it says ${found.status}`);
      await clock.sleep(lookAgainMs);
    }
    throw refused('it has not answered in time');
  }

  /** Without a payload it only asks. */
  private async post(url: string, payload?: object): Promise<Answer> {
    for (let tries = 1; ; tries++) {
      this.nonce ??= await this.newNonce();
      const { nonce, account, publicKey } = this;
      this.nonce = undefined;
      const who = account === undefined ? { jwk: publicKey } : { kid: account };
      const head = encoded(JSON.stringify({ alg: 'ES256', nonce, url, ...who }));
      const body = payload === undefined ? '' : encoded(JSON.stringify(payload));
      const key = { key: this.parts.accountKey, dsaEncoding: 'ieee-p1363' } as const;
      const signature = encoded(sign('sha256', Buffer.from(`${head}.${body}`), key));
      try {
        return await this.send('POST', url, { protected: head, payload: body, signature });
      } catch (error) {
        // Numbers are forgotten after a while: with the refusal comes a new one.
        const isStale = error instanceof Failure && error.code === 'acme-bad-nonce';
        if (!isStale || tries >= triesMax) throw error;
      }
    }
  }

  private async newNonce(): Promise<string> {
    await this.send('HEAD', this.places?.newNonce ?? '');
    if (this.nonce === undefined) throw refused('it gave no number for the next request');
    return this.nonce;
  }

  private async send(method: 'GET' | 'HEAD' | 'POST', url: string, body?: object): Promise<Answer> {
    try {
      const {
        statusCode,
        headers,
        body: answer,
      } = await request(url, {
        method,
        dispatcher: this.agent,
        signal: AbortSignal.timeout(answerMs),
        headers: { 'content-type': 'application/jose+json', 'user-agent': 'pileus' },
        ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      });
      const text = await answer.text();
      const nonce = headers['replay-nonce'];
      if (typeof nonce === 'string') this.nonce = nonce;
      if (statusCode < 400) return { headers, text };
      const why = problemIn(text) ?? `it answered ${statusCode}`;
      throw refused(why, /:badNonce"/.test(text) ? 'acme-bad-nonce' : undefined);
    } catch (error) {
      if (error instanceof Failure) throw error;
      throw new Failure('unreachable', 'acme-unreachable', `${url}: ${messageOf(error)}`, {
        cause: error,
      });
    }
  }
}

const refused = (why: string, code = 'acme-refused'): Failure =>
  new Failure('denied', code, `The authority at api.acmeDirectory gives no certificate: ${why}`);

function parsed<T extends TSchema>(schema: T, text: string): Static<T> {
  let found: unknown;
  try {
    found = JSON.parse(text);
  } catch {
    // Some page of a server that knows nothing of this: refused below, like every other wrong answer.
  }
  if (Value.Check(schema, found)) return found as Static<T>;
  throw refused('it does not speak ACME');
}

/** The first sentence in an answer that says what was wrong. */
function problemIn(text: string): string | undefined {
  const [, detail] = /"detail":\s*("(?:[^"\\]|\\.)*")/.exec(text) ?? [];
  return detail === undefined ? undefined : String(JSON.parse(detail)).slice(0, 500);
}
