/** Creates, updates and deletes the objects of a tree. `validation.ts` checks the result. */

import { canonicalIp } from '#cloud/network';
import { conflict } from '#core/api';
import { ensureValid } from '../failures.ts';
import { immutableFields, mutableFields } from './attributes.ts';
import { type Input, listOf, nullable, object, readAll, readChanges, uuid } from './fields.ts';
import { checkTlsChange } from './tls-validation.ts';
import {
  type Kind,
  type Listener,
  type ObjectStamps,
  type Objects,
  type Policy,
  type Pool,
  type PoolMember,
  type Tree,
  titles,
} from './tree.ts';

/** Per load balancer. */
const countsMax: Readonly<Record<Kind, number>> = {
  loadbalancer: 1,
  listener: 200,
  pool: 500,
  member: 5_000,
  healthmonitor: 500,
  l7policy: 500,
  l7rule: 2_000,
};

export const inputs = listOf(object, countsMax.member);

export const l7ActionFields = {
  REDIRECT_TO_POOL: 'redirect_pool_id',
  REDIRECT_TO_URL: 'redirect_url',
  REDIRECT_PREFIX: 'redirect_prefix',
} as const;

export const socketOf = (member: Pick<PoolMember, 'address' | 'protocol_port'>): string =>
  `${canonicalIp(member.address)} port ${member.protocol_port}`;

export class Editor {
  readonly tree: Tree;
  private readonly stamp: () => ObjectStamps;

  constructor(tree: Tree, stamp: () => ObjectStamps) {
    this.tree = tree;
    this.stamp = stamp;
  }

  /** Everything belongs to the balancer's project, whichever the body names. */
  add<K extends Kind>(kind: K, { project_id, tenant_id, ...input }: Input): Objects[K] {
    const objects = this.tree.objects[kind];
    ensureValid(
      objects.size < countsMax[kind],
      `A load balancer can have at most ${countsMax[kind]} of ${titles[kind]}. Use a second load balancer.`,
    );
    const stamps = { ...this.stamp(), ...(kind === 'loadbalancer' && { id: this.tree.id }) };
    const values: Input = readAll({ ...mutableFields[kind], ...immutableFields[kind] }, input);
    const added = { ...values, ...stamps } as Objects[K];
    objects.set(added.id, added);
    return added;
  }

  addListener({ default_pool, l7policies, loadbalancer_id, ...input }: Input): Listener {
    const listener = this.add('listener', input);
    checkTlsChange({}, listener);
    if (default_pool != null)
      listener.default_pool_id = this.nestedPool(object(default_pool, 'default_pool')).id;
    for (const policy of inputs(l7policies, 'l7policies'))
      this.addPolicy({ ...policy, listener_id: listener.id });
    return listener;
  }

  addPool({ members, healthmonitor, listener_id, loadbalancer_id, ...input }: Input): Pool {
    const pool = this.add('pool', input);
    checkTlsChange({}, pool);
    const pool_id = pool.id;
    for (const member of inputs(members, 'members')) this.add('member', { ...member, pool_id });
    if (healthmonitor != null)
      this.add('healthmonitor', { ...object(healthmonitor, 'healthmonitor'), pool_id });
    const listenerId = nullable(uuid)(listener_id, 'listener_id');
    if (listenerId === null) return pool;
    const listener = this.tree.get('listener', listenerId);
    if (listener.default_pool_id !== null)
      throw conflict(
        `Listener ${listenerId} already has a default pool. Unset or delete it first.`,
      );
    listener.default_pool_id = pool.id;
    return pool;
  }

  addPolicy({ rules, redirect_pool, ...input }: Input): Policy {
    const policy = this.add('l7policy', input);
    if (redirect_pool != null)
      policy.redirect_pool_id = this.nestedPool(object(redirect_pool, 'redirect_pool')).id;
    for (const rule of inputs(rules, 'rules'))
      this.add('l7rule', { ...rule, l7policy_id: policy.id });
    this.renumber(policy);
    return policy;
  }

  /** Members are matched by address and port, so unchanged ones keep IDs and connections. */
  replaceMembers(pool: Pool, spec: readonly Input[], isAdditive: boolean): void {
    const { member: members } = this.tree.objects;
    const present = new Map(this.tree.membersOf(pool).map((one) => [socketOf(one), one]));
    for (const { id } of present.values()) members.delete(id);
    for (const input of spec) {
      const added = this.add('member', { ...input, pool_id: pool.id });
      const held = present.get(socketOf(added));
      if (held === undefined) continue;
      present.delete(socketOf(added));
      members.delete(added.id);
      const { id, createdAtUs, updatedAtUs } = held;
      members.set(id, {
        ...added,
        id,
        createdAtUs,
        updatedAtUs,
        subnet_id: added.subnet_id ?? held.subnet_id,
      });
    }
    if (isAdditive) for (const held of present.values()) members.set(held.id, held);
    ensureValid(
      members.size <= countsMax.member,
      `A load balancer can have at most ${countsMax.member} members.`,
    );
  }

  update(kind: Kind, id: string, input: Input): void {
    const implied =
      kind === 'l7policy' && Object.entries(l7ActionFields).find(([, name]) => input[name]);
    const changes = readChanges(
      mutableFields[kind],
      implied ? { action: implied[0], ...input } : input,
    );
    const before = { ...this.tree.get(kind, id) };
    Object.assign(this.tree.get(kind, id), changes);
    if (kind === 'listener' || kind === 'pool') checkTlsChange(before, this.tree.get(kind, id));
    if (kind === 'l7policy') this.renumber(this.tree.get(kind, id));
  }

  remove(kind: Kind, id: string): void {
    const { tree } = this;
    const policy = tree.objects.l7policy.get(id);
    tree.get(kind, id);
    if (kind === 'loadbalancer') for (const objects of Object.values(tree.objects)) objects.clear();
    if (kind === 'listener')
      for (const one of tree.policiesOf(tree.get(kind, id))) this.remove('l7policy', one.id);
    if (kind === 'pool') this.emptyPool(tree.get(kind, id));
    tree.objects[kind].delete(id);
    if (policy === undefined) return;
    for (const rule of tree.rulesOf(policy)) this.remove('l7rule', rule.id);
    this.renumber(policy);
  }

  private emptyPool(pool: Pool): void {
    const { tree } = this;
    const user = tree.all('l7policy').find((one) => one.redirect_pool_id === pool.id);
    if (user !== undefined)
      throw conflict(`Pool ${pool.id} is in use by L7 policy ${user.id}. Delete the policy first.`);
    for (const listener of tree.listenersOf(pool)) listener.default_pool_id = null;
    for (const member of tree.membersOf(pool)) this.remove('member', member.id);
    tree.objects.healthmonitor.delete(tree.monitorOf(pool)?.id ?? '');
  }

  /** A pool that is given only by name is defined elsewhere in the same request. */
  private nestedPool(input: Input): Pool {
    if (Object.keys(input).some((key) => key !== 'name')) return this.addPool(input);
    const named = this.tree.all('pool').filter(({ name }) => name === input.name);
    ensureValid(
      named[0] && named.length === 1,
      'A pool that is given only by name must be defined once, in pools or in an earlier listener.',
    );
    return named[0];
  }

  /** Positions count from 1 without gaps. */
  private renumber(moved: Policy): void {
    const all = this.tree.policiesOf(this.tree.get('listener', moved.listener_id));
    const ordered = all.filter((one) => one !== moved);
    if (all.includes(moved)) ordered.splice(moved.position - 1, 0, moved);
    for (const [at, policy] of ordered.entries()) policy.position = at + 1;
  }
}
