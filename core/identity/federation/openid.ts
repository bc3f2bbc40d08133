/**
 * Gets a user's claims from an OpenID Connect provider.
 *
 * An API client presents an access token. A JWT of the provider is verified with its keys, and must
 * be meant for this cloud. Any other token is sent to the provider's userinfo endpoint, which does
 * not tell the token's audience, so such a token needs the audience `*`.
 *
 * The dashboard has an ID token as well. `signOn` verifies the ID token and returns a ticket, which
 * the dashboard presents in place of an access token. Both kinds of login thus pass the same route,
 * with its rate limit and audit record.
 */
import type { JSONWebKeySet, JWTVerifyGetKey, JWTVerifyOptions } from 'jose';
import { LRUCache } from 'lru-cache';
import { type Clock, Failure, isFailure, type Random, randomHex } from '#common';
import type { Json } from '../json-object.ts';
import { discover, getJson, providerFailure, requestFromProvider } from './provider-requests.ts';

export type Claims = Json;

/** The result of an authorization code flow, and what it must match. */
export interface SignOnTokens {
  readonly issuer: string;
  readonly clientId: string;
  readonly clientSecret?: string;
  readonly nonce: string;
  readonly idToken: string;
  readonly accessToken: string;
}

interface VerifyOptions {
  readonly refreshMs: number;
  readonly secret?: string | undefined;
  readonly discoveryUrl?: string;
}

interface Client {
  readonly discoveryUrl: string;
  readonly clientId: string;
}

interface Provider {
  readonly issuer: string;
  readonly keys: JSONWebKeySet;
  readonly userinfoUrl: string | undefined;
  readonly fetchedAtMs: number;
}

const keepMs = 3_600_000;
/** Anyone can present a token with an unknown key, so key refreshes are rate-limited. */
const refreshMsMin = 10_000;
const clockToleranceS = 60;
const tokenCharactersMax = 16_384;
const anyAudience = '*';
const ticketPrefix = 'sign-on.';

/** The reason goes to the log; the client gets Keystone's plain 401. */
export const loginRefused = (reason: string): Failure =>
  new Failure('denied', 'federation-refused', reason);

export class OpenIdProviders {
  private readonly clock: Clock;
  private readonly random: Random;
  private readonly known = new LRUCache<string, Provider>({ max: 100 });
  /** Each ticket is used once, and never leaves this process. */
  private readonly tickets = new LRUCache<string, Claims>({ max: 256 });

  constructor(clock: Clock, random: Random) {
    this.clock = clock;
    this.random = random;
  }

  /** Validates the ID token (OpenID Connect Core §3.1.3.7); returns a ticket for its claims. */
  async signOn(tokens: SignOnTokens): Promise<string> {
    const { issuer, clientId, accessToken } = tokens;
    const id = await this.verify(
      tokens.idToken,
      { issuer, audience: clientId, requiredClaims: ['sub', 'exp', 'iat'] },
      { refreshMs: 0, secret: tokens.clientSecret },
    );
    if (id.nonce !== tokens.nonce)
      throw loginRefused('The nonce of the ID token belongs to another login. Log in again');
    if ((id.azp ?? clientId) !== clientId)
      throw loginRefused(
        'The ID token was issued to another client (azp). Check clientId in single-sign-on.yaml',
      );
    // Keycloak puts roles only into the access token. An access token that cannot be verified is
    // ignored.
    const access = await this.verify(accessToken, { issuer, subject: String(id.sub) }).catch(
      (error: unknown) => {
        if (!isFailure(error, 'denied')) throw error;
        return {};
      },
    );
    const ticket = `${ticketPrefix}${randomHex(this.random, 32)}`;
    this.tickets.set(ticket, { ...access, ...(await this.withUserinfo(id, accessToken)) });
    return ticket;
  }

  /**
   * Accepts a ticket or an access token. An access token must name one of its issuer's audiences.
   */
  async claimsOf(
    token: string,
    issuers: readonly string[],
    audiencesOf: (issuer: string) => readonly string[],
  ): Promise<Claims> {
    if (token.length > tokenCharactersMax)
      throw loginRefused(
        `The access token exceeds ${tokenCharactersMax} characters. Have the provider include fewer claims`,
      );
    if (token.startsWith(ticketPrefix)) return this.redeem(token, issuers);
    const issuer = (await unverified(token))?.iss;
    if (typeof issuer === 'string' && issuers.includes(issuer))
      return checkAudience(await this.verify(token, { issuer }), audiencesOf(issuer));
    const open = issuers.filter((iss) => audiencesOf(iss).includes(anyAudience));
    if (open.length === 0)
      throw loginRefused(
        "The access token is no JWT of the provider's issuer, so its audience cannot be verified. Present such a JWT, for example the ID token",
      );
    for (const iss of open) {
      const claims = await this.userinfo(token, iss);
      if (claims !== undefined) return { ...claims, iss };
    }
    throw loginRefused(
      "No userinfo endpoint accepts the access token. Get a new one with the scope openid, and check the identity provider's remote IDs",
    );
  }

  /** For STS: a JWT that the provider of one of the clients has issued to that client. */
  async verifyFor<C extends Client>(token: string, clients: readonly C[]) {
    const { aud, azp } = (token.length <= tokenCharactersMax && (await unverified(token))) || {};
    let failure: unknown = loginRefused(
      `The token is no JWT of up to ${tokenCharactersMax} characters, or neither its aud nor its azp is a configured client ID`,
    );
    for (const client of clients.filter(({ clientId }) => [aud, azp].flat().includes(clientId))) {
      const { discoveryUrl } = client;
      try {
        const { issuer } = await this.provider('', keepMs, discoveryUrl);
        const options = { refreshMs: refreshMsMin, discoveryUrl };
        return { client, claims: await this.verify(token, { issuer }, options) };
      } catch (error) {
        // Several providers may know the same client ID.
        failure = error;
      }
    }
    throw failure;
  }

