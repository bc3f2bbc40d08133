/**
 * How a service of this cloud acts for a user when the user's request has long ended: it keeps a delegation (a text without
 * secrets: who, where, with which roles, proven by what) and has it turned into a token whenever there is work to do.
 *
 * Such a token is good in this process only, so none can be carried away. It opens no more than the user gave and still has,
 * and ends with the credential that the user had logged in with: the application credential, the trust, or the password.
 */
import { createHmac } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import type { Contexts } from '../contexts.ts';
import type { IdentityCore } from '../core.ts';
import { readStanding, type Standing } from '../standing.ts';
import { lentPrefix, type TokenInfo } from './signed-tokens.ts';

interface Lent {
  readonly standing: Standing;
  readonly auditId: string;
  readonly issuedAtUs: number;
  readonly expiresAtUs: number;
}

const method = 'delegation';
const memberRoles = ['member', 'reader'];

/** Whether a token was got by something that stands in for its user, and so must not turn into anything that lasts longer. */
export const isStandIn = ({ methods }: Pick<TokenInfo, 'methods'>): boolean =>
  methods.includes('ec2credential') || methods.includes(method);

export class LentTokens {
  private readonly core: IdentityCore;
  private readonly contexts: Contexts;
  private readonly secret: Buffer;
  private readonly lent: LRUCache<string, Lent>;

  constructor(core: IdentityCore, contexts: Contexts) {
    this.core = core;
    this.contexts = contexts;
    this.secret = core.random.bytes(32);
    this.lent = new LRUCache({ max: core.settings.contextsMax });
  }

  /** One delegation has one token at a time, so asking often costs nothing. */
  async tokenOf(delegation: string): Promise<string | undefined> {
    const standing = readStanding(delegation);
    const digest = createHmac('sha256', this.secret).update(delegation).digest('base64url');
    const token = lentPrefix + digest;
    const nowUs = this.core.clock.nowUs();
    const { applicationCredentialId, trustId } = standing;
    // A password that was changed ends what it was good for; other credentials outlive it, and what they are good for does, too.
    const outlivesPassword = applicationCredentialId !== undefined || trustId !== undefined;
    if (!outlivesPassword && (await this.isCutOff(standing))) return undefined;
    this.lent.set(token, {
      standing,
      auditId: digest.slice(0, 22),
      issuedAtUs: outlivesPassword ? nowUs : standing.issuedAtUs,
      expiresAtUs: nowUs + this.core.settings.tokenLifetimeS * 1e6,
    });
    return (await this.validate(token)) === undefined ? undefined : token;
  }

  isOne(token: string): boolean {
    return token.startsWith(lentPrefix);
  }

  async validate(token: string): Promise<TokenInfo | undefined> {
    const lent = this.lent.get(token);
    if (lent === undefined || lent.expiresAtUs <= this.core.clock.nowUs()) return undefined;
    const { standing, issuedAtUs, auditId } = lent;
    const auditIds = [auditId, auditId] as const;
    if (this.core.revocations.covers({ userId: standing.userId, auditIds, issuedAtUs }))
      return undefined;
    const context = await this.contexts.resolve(standing);
    if (context === undefined) return undefined;
    // Roles that the user got since were not given.
    const roles = context.roles.filter(
      ({ id, name }) =>
        standing.roleIds.includes(id) && (!standing.asMember || memberRoles.includes(name)),
    );
    if (roles.length === 0 && standing.roleIds.length > 0) return undefined;
    return {
      ...context,
      roles,
      auditIds,
      issuedAtUs,
      methods: [method],
      expiresAtUs: Math.min(lent.expiresAtUs, context.expiresAtUs ?? Number.POSITIVE_INFINITY),
      federated: standing.federated,
    };
  }

  /** `validate` need not ask: a revocation is remembered for longer than a lent token lives. */
  private async isCutOff({ userId, issuedAtUs }: Standing): Promise<boolean> {
    const cutoff = await this.core.db
      .selectFrom('identity_user_cutoff')
      .select('user_id')
      .where('user_id', '=', userId)
      .where('issued_before_us', '>=', issuedAtUs)
      .executeTakeFirst();
    return cutoff !== undefined;
  }
}
