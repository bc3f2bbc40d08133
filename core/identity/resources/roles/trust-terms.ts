/** The schema of a trust, and the limits on redelegation. */

import Type, { type Static } from 'typebox';
import type { Db, IdentityCore } from '../../core.ts';
import type { Fact } from '../../facts/facts.ts';
import { factsIn } from '../../facts/stored-facts.ts';
import { badRequest, forbidden } from '../../failures.ts';
import { redelegationChainOf, roleIdsOf } from '../../rules/trusts.ts';
import type { TrustRow } from '../../tables.ts';
import * as fields from '../fields.ts';

export const trustSchema = Type.Object({
  trustor_user_id: Type.String({ minLength: 1, maxLength: 64 }),
  trustee_user_id: Type.String({ minLength: 1, maxLength: 64 }),
  impersonation: Type.Boolean(),
  project_id: Type.Optional(fields.nullable(fields.id)),
  remaining_uses: Type.Optional(fields.nullable(Type.Integer({ minimum: 1 }))),
  expires_at: Type.Optional(fields.nullable(Type.String({ maxLength: 64 }))),
  allow_redelegation: Type.Optional(fields.nullable(Type.Boolean())),
  redelegation_count: Type.Optional(fields.nullable(Type.Integer({ minimum: 0 }))),
  roles: Type.Optional(
    Type.Array(
      Type.Object(
        { id: Type.Optional(fields.id), name: Type.Optional(fields.name) },
        { additionalProperties: false, minProperties: 1, maxProperties: 1 },
      ),
      { maxItems: 100 },
    ),
  ),
});
export type TrustInput = Static<typeof trustSchema>;

type Terms = Pick<TrustRow, 'expires_at_us' | 'remaining_uses' | 'redelegation_count'>;

export async function termsOf(
  core: IdentityCore,
  trust: TrustInput,
  parent: Fact<'trust'> | undefined,
  roleIds: readonly string[],
  db: Db,
): Promise<Terms> {
  const max = core.settings.redelegationsMax;
  const requested = trust.redelegation_count ?? undefined;
  const redelegatable = trust.allow_redelegation === true && requested !== 0;
  const uses = trust.remaining_uses ?? null;
  if (redelegatable && requested !== undefined && requested > max)
    throw forbidden(`Requested redelegation depth of ${requested} is greater than allowed ${max}`);
  if (redelegatable && uses !== null)
    throw badRequest('remaining_uses must not be set if redelegation is allowed');
  const malformed = 'The specified expiration time is not in the expected format.';
  const expiresUs = fields.expiryIn(trust.expires_at, core.clock, malformed);
  if (parent === undefined) {
    const count = redelegatable ? (requested ?? max) : 0;
    return { expires_at_us: expiresUs, remaining_uses: uses, redelegation_count: count };
  }
  const left = parent.redelegation_count - 1;
  if (redelegatable && requested !== undefined && requested !== left)
    throw forbidden(
      'Modifying "redelegation_count" upon redelegation is forbidden. Omitting this parameter is advised.',
    );
  const chain = await redelegationChainOf(factsIn(db), parent);
  for (const above of chain) refuseBeyond(above, { trust, expiresUs, roleIds, max });
  return {
    expires_at_us: expiresUs ?? earliest(chain),
    remaining_uses: null,
    redelegation_count: redelegatable ? left : 0,
  };
}

const earliest = (chain: readonly Fact<'trust'>[]): number | null =>
  chain.reduce<number | null>((least, { expires_at_us: us }) => {
    if (us === null) return least;
    return least === null ? us : Math.min(least, us);
  }, null);

interface Beyond {
  readonly trust: TrustInput;
  readonly expiresUs: number | null;
  readonly roleIds: readonly string[];
  readonly max: number;
}

/** A redelegated trust cannot exceed its parent's expiry, roles, depth or impersonation. */
function refuseBeyond(above: Fact<'trust'>, { trust, expiresUs, roleIds, max }: Beyond): void {
  const depth = above.redelegation_count;
  if (depth <= 0 || depth > max)
    throw forbidden(`Remaining redelegation depth of ${depth} out of allowed range of [0..${max}]`);
  if ((trust.remaining_uses ?? null) !== null)
    throw forbidden(
      `Field "remaining_uses" is set to ${trust.remaining_uses} while it must not be set in order to redelegate a trust`,
    );
  if (expiresUs !== null && above.expires_at_us !== null && above.expires_at_us < expiresUs)
    throw forbidden('Requested expiration time is more than redelegated trust can provide');
  const parentRoleIds = roleIdsOf(above);
  if (!roleIds.every((id) => parentRoleIds.includes(id)))
    throw forbidden('Some of requested roles are not in redelegated trust');
  if (above.impersonation === 0 && trust.impersonation)
    throw forbidden(
      `Impersonation is not allowed because redelegated trust does not specify impersonation. Redelegated trust id: ${above.id}`,
    );
}
