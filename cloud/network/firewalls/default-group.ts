/** The `default` firewall group, created on first listing, without ports or quota usage. */
import type { NetworkCore, Tx } from '../core.ts';
import { readBody } from '../model/attributes.ts';
import type { NewDocument } from '../model/documents.ts';
import { claim, claimant } from '../model/store.ts';
import { ruleAttributes } from './rules.ts';
import type { Direction } from './scopes.ts';

export const defaultName = 'default';
const scope = 'default firewall group';

export async function ensureDefaultFirewall(
  core: NetworkCore,
  project_id: string | undefined,
): Promise<void> {
  if (project_id === undefined || (await claimant(core.db, scope, project_id)) !== undefined)
    return;
  await core.change(async (tx) => {
    const id = core.newId();
    if (!(await claim(tx, scope, project_id, id))) return;
    await core.insert(tx, 'firewall_group', {
      id,
      project_id,
      name: defaultName,
      description: 'Default firewall group',
      shared: false,
      admin_state_up: true,
      ports: [],
      ingress_firewall_policy_id: await addPolicy(core, tx, project_id, 'ingress'),
      egress_firewall_policy_id: await addPolicy(core, tx, project_id, 'egress'),
    });
  });
}

async function addPolicy(
  core: NetworkCore,
  tx: Tx,
  project_id: string,
  direction: Direction,
): Promise<string> {
  const name = `${defaultName} ${direction}`;
  const action = direction === 'ingress' ? 'deny' : 'allow';
  const firewall_rules: string[] = [];
  for (const ip_version of [4, 6]) {
    const body = { project_id, action, ip_version, name: `${name} ipv${ip_version}` };
    const rule = { ...readBody(ruleAttributes, body, 'post').values, id: core.newId() };
    await core.insert(tx, 'firewall_rule', rule as NewDocument<'firewall_rule'>);
    firewall_rules.push(rule.id);
  }
  const policy = {
    id: core.newId(),
    project_id,
    name,
    firewall_rules,
    shared: false,
    audited: false,
  };
  return (await core.insert(tx, 'firewall_policy', policy)).id;
}
