/** API views of a tree. Provisioning and operating status derive from the network's state. */

import type { VipStatus } from '#cloud/network';
import { isoSeconds } from '#common';
import type { View } from '#core/api';
import type { ObjectRow } from '#core/schemas/balancer/migrations';
import type { BalancerCore } from '../core.ts';
import { immutableFields, mutableFields } from '../model/attributes.ts';
import { readRows, treeOf } from '../model/store.ts';
import {
  isEnabled,
  type Kind,
  type ObjectStamps,
  type PoolMember,
  type Tree,
} from '../model/tree.ts';

export type ObjectLocation = Pick<ObjectRow, 'id' | 'balancer_id' | 'project_id'>;

type Operating = 'ONLINE' | 'OFFLINE' | 'DEGRADED' | 'ERROR' | 'DRAINING' | 'NO_MONITOR';

const references = (objects: readonly ObjectStamps[]): View[] => objects.map(({ id }) => ({ id }));
const timeOf = (us: number): string => isoSeconds(us).replace('Z', '');
const unrouted =
  "It gets no traffic: OVN reaches only members of the VIP's IP version, in the VIP's subnet, or on the same router in a network that the project may use";

/** Keyed by load balancer ID. One that was deleted meanwhile is absent. */
export async function readViews(
  core: BalancerCore,
  rows: readonly ObjectLocation[],
): Promise<Map<string, TreeView>> {
  const trees: Tree[] = [];
  for (const [id, projectId] of new Map(rows.map((row) => [row.balancer_id, row.project_id])))
    trees.push(treeOf({ id, projectId }, await readRows(core.db, id)));
  // After the trees, so that no change is shown with the status of an earlier one.
  const statuses = await core.cloud.networks.balancing.status(trees.map(({ id }) => id));
  return new Map(
    trees.flatMap((tree) => {
      const status = statuses.get(tree.id);
      return status === undefined ? [] : [[tree.id, new TreeView(tree, status)] as const];
    }),
  );
}

export class TreeView {
  readonly tree: Tree;
  readonly status: VipStatus;

  constructor(tree: Tree, status: VipStatus) {
    this.tree = tree;
    this.status = status;
  }

  show(kind: Kind, id: string): View {
    const object = this.tree.get(kind, id);
    const names = Object.keys({ ...immutableFields[kind], ...mutableFields[kind] });
    return {
      ...this.brief(kind, object, ...names),
      ...this.related(kind, id),
      project_id: this.tree.projectId,
      tenant_id: this.tree.projectId,
      created_at: timeOf(object.createdAtUs),
      updated_at: timeOf(object.updatedAtUs),
    };
  }

  populated(): View {
    const { tree } = this;
    const all = (kind: Kind, objects: readonly ObjectStamps[]) =>
      objects.map(({ id }) => this.show(kind, id));
    return {
      ...this.show('loadbalancer', tree.id),
      listeners: tree.all('listener').map((listener) => ({
        ...this.show('listener', listener.id),
        l7policies: tree.policiesOf(listener).map((policy) => ({
          ...this.show('l7policy', policy.id),
          rules: all('l7rule', tree.rulesOf(policy)),
        })),
      })),
      pools: tree.all('pool').map((pool) => {
        const monitor = tree.monitorOf(pool);
        return {
          ...this.show('pool', pool.id),
          members: all('member', tree.membersOf(pool)),
          healthmonitor: monitor ? this.show('healthmonitor', monitor.id) : null,
        };
      }),
    };
  }

  statusTree(): View {
    const { tree } = this;
    const listeners = tree.all('listener').map((listener) => ({
      ...this.brief('listener', listener, 'name'),
      pools: tree.poolsOf(listener).map((pool) => {
        const monitor = tree.monitorOf(pool);
        return {
          ...this.brief('pool', pool, 'name'),
          ...(monitor && { health_monitor: this.brief('healthmonitor', monitor, 'name', 'type') }),
          members: tree
            .membersOf(pool)
            .map((one) => this.brief('member', one, 'name', 'address', 'protocol_port')),
        };
      }),
      l7policies: tree.policiesOf(listener).map((policy) => ({
        ...this.brief('l7policy', policy, 'name', 'action'),
        rules: tree.rulesOf(policy).map((rule) => this.brief('l7rule', rule, 'type')),
      })),
    }));
    return { ...this.brief('loadbalancer', tree.balancer, 'name'), listeners };
  }

