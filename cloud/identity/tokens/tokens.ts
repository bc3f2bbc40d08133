/** Issues and validates tokens, signed and lent ones. */

import type { Contexts } from '../contexts.ts';
import type { IdentityCore } from '../core.ts';
import type { FederatedClaims, TokenClaims, TokenScope } from './claims.ts';
import { LentTokens } from './lent-tokens.ts';
import { infoOf, SignedTokens, type TokenInfo } from './signed-tokens.ts';

export interface IssueRequest {
  readonly userId: string;
  readonly scope: TokenScope;
  readonly methods: readonly string[];
  readonly applicationCredentialId?: string;
  readonly trustId?: string;
  readonly federated?: FederatedClaims;
  /** No later than this, whatever else. */
  readonly expiresAtUsMax?: number;
  /** The token this one is made from: it lives no longer, and goes when the chain is revoked. */
  readonly parent?: { readonly auditIds: readonly [string, string]; readonly expiresAtUs: number };
}

export class Tokens {
  private readonly core: IdentityCore;
  private readonly contexts: Contexts;
  /** Those that services of this process have, to act for users. */
  readonly lent: LentTokens;
  private readonly signed: SignedTokens;

  constructor(core: IdentityCore, contexts: Contexts) {
    this.core = core;
    this.contexts = contexts;
    this.lent = new LentTokens(core, contexts);
    this.signed = new SignedTokens({
      contexts,
      clock: core.clock,
      revocations: core.revocations,
      verify: (token) => core.keyring.verify(token),
      verifiedMax: core.settings.verifiedTokensMax,
    });
  }

  /** Nothing when the user may not have this scope. */
  async issue(request: IssueRequest): Promise<{ token: string; info: TokenInfo } | undefined> {
    const context = await this.contexts.resolve(request);
    if (context === undefined) return undefined;
    const nowUs = this.core.clock.nowUs();
    const auditId = this.core.random.bytes(16).toString('base64url');
    const ends = [request.parent?.expiresAtUs, context.expiresAtUs, request.expiresAtUsMax];
    const latestUs = nowUs + this.core.settings.tokenLifetimeS * 1e6;
    const claims: TokenClaims = {
      userId: request.userId,
      scope: request.scope,
      methods: request.methods,
      auditIds: [auditId, request.parent?.auditIds[1] ?? auditId],
      issuedAtUs: nowUs,
      // Not longer than what it is made from: a token, an application credential, a trust.
      expiresAtUs: Math.min(latestUs, ...ends.filter((us) => us !== undefined)),
      ...(request.applicationCredentialId === undefined
        ? {}
        : { applicationCredentialId: request.applicationCredentialId }),
      ...(request.trustId === undefined ? {} : { trustId: request.trustId }),
      ...(request.federated === undefined ? {} : { federated: request.federated }),
    };
    const token = await this.core.keyring.sign(claims);
    return { token, info: infoOf(claims, context) };
  }

  /**
   * What a token stands for; nothing when it is forged, expired, revoked, or its user or scope is gone. `graceS` is for
   * services at work on something that took longer than their caller's token lived.
   */
  async validate(token: string, graceS = 0): Promise<TokenInfo | undefined> {
    if (this.lent.isOne(token)) return this.lent.validate(token);
    return this.signed.validate(token, graceS);
  }
}
