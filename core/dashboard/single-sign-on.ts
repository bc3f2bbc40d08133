/**
 * OpenID Connect login with the authorization code flow and PKCE (RFC 7636):
 *
 *  1. `/sign-on/NAME` redirects to the provider, and stores the flow in an encrypted cookie.
 *  2. The provider redirects to `/sign-on/back` with a code, valid only with that cookie.
 *  3. The code is exchanged for an ID token and an access token, which identity verifies.
 */
import { hash } from 'node:crypto';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { type Clock, Failure, isFailure, type Random } from '#common';
import { type AtRestCipher, discover, type Identity, requestFromProvider } from '#core/identity';
import { cookieIn } from './session.ts';
import type { SignOn, SignOns } from './sign-ons.ts';

export type { SignOns };

export interface SingleSignOnOptions {
  readonly signOns: () => SignOns;
  readonly identity: Pick<Identity, 'signOn'>;
  readonly sealer: Pick<AtRestCipher, 'seal' | 'open'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly port: number;
}

const Begun = Type.Object({
  name: Type.String(),
  state: Type.String(),
  verifier: Type.String(),
  nonce: Type.String(),
  untilMs: Type.Number(),
  sessionKey: Type.String(),
});
type Begun = Static<typeof Begun>;

const purpose = 'dashboard sign-on';
/** The time that a user has to log in at the provider. */
const lastsMs = 600_000;

export interface SignOnResult {
  readonly signOn: SignOn;
  readonly bearer: string;
  /** The session key of the page that began the sign-on. */
  readonly sessionKey: string;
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

  /** Returns the redirect and its cookie. `origin` is the dashboard's, as the browser sees it. */
  async begin(
    name: string,
    origin: string,
    sessionKey: string,
  ): Promise<{ location: string; cookie: string }> {
    const { random, sealer, clock } = this.options;
    const signOn = this.find(name);
    if (signOn === undefined)
      throw new Failure(
        'missing',
        'no-such-sign-on',
        'This sign-on provider is not in single-sign-on.yaml. Reload the login page',
      );
    const { authorization_endpoint: endpoint } = await discover(clock, signOn.issuer);
    if (typeof endpoint !== 'string') throw unusable('it publishes no authorization_endpoint');
    const secret = (): string => random.bytes(32).toString('base64url');
    const begun: Begun = {
      name,
      state: secret(),
      verifier: secret(),
      nonce: secret(),
      untilMs: this.nowMs() + lastsMs,
      sessionKey,
    };
    const location = new URL(endpoint);
    for (const [key, value] of Object.entries({
      response_type: 'code',
      client_id: signOn.clientId,
      redirect_uri: backTo(origin),
      scope: scopeOf(signOn),
      state: begun.state,
      nonce: begun.nonce,
      code_challenge: hash('sha256', begun.verifier, 'base64url'),
      code_challenge_method: 'S256',
    }))
      location.searchParams.set(key, value);
    return {
      location: location.href,
      cookie: this.write(origin, sealer.seal(purpose, JSON.stringify(begun))),
    };
  }

  /** Deletes the cookie, since a code is single-use. */
  expiredCookie(origin: string): string {
    return this.write(origin, '', '; Max-Age=0');
  }

  async end(query: URLSearchParams, cookies: string, origin: string): Promise<SignOnResult> {
    const begun = this.begun(cookies);
    const signOn = begun && this.find(begun.name);
    const code = query.get('code');
    if (signOn === undefined || query.get('state') !== begun?.state)
      throw new Failure(
        'denied',
        'foreign-sign-on',
        'This sign-on was not started in this browser, or has expired. Log in again',
      );
    // RFC 9207: one provider's code must not be sent to another provider.
    if ((query.get('iss') ?? signOn.issuer) !== signOn.issuer)
      throw unusable('the response names another issuer');
    if (code === null)
      throw unusable(`it refused the login with ${errorIn(Object.fromEntries(query))}`);
    const form = { code, redirect_uri: backTo(origin), code_verifier: begun.verifier };
    const { access_token: accessToken, id_token: idToken } = await this.exchange(signOn, form);
    if (typeof accessToken !== 'string') throw unusable('it returned no access token');
    const { sessionKey } = begun;
    // Without this scope the flow is plain OAuth 2.0, which has no ID token.
    if (!scopeOf(signOn).split(' ').includes('openid'))
      return { signOn, sessionKey, bearer: accessToken };
    if (typeof idToken !== 'string') throw unusable('it returned no ID token');
    const tokens = { ...signOn, nonce: begun.nonce, idToken, accessToken };
    return { signOn, sessionKey, bearer: await this.options.identity.signOn(tokens) };
  }

  private async exchange(
    { issuer, clientId, clientSecret }: SignOn,
    grant: Record<string, string>,
  ): Promise<Record<string, unknown>> {
    const { clock } = this.options;
    const { token_endpoint: endpoint, token_endpoint_auth_methods_supported: methods } =
      await discover(clock, issuer);
    if (typeof endpoint !== 'string') throw unusable('it publishes no token_endpoint');
    const form: Record<string, string> = {
      ...grant,
      grant_type: 'authorization_code',
      client_id: clientId,
    };
    const headers: Record<string, string> = {};
    if (clientSecret !== undefined) {
      if (Array.isArray(methods) && !methods.includes('client_secret_basic'))
        form.client_secret = clientSecret;
      else
        headers.authorization = `Basic ${btoa([clientId, clientSecret].map(encodeURIComponent).join(':'))}`;
    }
    const { status, body = {} } = await requestFromProvider(clock, endpoint, { headers, form });
    if (status !== 200) throw unusable(`its token endpoint answered ${status} ${errorIn(body)}`);
    return body;
  }

  private find(name: string): SignOn | undefined {
    const signOns = this.options.signOns();
    return Object.hasOwn(signOns, name) ? signOns[name] : undefined;
  }

  /** `Strict` would withhold the cookie on the redirect back from the provider. */
  private write(origin: string, value: string, more = ''): string {
    const secure = origin.startsWith('https:') ? '; Secure' : '';
    return `${this.cookie}=${value}; Path=/sign-on; HttpOnly; SameSite=Lax${secure}${more}`;
  }

  private begun(cookies: string): Begun | undefined {
    const encrypted = cookieIn(cookies, this.cookie);
    if (encrypted === undefined) return undefined;
    try {
      const begun: unknown = JSON.parse(this.options.sealer.open(purpose, encrypted));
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

const scopeOf = ({ scope = 'openid profile email' }: SignOn): string => scope;

const errorIn = ({ error, error_description }: Record<string, unknown>): string =>
  [error, error_description].filter(Boolean).join(': ').slice(0, 300);

const backTo = (origin: string): string => `${origin}/sign-on/back`;

const unusable = (why: string): Failure =>
  new Failure(
    'unreachable',
    'sign-on-unusable',
    `Single sign-on failed at the provider: ${why}. Compare single-sign-on.yaml with the client's registration there`,
  );
