/** Declarations and reference checks shared by firewall rules, policies and groups. */

import type { Actor } from '../caller.ts';
import type { NetworkCore, Tx } from '../core.ts';
import { fail } from '../failures.ts';
import { type Attributes, mutable, standardFields } from '../model/attributes.ts';
import { notFound } from '../model/not-found.ts';
import { flag, name } from '../model/readers.ts';
import { standardNames } from '../model/resource.ts';
import type { FirewallKinds } from './documents.ts';

type FirewallKind = keyof FirewallKinds;
type Shareable = FirewallKinds[FirewallKind];

const { tags: _, ...untagged } = standardFields(name);
export const commonAttributes: Attributes = { ...untagged, shared: mutable(flag, false) };

export const firewallResource = <K extends FirewallKind>(kind: K, collection: string) => ({
  ...standardNames(kind, `/v2.0/fwaas/${collection}`),
  indexed: {},
  alsoVisible: async () => [{ by: { shared: 'true' } }],
});

const relations = {
  firewall_rule: { noun: 'rule', usedBy: 'firewall_policy' },
  firewall_policy: { noun: 'policy', usedBy: 'firewall_group' },
  firewall_group: { noun: 'group', usedBy: 'firewall_rule' },
} as const;

const mayUse = (user: Shareable, used: Shareable): boolean =>
  used.shared ||
  (used.project_id === user.project_id && !('firewall_rules' in user && user.shared));

export async function checkReferences(
  core: NetworkCore,
  tx: Tx,
  {
    user,
    kind,
    ids,
    actor,
  }: { user: Shareable; kind: FirewallKind; ids: readonly string[]; actor: Actor },
): Promise<void> {
  const documents = await core.list(tx, kind, { ids });
  const { noun } = relations[kind];
  for (const id of ids) {
    const used = documents.find((one) => one.id === id);
    if (used !== undefined && mayUse(user, used)) continue;
    if (used === undefined || !(actor.isAdmin || used.project_id === actor.projectId))
      throw notFound(kind, id);
    throw fail(
      `firewall-${noun}-conflict`,
      `Firewall ${noun} ${id} is not shared, so neither another project nor a shared policy can use it. Share it first.`,
    );
  }
}

/** Refuses a deletion, or an update that stops sharing, that would break a reference. */
export async function refuseUsed(
  core: NetworkCore,
  tx: Tx,
  [kind, used]: readonly [FirewallKind, Shareable],
  change: 'update' | 'delete',
): Promise<void> {
  const { noun, usedBy } = relations[kind];
  const users = await core.list(tx, usedBy, { by: { uses: used.id } });
  const user = users.find((one) => change === 'delete' || !mayUse(one, used));
  if (user !== undefined)
    throw fail(
      `firewall-${noun}-in-use`,
      `Firewall ${noun} ${used.id} is being used by firewall ${relations[usedBy].noun} ${user.id}. Remove it there first.`,
    );
}