  private brief(kind: Kind, object: ObjectStamps, ...names: readonly string[]): View {
    return {
      id: object.id,
      ...Object.fromEntries(names.map((name) => [name, Reflect.get(object, name)])),
      provisioning_status: this.provisioning(object),
      operating_status: this.operating(kind, object.id),
      ...this.reasonFor(object.id),
    };
  }

  private reasonFor(id: string): View {
    const { reason, health } = this.status;
    if (id === this.tree.id && reason !== undefined) return { status_reason: reason };
    return health.get(id) === 'unrouted' ? { status_reason: unrouted } : {};
  }

  private related(kind: Kind, id: string): View {
    const { tree } = this;
    const loadbalancers = [{ id: tree.id }];
    switch (kind) {
      case 'loadbalancer':
        return { listeners: references(tree.all('listener')), pools: references(tree.all('pool')) };
      case 'listener': {
        const listener = tree.get(kind, id);
        return {
          loadbalancers,
          l7policies: references(tree.policiesOf(listener)),
          data_path: listener.data_path,
        };
      }
      case 'pool': {
        const pool = tree.get(kind, id);
        return {
          loadbalancers,
          listeners: references(tree.listenersOf(pool)),
          members: references(tree.membersOf(pool)),
          healthmonitor_id: tree.monitorOf(pool)?.id ?? null,
        };
      }
      case 'healthmonitor':
        return { pools: [{ id: tree.get(kind, id).pool_id }] };
      case 'l7policy':
        return { rules: references(tree.rulesOf(tree.get(kind, id))) };
      default:
        return {};
    }
  }

  private provisioning({ id, createdAtUs, updatedAtUs }: ObjectStamps): string {
    const { phase, appliedUs } = this.status;
    if (phase === 'active' || (id !== this.tree.id && updatedAtUs <= appliedUs)) return 'ACTIVE';
    if (phase === 'error') return 'ERROR';
    return createdAtUs > appliedUs && createdAtUs === updatedAtUs
      ? 'PENDING_CREATE'
      : 'PENDING_UPDATE';
  }

  private operating(kind: Kind, id: string): Operating {
    const { tree, status } = this;
    if (!isEnabled(tree.balancer) || !isEnabled(tree.get(kind, id))) return 'OFFLINE';
    switch (kind) {
      case 'loadbalancer':
        if (status.phase === 'error') return 'ERROR';
        return status.appliedUs === 0 ? 'OFFLINE' : this.combined('listener', tree.all('listener'));
      case 'listener':
        return this.combined('pool', tree.poolsOf(tree.get(kind, id)));
      case 'pool': {
        const pool = tree.get(kind, id);
        return tree.listenersOf(pool).some(isEnabled)
          ? this.combined('member', tree.membersOf(pool))
          : 'OFFLINE';
      }
      case 'member':
        return this.health(tree.get(kind, id));
      default:
        return 'ONLINE';
    }
  }

  private health({ id, pool_id, weight, backup }: PoolMember): Operating {
    const verdict = this.status.health.get(id);
    const isMonitored = this.tree.enabledMonitorOf(this.tree.get('pool', pool_id)) !== undefined;
    if (isMonitored && verdict !== undefined && verdict !== 'up') return 'ERROR';
    if (weight === 0) return 'DRAINING';
    if (isMonitored && verdict === 'up') return 'ONLINE';
    // OVN probes a backup member only while it is in use.
    return isMonitored && !backup ? 'OFFLINE' : 'NO_MONITOR';
  }

  private combined(kind: Kind, children: readonly ObjectStamps[]): Operating {
    const all = children
      .map(({ id }) => this.operating(kind, id))
      .filter((one) => one !== 'OFFLINE');
    if (!all.includes('ERROR') && !all.includes('DEGRADED')) return 'ONLINE';
    return all.every((one) => one === 'ERROR') ? 'ERROR' : 'DEGRADED';
  }
}
