/** Issues and validates signed tokens and delegation tokens. */

import type { Contexts } from '../contexts.ts';
import type { IdentityCore } from '../core.ts';
import type { ContextQuery } from '../rules/context.ts';
import { credentialVersionOf, type TokenClaims } from './claims.ts';
import { DelegationTokens } from './delegation-tokens.ts';
import { infoOf, SignedTokens, type TokenInfo } from './signed-tokens.ts';

export interface IssueRequest extends ContextQuery {
  readonly cutoffUs: number;
  readonly methods: readonly string[];
  /** For a token exchange: the new token inherits the parent's expiry and audit chain. */
  readonly parent?: { readonly auditIds: readonly [string, string]; readonly expiresAtUs: number };
}

export class Tokens {
  private readonly core: IdentityCore;
  private readonly contexts: Contexts;
  readonly lent: DelegationTokens;
  private readonly signed: SignedTokens;

  constructor(core: IdentityCore, contexts: Contexts) {
    this.core = core;
    this.contexts = contexts;
    this.lent = new DelegationTokens(core, contexts);
    this.signed = new SignedTokens({
      contexts,
      clock: core.clock,
      revocations: core.revocations,
      verify: (token) => core.keyring.verify(token),
      hasKey: (kid) => core.keyring.has(kid),
      verifiedMax: core.settings.verifiedTokensMax,
    });
  }

  async issue(request: IssueRequest): Promise<{ token: string; info: TokenInfo } | undefined> {
    const context = await this.contexts.resolve(request);
    if (context === undefined) return undefined;
    const nowUs = this.core.clock.latestUs();
    const auditId = this.core.random.bytes(16).toString('base64url');
    const ends = [request.parent?.expiresAtUs, context.expiresAtUs];
    const latestUs = nowUs + this.core.settings.tokenLifetimeS * 1e6;
    const claims: TokenClaims = {
      userId: request.userId,
      scope: request.scope,
      methods: request.methods,
      ...credentialVersionOf(request),
      auditIds: [auditId, request.parent?.auditIds[1] ?? auditId],
      issuedAtUs: this.core.revocations.issueTimeUs(request.userId, this.core.clock),
      // A token never outlives its parent token, application credential or trust.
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

  /** Undefined for an invalid token. `graceS` accepts a recently expired one, for long work. */
  async validate(token: string, graceS = 0): Promise<TokenInfo | undefined> {
    if (this.lent.isOne(token)) return this.lent.validate(token);
    return this.signed.validate(token, graceS);
  }
}
