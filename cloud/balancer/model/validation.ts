/** Validates a whole tree after each change, and fills in dependent defaults. */

import { canonicalIp, containsIp, versionOf } from '#cloud/network';
import type { Facts } from '#common';
import { conflict } from '#core/api';
import { ensureValid, notImplemented } from '../failures.ts';
import { socketOf } from './editor.ts';
import { checkPolicy, checkRule } from './l7-validation.ts';
import { checkListenerTls, checkPoolTls } from './tls-validation.ts';
import {
  isHttpListener,
  type Listener,
  type Monitor,
  type Pool,
  type PoolMember,
  type Tree,
} from './tree.ts';

const poolProtocols: Readonly<Record<string, readonly string[]>> = {
  TCP: ['TCP', 'HTTP', 'HTTPS', 'PROXY', 'PROXYV2'],
  HTTP: ['HTTP', 'PROXY', 'PROXYV2'],
  HTTPS: ['HTTPS', 'TCP', 'PROXY', 'PROXYV2'],
  TERMINATED_HTTPS: ['HTTP', 'PROXY', 'PROXYV2'],
  UDP: ['UDP'],
};

/** Unspecified, loopback, link-local (including metadata), multicast and IPv4-mapped. */
const reserved = [
  '0.0.0.0/8',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '224.0.0.0/3',
  '::/64',
  'fe80::/10',
  'ff00::/8',
];

/** A member counts once for each listener that uses its pool. */
const targetsMax = 5_000;
/** Each ping is a process. */
const pingedMax = 50;

export function validate(tree: Tree): void {
  const { additional_vips, availability_zone, vip_qos_policy_id } = tree.balancer;
  ensureValid(
    availability_zone === null,
    'Invalid availability zone. Load balancers have none; omit it.',
  );
  if (additional_vips.length > 0)
    throw notImplemented(
      'Additional VIPs are not implemented. Create a load balancer for each VIP.',
    );
  if (vip_qos_policy_id !== null)
    throw notImplemented(
      "QoS policies on a VIP are not implemented. Set the policy on the VIP's floating IP.",
    );
  for (const policy of tree.all('l7policy')) checkPolicy(tree, policy);
  for (const rule of tree.all('l7rule')) checkRule(tree, rule);
  for (const listener of tree.all('listener')) checkListener(tree, listener);
  for (const pool of tree.all('pool')) checkPool(pool);
  for (const monitor of tree.all('healthmonitor')) checkMonitor(tree, monitor);
  const ports = tree
    .all('listener')
    .map((one) => `${one.protocol === 'UDP' ? 'UDP' : 'TCP'} port ${one.protocol_port}`);
  refuseDuplicates(
    ports,
    (port) => `Another listener on this load balancer already uses ${port}.`,
    { field: 'protocol_port' },
  );
  const monitored = tree.all('healthmonitor').map((one) => one.pool_id);
  refuseDuplicates(
    monitored,
    (id) => `Pool ${id} already has a health monitor. Update or delete it.`,
  );
  checkMembers(tree);
}

function refuseDuplicates(
  keys: readonly string[],
  message: (key: string) => string,
  facts?: Facts,
): void {
  const seen = new Set<string>();
  for (const key of keys) {
    if (seen.has(key)) throw conflict(message(key), facts);
    seen.add(key);
  }
}

function checkListener(tree: Tree, listener: Listener): void {
  const { protocol } = listener;
  const { vip_address, isVipOnProxy } = tree.balancer;
  const accepted = poolProtocols[protocol];
  if (accepted === undefined) throw notImplemented(`${protocol} listeners are not implemented.`);
  if (protocol === 'UDP' && isVipOnProxy)
    throw notImplemented(
      'UDP listeners are not implemented for a VIP on an external or provider network. Use a project network and a floating IP.',
    );
  for (const pool of tree.poolsOf(listener)) {
    ensureValid(
      accepted.includes(pool.protocol),
      `The pool protocol '${pool.protocol}' is invalid while the listener protocol is '${protocol}'. Use one of: ${accepted.join(', ')}.`,
    );
    ensureValid(
      !pool.session_persistence?.type.endsWith('COOKIE') ||
        isHttpListener(listener) ||
        pool.protocol === 'HTTP',
      'Persistence by cookie needs an HTTP pool or listener. Use SOURCE_IP.',
    );
  }
  for (const cidr of listener.allowed_cidrs ?? [])
    ensureValid(
      versionOf(cidr) === versionOf(vip_address),
      `CIDR ${cidr} is not of the IP version of the VIP ${vip_address}.`,
    );
  for (const header of Object.keys(listener.insert_headers))
    ensureValid(
      header.startsWith('X-SSL') ? protocol === 'TERMINATED_HTTPS' : isHttpListener(listener),
      `A ${protocol} listener cannot insert ${header}.`,
    );
  checkListenerTls(listener);
}

