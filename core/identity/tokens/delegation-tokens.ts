/**
 * Delegation tokens, with which a service acts for a user after the request has ended. The service
 * stores a delegation, which has no secrets, and exchanges it for a token when needed.
 *
 * Such a token is valid only in this process, has only roles that the user delegated and still
 * holds, and ends with the login's application credential, trust or password.
 */
import { createHmac } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { upToEntries } from '#common/memory/cache-limit';
import {
  type AuthorizationSnapshot,
  parseAuthorizationSnapshot,
} from '../authorization-snapshot.ts';
import type { Contexts } from '../contexts.ts';
import type { IdentityCore } from '../core.ts';
import { credentialVersionOf } from './claims.ts';
import { delegationTokenPrefix, type TokenInfo } from './signed-tokens.ts';

interface Lent {
  readonly standing: AuthorizationSnapshot;
  readonly auditId: string;
  readonly issuedAtUs: number;
  readonly expiresAtUs: number;
}

const method = 'delegation';
const memberRoles = ['member', 'reader'];

/** Whether the token was obtained on a user's behalf, and so must not create credentials. */
export const isActingForUser = ({ methods }: Pick<TokenInfo, 'methods'>): boolean =>
  methods.includes('ec2credential') || methods.includes(method);

export class DelegationTokens {
  private readonly core: IdentityCore;
  private readonly contexts: Contexts;
  private readonly secret: Buffer;
  private readonly lent: LRUCache<string, Lent>;

  constructor(core: IdentityCore, contexts: Contexts) {
    this.core = core;
    this.contexts = contexts;
    this.secret = core.random.bytes(32);
    this.lent = new LRUCache(upToEntries(core.settings.contextsMax));
  }

  /** Reuses one token per delegation, so frequent calls are cheap. */
  async tokenOf(delegation: string): Promise<string | undefined> {
    const authorization = parseAuthorizationSnapshot(delegation);
    const digest = createHmac('sha256', this.secret).update(delegation).digest('base64url');
    const token = delegationTokenPrefix + digest;
    const nowUs = this.core.clock.latestUs();
    const { applicationCredentialId, trustId } = authorization;
    // Read first, so that a cutoff after the check below covers this token.
    const issuedAtUs = this.core.revocations.issueTimeUs(authorization.userId, this.core.clock);
    // A password change ends password logins, but not application credentials or trusts.
    const outlivesPassword = applicationCredentialId !== undefined || trustId !== undefined;
    if (!outlivesPassword && (await this.isCutOff(authorization))) return undefined;
    const { cutoffUs: _, ...withoutCutoff } = authorization;
    this.lent.set(token, {
      standing: outlivesPassword ? withoutCutoff : authorization,
      auditId: digest.slice(0, 22),
      issuedAtUs,
      expiresAtUs: nowUs + this.core.settings.tokenLifetimeS * 1e6,
    });
    return (await this.validate(token)) === undefined ? undefined : token;
  }

  isOne(token: string): boolean {
    return token.startsWith(delegationTokenPrefix);
  }

  async validate(token: string): Promise<TokenInfo | undefined> {
    const lent = this.lent.get(token);
    if (lent === undefined || lent.expiresAtUs <= this.core.clock.latestUs()) return undefined;
    const { standing, issuedAtUs, auditId } = lent;
    const auditIds = [auditId, auditId] as const;
    if (this.core.revocations.covers({ userId: standing.userId, auditIds, issuedAtUs }))
      return undefined;
    const context = await this.contexts.resolve(standing);
    if (context === undefined) return undefined;
    // Roles that the user has gained since were not delegated.
    const roles = context.roles.filter(
      ({ id, name }) =>
        standing.roleIds.includes(id) && (!standing.asMember || memberRoles.includes(name)),
    );
    if (roles.length === 0 && standing.roleIds.length > 0) return undefined;
    return {
      ...context,
      ...credentialVersionOf(standing),
      roles,
      auditIds,
      issuedAtUs,
      methods: [method],
      expiresAtUs: Math.min(lent.expiresAtUs, context.expiresAtUs ?? Number.POSITIVE_INFINITY),
      federated: standing.federated,
    };
  }

  /** `validate` can skip this: revocation records outlive delegation tokens. */
  private async isCutOff({ userId, issuedAtUs }: AuthorizationSnapshot): Promise<boolean> {
    const cutoff = await this.core.db
      .selectFrom('identity_user_cutoff')
      .select('user_id')
      .where('user_id', '=', userId)
      .where('issued_before_us', '>=', issuedAtUs)
      .executeTakeFirst();
    return cutoff !== undefined;
  }
}
