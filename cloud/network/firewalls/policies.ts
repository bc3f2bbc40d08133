/** Firewall policies: ordered lists of rules. */
import Type from 'typebox';
import type { Caller, Route } from '#core/api';
import { type Actor, actorOf, route } from '../caller.ts';
import type { NetworkCore, Tx } from '../core.ts';
import { fail } from '../failures.ts';
import { mutable } from '../model/attributes.ts';
import { insertCounted } from '../model/counted.ts';
import { enforceChange } from '../model/enforcement.ts';
import { flag, listOf, uuid } from '../model/readers.ts';
import type { Resource } from '../model/resource.ts';
import { emitChange, getInPath } from '../model/routes.ts';
import { plainView } from '../model/views.ts';
import { checkComplexity } from './complexity.ts';
import type { FirewallPolicy } from './documents.ts';
import { checkReferences, commonAttributes, firewallResource, refuseUsed } from './references.ts';

const rulesMax = 100;

const attributes = {
  ...commonAttributes,
  audited: mutable(flag, false),
  firewall_rules: mutable(listOf(uuid, rulesMax), [], { sort: false }),
};

export function firewallPolicies(core: NetworkCore): Resource<'firewall_policy'> {
  return {
    ...firewallResource('firewall_policy', 'firewall_policies'),
    attributes,
    views: async (_db, policies) => policies.map((one) => plainView(attributes, one)),
    create: async (tx, values, { actor }) =>
      checked(core, tx, await insertCounted(core, tx, 'firewall_policy', values), actor),
    update: async (tx, before, values, { actor }) => {
      const policy = await core.update(tx, 'firewall_policy', before, {
        audited: false,
        ...values,
      });
      await refuseUsed(core, tx, ['firewall_policy', policy], 'update');
      return checked(core, tx, policy, actor);
    },
    remove: async (tx, policy) => {
      await refuseUsed(core, tx, ['firewall_policy', policy], 'delete');
      await core.remove(tx, policy);
    },
  };
}

async function checked(
  core: NetworkCore,
  tx: Tx,
  policy: FirewallPolicy,
  actor: Actor,
): Promise<FirewallPolicy> {
  await checkReferences(core, tx, {
    user: policy,
    kind: 'firewall_rule',
    ids: policy.firewall_rules,
    actor,
  });
  await checkComplexity(core, tx, policy);
  return policy;
}

const Neighbor = Type.Optional(Type.Union([Type.String({ maxLength: 36 }), Type.Null()]));
const Placement = Type.Object({
  firewall_rule_id: Type.String({ pattern: '^[0-9a-fA-F-]{32,36}$' }),
  insert_before: Neighbor,
  insert_after: Neighbor,
});
type Placement = Type.Static<typeof Placement>;

export function firewallPolicyActions(core: NetworkCore): Route<Caller>[] {
  const resource = firewallPolicies(core);
  return Object.entries({ insert_rule: withRule, remove_rule: withoutRule }).map(([verb, edit]) =>
    route.put(`${resource.path}/:id/${verb}`, {
      policy: 'any-token',
      body: Placement,
      handle: async (request) => {
        const actor = actorOf(request);
        const changed = await core.change(async (tx) => {
          const { document, target } = await getInPath(core, tx, resource, request);
          enforceChange(resource, 'update', target, new Set(), actor);
          const ids = [request.body.firewall_rule_id];
          await checkReferences(core, tx, {
            user: document,
            kind: 'firewall_rule',
            ids,
            actor,
          });
          const changes = { audited: false, firewall_rules: edit(document, request.body) };
          const policy = await core.update(tx, 'firewall_policy', document, changes);
          await emitChange(core, tx, resource, policy, actor, 'update');
          return checked(core, tx, policy, actor);
        });
        return { body: plainView(attributes, changed) };
      },
    }),
  );
}

function withRule(policy: FirewallPolicy, placement: Placement): string[] {
  const { firewall_rule_id: id, insert_before: before, insert_after: after } = placement;
  if (policy.firewall_rules.includes(id))
    throw fail(
      'firewall-rule-already-associated',
      `Firewall rule ${id} is already associated with firewall policy ${policy.id}.`,
    );
  if (policy.firewall_rules.length >= rulesMax)
    throw fail(
      'firewall-policy-too-complex',
      `Firewall policy ${policy.id} has the maximum of ${rulesMax} rules. Remove one first.`,
    );
  if (before) return policy.firewall_rules.toSpliced(positionOf(policy, before), 0, id);
  return policy.firewall_rules.toSpliced(after ? positionOf(policy, after) + 1 : 0, 0, id);
}

const withoutRule = (policy: FirewallPolicy, { firewall_rule_id }: Placement): string[] =>
  policy.firewall_rules.toSpliced(positionOf(policy, firewall_rule_id), 1);

function positionOf(policy: FirewallPolicy, ruleId: string): number {
  const position = policy.firewall_rules.indexOf(ruleId);
  if (position >= 0) return position;
  throw fail(
    'firewall-rule-not-associated-with-policy',
    `Firewall rule ${ruleId} is not associated with firewall policy ${policy.id}.`,
  );
}
