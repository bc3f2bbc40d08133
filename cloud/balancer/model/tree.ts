/** A load balancer with everything that belongs to it, in memory. */
import type { EncryptedKey } from '#cloud/network';
import { notFound } from '../failures.ts';
import type { immutableFields, mutableFields } from './attributes.ts';
import type { Values } from './fields.ts';

export type Kind = keyof typeof mutableFields;

export const titles = {
  loadbalancer: 'Load Balancer',
  listener: 'Listener',
  pool: 'Pool',
  member: 'Member',
  healthmonitor: 'Health Monitor',
  l7policy: 'L7Policy',
  l7rule: 'L7Rule',
} as const;

export const kinds = Object.keys(titles) as Kind[];

export interface ObjectStamps {
  readonly id: string;
  readonly createdAtUs: number;
  updatedAtUs: number;
}

type Attributes<K extends Kind> = ObjectStamps &
  Values<(typeof mutableFields)[K]> &
  Values<(typeof immutableFields)[K]>;

export type Balancer = Attributes<'loadbalancer'> & {
  vip_address: string;
  vip_subnet_id: string;
  isVipOnProxy: boolean;
  replicas: number;
};
/** A listener never returns from HAProxy to OVN, which would cut its connections. */
export type Listener = Attributes<'listener'> & { data_path?: 'ovn' | 'haproxy' };
export type Pool = Attributes<'pool'>;
export type PoolMember = Attributes<'member'>;
export type Monitor = Attributes<'healthmonitor'>;
export type Policy = Attributes<'l7policy'>;
export type Rule = Attributes<'l7rule'>;

/** An encrypted PEM copy of a secret in the key manager. */
export interface Certificate extends ObjectStamps, EncryptedKey {
  readonly use: 'identity' | 'authority' | 'revocations';
  readonly reference: string;
}

export interface Objects {
  loadbalancer: Balancer;
  listener: Listener;
  pool: Pool;
  member: PoolMember;
  healthmonitor: Monitor;
  l7policy: Policy;
  l7rule: Rule;
  certificate: Certificate;
}

export class Tree {
  readonly id: string;
  readonly projectId: string;
  /** By ID, in the order of creation. */
  readonly objects: { readonly [K in keyof Objects]: Map<string, Objects[K]> } = {
    loadbalancer: new Map(),
    listener: new Map(),
    pool: new Map(),
    member: new Map(),
    healthmonitor: new Map(),
    l7policy: new Map(),
    l7rule: new Map(),
    certificate: new Map(),
  };

  constructor({ id, projectId }: Pick<Tree, 'id' | 'projectId'>) {
    this.id = id;
    this.projectId = projectId;
  }

  get balancer(): Balancer {
    return this.get('loadbalancer', this.id);
  }

  get<K extends Kind>(kind: K, id: string): Objects[K] {
    const object = this.objects[kind].get(id);
    if (object === undefined) throw notFound(titles[kind], id);
    return object;
  }

  all<K extends keyof Objects>(kind: K): Objects[K][] {
    return [...this.objects[kind].values()];
  }

  membersOf({ id }: Pool): PoolMember[] {
    return this.all('member').filter((one) => one.pool_id === id);
  }

  monitorOf({ id }: Pool): Monitor | undefined {
    return this.all('healthmonitor').find((one) => one.pool_id === id);
  }

  enabledMonitorOf(pool: Pool): Monitor | undefined {
    const monitor = this.monitorOf(pool);
    return monitor?.admin_state_up ? monitor : undefined;
  }

  policiesOf({ id }: Listener): Policy[] {
    return this.all('l7policy')
      .filter((one) => one.listener_id === id)
      .sort((one, other) => one.position - other.position);
  }

  rulesOf({ id }: Policy): Rule[] {
    return this.all('l7rule').filter((one) => one.l7policy_id === id);
  }

  poolsOf(listener: Listener): Pool[] {
    const ids = [
      listener.default_pool_id,
      ...this.policiesOf(listener).map((one) => one.redirect_pool_id),
    ];
    return [...new Set(ids)].flatMap((id) => (id === null ? [] : this.get('pool', id)));
  }

  listenersOf({ id }: Pool): Listener[] {
    const policies = this.all('l7policy').filter((one) => one.redirect_pool_id === id);
    const redirecting = new Set(policies.map((one) => one.listener_id));
    return this.all('listener').filter(
      (one) => one.default_pool_id === id || redirecting.has(one.id),
    );
  }
}

export const isEnabled = (one: { readonly admin_state_up: boolean }): boolean => one.admin_state_up;

export const isHttpListener = ({ protocol }: Listener): boolean =>
  protocol === 'HTTP' || protocol === 'TERMINATED_HTTPS';
