/** Validates signed tokens: the signature (cached), expiry, revocations and the context. */
import { LRUCache } from 'lru-cache';
import { type Clock, isInFuture } from '#common';
import { upToEntries } from '#common/memory/cache-limit';
import type { Context, Resolver } from '../rules/context.ts';
import {
  type CredentialVersion,
  credentialVersionOf,
  type FederatedClaims,
  keyIdOf,
  type TokenClaims,
} from './claims.ts';
import type { Revocations } from './revocations.ts';

export interface TokenInfo extends Context, CredentialVersion {
  readonly methods: readonly string[];
  readonly auditIds: readonly [string, string];
  readonly issuedAtUs: number;
  readonly expiresAtUs: number;
  readonly federated: FederatedClaims | undefined;
}

export interface SignedTokensParts {
  /** Checks the signature, but not the expiry. */
  readonly verify: (token: string) => Promise<TokenClaims | undefined>;
  /** False once the signing key is deleted. */
  readonly hasKey: (kid: string) => boolean;
  readonly revocations: Revocations;
  readonly contexts: Resolver;
  readonly clock: Clock;
  readonly verifiedMax: number;
}

export const delegationTokenPrefix = 'lent.';

export class SignedTokens {
  private readonly parts: SignedTokensParts;
  /** Only tokens with a valid signature are cached, so forgeries cannot evict them. */
  private readonly verified: LRUCache<string, { claims: TokenClaims; kid: string }> | undefined;

  constructor(parts: SignedTokensParts) {
    this.parts = parts;
    const max = parts.verifiedMax;
    this.verified = max === 0 ? undefined : new LRUCache(upToEntries(max));
  }

  async validate(token: string, graceS = 0): Promise<TokenInfo | undefined> {
    const { clock, revocations, contexts, hasKey } = this.parts;
    const known = this.verified?.get(token);
    const claims = known && hasKey(known.kid) ? known.claims : await this.verify(token);
    if (claims === undefined) return undefined;
    const endUs = claims.expiresAtUs + graceS * 1e6;
    if (endUs <= clock.latestUs() || revocations.covers(claims)) return undefined;
    // A token that was issued while the clock was ahead would outlive its lifetime and escape later
    // cutoffs. A cutoff in the future gets no tolerance, because the next cutoff is only slightly
    // later.
    const { issuedAtUs, userId } = claims;
    if (isInFuture(clock, issuedAtUs) && issuedAtUs > revocations.issueTimeUs(userId, clock))
      return undefined;
    const context = await contexts.resolve(claims);
    return context === undefined ? undefined : infoOf(claims, context);
  }

  private async verify(token: string): Promise<TokenClaims | undefined> {
    const claims = await this.parts.verify(token);
    const kid = claims && keyIdOf(token);
    if (claims !== undefined && kid !== undefined) this.verified?.set(token, { claims, kid });
    return claims;
  }
}

export function infoOf(claims: TokenClaims, context: Context): TokenInfo {
  const { methods, auditIds, issuedAtUs, expiresAtUs, federated } = claims;
  const version = credentialVersionOf(claims);
  return { ...context, ...version, methods, auditIds, issuedAtUs, expiresAtUs, federated };
}
