/** The validity of trusts, and the roles that they delegate. */
import { type Fact, type Facts, findFact, idsIn } from '../facts/facts.ts';
import { effectiveRoles, expandImplied, type RoleRef } from './roles.ts';

type Trust = Fact<'trust'>;

export const roleIdsOf = (trust: Pick<Trust, 'role_ids'>): string[] => idsIn(trust.role_ids);

/** A trust and its redelegation ancestors, nearest first. */
export async function redelegationChainOf(facts: Facts, trust: Trust): Promise<Trust[]> {
  const chain = [trust];
  let aboveId = trust.redelegated_trust_id;
  // Redelegation depth is limited; this bound guards against a cycle in a damaged table.
  while (aboveId !== null && chain.length <= 100) {
    const above = await findFact(facts, 'trust', aboveId);
    if (above === undefined) break;
    chain.push(above);
    aboveId = above.redelegated_trust_id;
  }
  return chain;
}

/** Undefined if the trust is missing or expired, or its redelegation chain is no longer valid. */
export async function findUsableTrust(
  facts: Facts,
  id: string,
  nowUs: number,
): Promise<Trust | undefined> {
  const trust = await findFact(facts, 'trust', id);
  if (trust === undefined) return undefined;
  const chain = await redelegationChainOf(facts, trust);
  if (chain.some((one) => one.expires_at_us !== null && one.expires_at_us <= nowUs))
    return undefined;
  for (const above of chain.slice(1)) {
    const agent = await findFact(facts, 'user', above.trustee_user_id);
    if (agent?.enabled !== 1) return undefined;
  }
  return trust;
}

/** Includes domain-specific roles. */
export async function heldRoleIds(
  facts: Facts,
  who: { readonly userId: string; readonly projectId: string; readonly nowUs: number },
): Promise<ReadonlySet<string>> {
  const target = { type: 'project', id: who.projectId } as const;
  const also = { nowUs: who.nowUs, withDomainRoles: true };
  const roles = await effectiveRoles(facts, who.userId, target, also);
  return new Set(roles.map((role) => role.id));
}

/** Undefined if the original trustor has lost any of the trust's roles. */
export async function trustRoles(
  facts: Facts,
  trust: Trust,
  nowUs: number,
): Promise<readonly RoleRef[] | undefined> {
  if (trust.project_id === null) return [];
  const first = (await redelegationChainOf(facts, trust)).at(-1) ?? trust;
  const who = { userId: first.trustor_user_id, projectId: trust.project_id, nowUs };
  const held = await heldRoleIds(facts, who);
  const granted = roleIdsOf(trust);
  if (granted.length === 0 || !granted.every((id) => held.has(id))) return undefined;
  return expandImplied(facts, granted);
}
