/** Revocation records, in the database and in memory for token validation. */

import type { Kysely, Transaction } from 'kysely';
import { type Clock, type Random, randomUuid } from '#common';
import type { Fact } from '../facts/facts.ts';
import type { IdentityTables } from '../tables.ts';
import type { TokenClaims } from './claims.ts';

export type Revocation =
  | { readonly auditId: string }
  | { readonly auditChainId: string }
  | { readonly userId: string; readonly issuedBeforeUs: number };

/** A token's time of issue is at least this much later than its user's cutoff. */
export const afterCutoffUs = 1_000;

export class Revocations {
  private auditIds = new Set<string>();
  private chainIds = new Set<string>();
  private userCutoffsUs = new Map<string, number>();

  async reload(db: Kysely<IdentityTables>, clock: Clock): Promise<void> {
    const rows = await db
      .selectFrom('identity_revocation')
      .selectAll()
      .where('forget_at_us', '>', clock.earliestUs())
      .execute();
    this.auditIds = new Set();
    this.chainIds = new Set();
    this.userCutoffsUs = new Map();
    for (const row of rows) this.remember(row);
  }

  /** Also deletes the records whose tokens have all expired. */
  async add(
    transaction: Transaction<IdentityTables>,
    revocation: Revocation,
    when: { readonly clock: Clock; readonly tokenLifetimeS: number; readonly random: Random },
  ): Promise<void> {
    const cutoffUs = 'userId' in revocation ? revocation.issuedBeforeUs : null;
    await transaction
      .deleteFrom('identity_revocation')
      .where('forget_at_us', '<=', when.clock.earliestUs())
      .execute();
    await transaction
      .insertInto('identity_revocation')
      .values({
        id: randomUuid(when.random),
        audit_id: 'auditId' in revocation ? revocation.auditId : null,
        audit_chain_id: 'auditChainId' in revocation ? revocation.auditChainId : null,
        user_id: 'userId' in revocation ? revocation.userId : null,
        issued_before_us: cutoffUs,
        // An extra minute allows for clock skew between control planes.
        forget_at_us:
          Math.max(when.clock.latestUs(), cutoffUs ?? 0) + (when.tokenLifetimeS + 60) * 1e6,
      })
      .execute();
  }

  /** The time of issue for a new token. A cutoff is in the future if the clock was set back. */
  issueTimeUs(userId: string, clock: Clock): number {
    const cutoffUs = this.userCutoffsUs.get(userId);
    return Math.max(clock.latestUs(), cutoffUs === undefined ? 0 : cutoffUs + afterCutoffUs);
  }

  covers(claims: Pick<TokenClaims, 'userId' | 'auditIds' | 'issuedAtUs'>): boolean {
    const [auditId, chainId] = claims.auditIds;
    if (this.auditIds.has(auditId) || this.chainIds.has(chainId)) return true;
    const cutoffUs = this.userCutoffsUs.get(claims.userId);
    return cutoffUs !== undefined && claims.issuedAtUs <= cutoffUs;
  }

  remember(row: Fact<'revocation'>): void {
    if (row.audit_id !== null) this.auditIds.add(row.audit_id);
    if (row.audit_chain_id !== null) this.chainIds.add(row.audit_chain_id);
    if (row.user_id !== null && row.issued_before_us !== null) {
      const known = this.userCutoffsUs.get(row.user_id) ?? 0;
      this.userCutoffsUs.set(row.user_id, Math.max(known, row.issued_before_us));
    }
  }
}