function checkPool(pool: Pool): void {
  if (pool.protocol === 'SCTP') throw notImplemented('SCTP pools are not implemented.');
  checkPoolTls(pool);
  if (pool.session_persistence === null) return;
  const { type, cookie_name, persistence_timeout, persistence_granularity } =
    pool.session_persistence;
  ensureValid(
    (type === 'APP_COOKIE') === (cookie_name !== null),
    'cookie_name is required for APP_COOKIE persistence, and allowed for no other.',
  );
  ensureValid(
    pool.protocol !== 'UDP' || type === 'SOURCE_IP',
    'A UDP pool has only SOURCE_IP persistence.',
  );
  if (persistence_timeout || persistence_granularity)
    throw notImplemented(
      'persistence_timeout and persistence_granularity are not implemented. Omit them: each client address keeps its member while the pool is unchanged.',
    );
}

function checkMembers(tree: Tree): void {
  const members = tree.all('member');
  for (const address of new Set(
    members.flatMap((one) => [one.address, one.monitor_address ?? one.address]),
  )) {
    ensureValid(
      !reserved.some((cidr) => containsIp({ cidr }, address)),
      `${address} is reserved, and not a valid member address.`,
    );
    ensureValid(
      canonicalIp(address) !== tree.balancer.vip_address,
      `${address} is the load balancer's own VIP, and not a valid member address.`,
    );
  }
  refuseDuplicates(
    members.map(
      (one) => `Pool ${tree.get('pool', one.pool_id).id} already has a member at ${socketOf(one)}.`,
    ),
    String,
    { field: 'address' },
  );
  const byPool = Map.groupBy(members, (one) => one.pool_id);
  const count = (pools: readonly Pool[]): number =>
    pools.reduce((sum, { id }) => sum + (byPool.get(id)?.length ?? 0), 0);
  const used = tree.all('listener').flatMap((listener) => tree.poolsOf(listener));
  ensureValid(
    count(used) <= targetsMax,
    `The listeners of a load balancer can reach at most ${targetsMax} members in total. Use a second load balancer.`,
  );
  const pinged = used.filter((pool) => tree.monitorOf(pool)?.type === 'PING');
  ensureValid(
    count(pinged) <= pingedMax,
    `A load balancer can ping at most ${pingedMax} members. Use a TCP or HTTP monitor.`,
  );
}

function checkMonitor(tree: Tree, monitor: Monitor): void {
  const { type } = monitor;
  const pool = tree.get('pool', monitor.pool_id);
  if (type === 'SCTP') throw notImplemented('SCTP health monitors are not implemented.');
  const fits =
    pool.protocol === 'UDP'
      ? ['UDP-CONNECT', 'TCP', 'HTTP'].includes(type)
      : type !== 'UDP-CONNECT';
  ensureValid(fits, `A ${pool.protocol} pool cannot have a ${type} health monitor.`);
  if (type === 'UDP-CONNECT' && !tree.membersOf(pool).every(isOvnProbeable))
    throw notImplemented(
      'UDP-CONNECT monitors are not implemented for IPv6, monitor_address or monitor_port. Use a TCP or HTTP monitor.',
    );
  if (type !== 'HTTP' && type !== 'HTTPS') {
    for (const name of ['http_method', 'url_path', 'expected_codes', 'domain_name'] as const)
      ensureValid(
        monitor[name] === null,
        `${name} is not a valid option for health monitors of type ${type}.`,
      );
    return;
  }
  monitor.http_method ??= 'GET';
  monitor.url_path ??= '/';
  monitor.expected_codes ??= '200';
  const [low = '', high = low] = monitor.expected_codes.split('-');
  ensureValid(low <= high, 'The range of expected_codes must ascend.');
  ensureValid(
    monitor.domain_name === null || monitor.http_version === 1.1,
    'domain_name needs http_version 1.1.',
  );
}

/** OVN probes only a member's own IPv4 address and port. */
export const isOvnProbeable = ({
  address,
  protocol_port,
  monitor_address,
  monitor_port,
}: PoolMember): boolean =>
  versionOf(address) === 4 &&
  (monitor_address ?? address) === address &&
  (monitor_port ?? protocol_port) === protocol_port;