  /** Adds the userinfo claims, if the endpoint accepts the token. Tickets already have them. */
  async withUserinfo(claims: Claims, token: string): Promise<Claims> {
    if (token.startsWith(ticketPrefix)) return claims;
    const info = await this.userinfo(token, String(claims.iss));
    if (info !== undefined && info.sub !== claims.sub)
      throw loginRefused(
        "Userinfo names another subject than the token. Check the provider's configuration of this client",
      );
    return { ...info, ...claims };
  }

  private redeem(ticket: string, issuers: readonly string[]): Claims {
    const claims = this.tickets.get(ticket);
    this.tickets.delete(ticket);
    if (claims === undefined)
      throw loginRefused('The sign-on ticket is unknown or used. Log in again');
    if (!issuers.includes(String(claims.iss)))
      throw loginRefused(
        `The issuer ${claims.iss} is not a remote ID of this identity provider. Add it with: openstack identity provider set --remote-id`,
      );
    return claims;
  }

  private async verify(
    token: string,
    expected: JWTVerifyOptions & { readonly issuer: string },
    { refreshMs, secret, discoveryUrl }: VerifyOptions = { refreshMs: refreshMsMin },
  ): Promise<Claims> {
    const { createLocalJWKSet, jwtVerify, errors } = await import('jose');
    const withKeys = async (ageMsMax: number): Promise<Claims> => {
      // A key set yields public keys only, so no published key can serve as an HMAC secret.
      const keyOf: JWTVerifyGetKey = async (header) =>
        secret !== undefined && header.alg.startsWith('HS')
          ? Buffer.from(secret)
          : createLocalJWKSet((await this.provider(expected.issuer, ageMsMax, discoveryUrl)).keys)(
              header,
            );
      const currentDate = new Date(this.clock.nowUs() / 1000);
      const options = {
        requiredClaims: ['sub', 'exp'],
        clockTolerance: clockToleranceS,
        currentDate,
        ...expected,
      };
      return (await jwtVerify(token, keyOf, options)).payload;
    };
    try {
      return await withKeys(keepMs).catch((error: unknown) => {
        const mayBeNewKey =
          error instanceof errors.JWKSNoMatchingKey ||
          error instanceof errors.JWSSignatureVerificationFailed;
        if (!mayBeNewKey) throw error;
        return withKeys(refreshMs);
      });
    } catch (error) {
      if (!(error instanceof errors.JOSEError)) throw error;
      throw loginRefused(
        `A token of ${expected.issuer} is invalid: ${error.message}. Check the client's configuration and the clocks of both machines`,
      );
    }
  }

  private async userinfo(token: string, issuer: string): Promise<Claims | undefined> {
    const { userinfoUrl } = await this.provider(issuer, keepMs);
    if (userinfoUrl === undefined) return undefined;
    const headers = { authorization: `Bearer ${token}` };
    const { status, body, text } = await requestFromProvider(this.clock, userinfoUrl, { headers });
    // A signed response came over the same authenticated connection as a plain response would.
    return status === 200 ? (body ?? unverified(text)) : undefined;
  }

  /** With `discoveryUrl`, the document there names the issuer, which may be another host. */
  private async provider(
    issuer: string,
    ageMsMax: number,
    discoveryUrl?: string,
  ): Promise<Provider> {
    const nowMs = this.clock.monotonicMs();
    const known = this.known.get(discoveryUrl ?? issuer);
    if (known !== undefined && nowMs - known.fetchedAtMs < ageMsMax) return known;
    const request = { isPlainAllowed: discoveryUrl?.startsWith('http:') === true };
    const metadata = await (discoveryUrl === undefined
      ? discover(this.clock, issuer)
      : getJson(this.clock, discoveryUrl, request));
    const { jwks_uri: keysUrl, userinfo_endpoint: userinfo } = metadata;
    // A provider that signs with the client secret may publish no keys.
    const { keys = [] } =
      typeof keysUrl === 'string' ? await getJson(this.clock, keysUrl, request) : {};
    if (!Array.isArray(keys))
      throw providerFailure(issuer, 'its jwks_uri is not a JSON Web Key Set. Check the issuer URL');
    const provider: Provider = {
      issuer: String(metadata.issuer),
      keys: { keys },
      userinfoUrl: typeof userinfo === 'string' ? userinfo : undefined,
      fetchedAtMs: nowMs,
    };
    this.known.set(discoveryUrl ?? issuer, provider);
    return provider;
  }
}

/** Keycloak names the client only in `azp`, and tokens after RFC 9068 in `client_id`. */
function checkAudience(claims: Claims, audiences: readonly string[]): Claims {
  const named = [claims.aud, claims.azp, claims.client_id]
    .flat()
    .filter((one) => typeof one === 'string');
  if (audiences.some((one) => one === anyAudience || named.includes(one))) return claims;
  throw loginRefused(
    `The access token is for another application: ${JSON.stringify([...new Set(named)])}. Get one for the client in single-sign-on.yaml, or list the application in identity.federationAudience`,
  );
}

/** The payload of a JWT, without any check; undefined for other text. */
async function unverified(token: string): Promise<Claims | undefined> {
  const { decodeJwt, errors } = await import('jose');
  try {
    return decodeJwt(token);
  } catch (error) {
    if (error instanceof errors.JWTInvalid) return undefined;
    throw error;
  }
}
