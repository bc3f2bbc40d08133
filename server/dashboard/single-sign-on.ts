/**
 * Logging in by a provider of OpenID Connect, as browsers do it (authorization code with PKCE, RFC 7636):
 *
 *  1. `/sign-on/NAME` sends the browser to the provider. A sealed cookie remembers what was begun.
 *  2. The provider sends it back to `/sign-on/back` with a code, which is good for who holds that cookie.
 *  3. The provider gives an access token for the code. Whose it is, and who that is here, is identity's to say.
 */
import { hash } from 'node:crypto';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { askProvider, discover, type Sealer } from '#cloud/identity';
import { type Clock, Failure, isFailure, type Random } from '#common';
import { cookieIn } from './session.ts';
import type { SignOn, SignOns } from './sign-ons.ts';

export type { SignOns };

export interface SingleSignOnOptions {
  readonly signOns: () => SignOns;
  readonly sealer: Sealer;
  readonly clock: Clock;
  readonly random: Random;
  readonly port: number;
}

const Begun = Type.Object({
  name: Type.String(),
  state: Type.String(),
  verifier: Type.String(),
  untilMs: Type.Number(),
});
type Begun = Static<typeof Begun>;

const purpose = 'dashboard sign-on';
/** As long as somebody may look for their password over there. */
const lastsMs = 600_000;

export interface Arrived {
  readonly signOn: SignOn;
  readonly accessToken: string;
}

export class SingleSignOn {
  private readonly options: SingleSignOnOptions;
  private readonly cookie: string;

  constructor(options: SingleSignOnOptions) {
    this.options = options;
    this.cookie = `pileus-sign-on-${options.port}`;
  }

  list(): readonly { readonly name: string; readonly title: string }[] {
    return Object.entries(this.options.signOns()).map(([name, { title }]) => ({ name, title }));
  }

  /** Where the browser goes, and the cookie that it takes along. `origin` is the dashboard's, as the browser knows it. */
  async begin(name: string, origin: string): Promise<{ location: string; cookie: string }> {
    const { random, sealer } = this.options;
    const signOn = this.find(name);
    if (signOn === undefined)
      throw new Failure('missing', 'no-such-sign-on', 'There is no such way to log in');
    const { authorization_endpoint: endpoint } = await discover(signOn.issuer);
    if (typeof endpoint !== 'string') throw unusable('it has no page to log in at');
    const [state, verifier] = [random, random].map((one) => one.bytes(32).toString('base64url'));
    const begun = { name, state, verifier, untilMs: this.nowMs() + lastsMs };
    const location = new URL(endpoint);
    for (const [key, value] of Object.entries({
      response_type: 'code',
      client_id: signOn.clientId,
      redirect_uri: backTo(origin),
      scope: signOn.scope ?? 'openid profile email',
      state: String(state),
      code_challenge: hash('sha256', String(verifier), 'base64url'),
      code_challenge_method: 'S256',
    }))
      location.searchParams.set(key, value);
    return {
      location: location.href,
      cookie: this.write(origin, sealer.seal(purpose, JSON.stringify(begun))),
    };
  }

  /** Takes the cookie back: a code is good once. */
  expiredCookie(origin: string): string {
    return this.write(origin, '', '; Max-Age=0');
  }

  async end(query: URLSearchParams, cookies: string, origin: string): Promise<Arrived> {
    const begun = this.begun(cookies);
    const signOn = begun && this.find(begun.name);
    const code = query.get('code');
    if (signOn === undefined || query.get('state') !== begun?.state)
      throw new Failure('denied', 'foreign-sign-on', 'This login was not begun here');
    if (code === null) throw unusable(`it said ${query.get('error')?.slice(0, 100)}`);
    const { token_endpoint: endpoint } = await discover(signOn.issuer);
    if (typeof endpoint !== 'string') throw unusable('it gives no tokens');
    const { clientId, clientSecret } = signOn;
    const proof = `${encodeURIComponent(clientId)}:${encodeURIComponent(clientSecret ?? '')}`;
    const { status, body } = await askProvider(endpoint, {
      headers:
        clientSecret === undefined
          ? {}
          : { authorization: `Basic ${Buffer.from(proof).toString('base64')}` },
      form: {
        grant_type: 'authorization_code',
        code,
        redirect_uri: backTo(origin),
        client_id: clientId,
        code_verifier: begun.verifier,
      },
    });
    const accessToken = body?.access_token;
    if (status !== 200 || typeof accessToken !== 'string')
      throw unusable(`it answered ${status} when asked for a token`);
    return { signOn, accessToken };
  }

  private find(name: string): SignOn | undefined {
    const signOns = this.options.signOns();
    return Object.hasOwn(signOns, name) ? signOns[name] : undefined;
  }

  /** Sent along when the provider's page leads back here, which `Strict` would not be. */
  private write(origin: string, value: string, more = ''): string {
    const secure = origin.startsWith('https:') ? '; Secure' : '';
    return `${this.cookie}=${value}; Path=/sign-on; HttpOnly; SameSite=Lax${secure}${more}`;
  }

  private begun(cookies: string): Begun | undefined {
    const sealed = cookieIn(cookies, this.cookie);
    if (sealed === undefined) return undefined;
    try {
      const begun: unknown = JSON.parse(this.options.sealer.open(purpose, sealed));
      return Value.Check(Begun, begun) && begun.untilMs > this.nowMs() ? begun : undefined;
    } catch (error) {
      if (isFailure(error, 'corrupt')) return undefined;
      throw error;
    }
  }

  private nowMs(): number {
    return this.options.clock.nowUs() / 1_000;
  }
}

const backTo = (origin: string): string => `${origin}/sign-on/back`;

const unusable = (why: string): Failure =>
  new Failure('unreachable', 'sign-on-unusable', `The provider of logins cannot be used: ${why}`);
