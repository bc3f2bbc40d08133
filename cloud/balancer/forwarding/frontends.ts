/** Decides whether OVN or HAProxy serves a listener, and what OVN does for it. */
import {
  canonicalIp,
  containsIp,
  type Frontend,
  type Probe,
  type Subnet,
  type Target,
} from '#cloud/network';
import { defaultTimeouts } from '../model/attributes.ts';
import {
  isEnabled,
  isHttpListener,
  type Listener,
  type Monitor,
  type Pool,
  type PoolMember,
  type Tree,
} from '../model/tree.ts';
import { isOvnProbeable } from '../model/validation.ts';

export function needsProxy(tree: Tree, listener: Listener, routed: readonly Subnet[]): boolean {
  if (listener.protocol === 'UDP') return false;
  return (
    listener.data_path === 'haproxy' ||
    !canBypassProxy(tree, listener) ||
    listener.connection_limit !== -1 ||
    Object.entries(defaultTimeouts).some(([name, ms]) => Reflect.get(listener, name) !== ms) ||
    !tree.poolsOf(listener).every((pool) => fitsOvn(tree, pool, routed))
  );
}

/** Whether members accept connections from the client's address, rather than from the subnet. */
function canBypassProxy(tree: Tree, listener: Listener): boolean {
  const { provider, isVipOnProxy } = tree.balancer;
  if (provider.startsWith('amphora') || isVipOnProxy || isHttpListener(listener)) return false;
  return !tree
    .poolsOf(listener)
    .some((pool) => pool.tls_enabled || pool.protocol.startsWith('PROXY'));
}

function fitsOvn(tree: Tree, pool: Pool, routed: readonly Subnet[]): boolean {
  const members = tree.membersOf(pool);
  const monitor = tree.enabledMonitorOf(pool);
  const reached = routed.filter((subnet) => !monitor || subnet.project_id === tree.projectId);
  return (
    pool.lb_algorithm !== 'LEAST_CONNECTIONS' &&
    !pool.session_persistence?.type.endsWith('COOKIE') &&
    (!monitor || (monitor.type === 'TCP' && members.every(isOvnProbeable))) &&
    members.every(({ address, subnet_id }) =>
      reached.some(
        (subnet) => containsIp(subnet, address) && subnet.id === (subnet_id ?? subnet.id),
      ),
    )
  );
}

/** OVN cannot check the members of a UDP pool by TCP or HTTP, so HAProxy does that for it. */
export const isCheckedByProxy = (tree: Tree, listener: Listener): boolean =>
  listener.protocol === 'UDP' &&
  tree
    .poolsOf(listener)
    .some((pool) => ['TCP', 'HTTP'].includes(tree.enabledMonitorOf(pool)?.type ?? ''));

export function frontendOf(tree: Tree, listener: Listener): Frontend {
  const pools = tree.poolsOf(listener);
  const [pool] = pools;
  const isProxied = listener.data_path === 'haproxy';
  const monitor = pool && tree.enabledMonitorOf(pool);
  // Connection counts and stick tables are private to an instance.
  const hasState = listener.connection_limit !== -1 || pools.some(usesStickTable);
  const isBySource = [pool?.lb_algorithm, pool?.session_persistence?.type].includes('SOURCE_IP');
  return {
    id: listener.id,
    protocol: listener.protocol === 'UDP' ? 'udp' : 'tcp',
    port: listener.protocol_port,
    proxies: isProxied ? (hasState ? 'one' : 'all') : 'none',
    targets: pool && (!isProxied || canBypassProxy(tree, listener)) ? targetsOf(tree, pool) : [],
    hash: isBySource ? 'source' : 'connection',
    probe: monitor && !isProxied && !isCheckedByProxy(tree, listener) ? probeOf(monitor) : null,
    allowedCidrs: listener.allowed_cidrs ?? [],
  };
}

export const usesStickTable = ({ session_persistence: persistence }: Pool): boolean =>
  persistence !== null && persistence.type !== 'HTTP_COOKIE';

const targetsOf = (tree: Tree, pool: Pool): Target[] =>
  sortedMembers(tree, pool).map((member) => ({
    id: member.id,
    address: canonicalIp(member.address) ?? '',
    port: member.protocol_port,
    weight: isEnabled(pool) && isEnabled(member) ? member.weight : 0,
    isBackup: member.backup,
  }));

/** A batch update in another order must not reshuffle the clients. */
export const sortedMembers = (tree: Tree, pool: Pool): PoolMember[] =>
  tree.membersOf(pool).sort((one, other) => one.createdAtUs - other.createdAtUs);

export const probeOf = (monitor: Monitor): Probe => ({
  intervalS: Math.max(1, monitor.delay),
  timeoutS: Math.max(1, monitor.timeout),
  rise: monitor.max_retries,
  fall: monitor.max_retries_down,
});
