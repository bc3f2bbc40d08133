/** Renders a pool as one HAProxy backend per listener, which sets its timeouts and mode. */
import { canonicalIp, versionOf } from '#cloud/network';
import {
  isEnabled,
  isHttpListener,
  type Listener,
  type Monitor,
  type Pool,
  type PoolMember,
  type Tree,
} from '../model/tree.ts';
import { probeOf, sortedMembers } from './frontends.ts';
import {
  backendName,
  type ConfigPart,
  escapeWord,
  fetchArgument,
  line,
  pemFile,
  section,
  tlsOptions,
} from './haproxy-syntax.ts';

/**
 * Configuration files are not executable. A backend's external check gets NOT_USED as its first
 * argument, which the shell runs.
 */
export function pingFiles(tree: Tree): Record<string, string> {
  // HAProxy passes a server's own address, not that of its check.
  const others = tree
    .all('member')
    .flatMap(({ id, monitor_address: address }) =>
      address === null ? [] : `${id}) to=${canonicalIp(address)};;`,
    );
  const choice = [
    'case $HAPROXY_SERVER_NAME in',
    ...others,
    '*) to=$HAPROXY_SERVER_ADDR;;',
    'esac',
  ];
  return { NOT_USED: [...choice, 'exec ping -q -n -c 1 "$to" >/dev/null\n'].join('\n') };
}

const algorithms = {
  ROUND_ROBIN: ['balance roundrobin'],
  LEAST_CONNECTIONS: ['balance leastconn'],
  SOURCE_IP: ['balance source', 'hash-type consistent'],
  SOURCE_IP_PORT: [
    'tcp-request content set-var(sess.port) src_port',
    'balance hash src,concat(:,sess.port)',
    'hash-type consistent',
  ],
};

const stickTable = 'size 10k peers reload';

export function backend(tree: Tree, listener: Listener, pool: Pool): string {
  const monitor = tree.enabledMonitorOf(pool);
  const isHttp = isHttpListener(listener) || pool.session_persistence?.type.endsWith('COOKIE');
  const members = isEnabled(pool) ? sortedMembers(tree, pool).filter(isEnabled) : [];
  const options = line(
    pool.protocol === 'PROXY' && 'send-proxy',
    pool.protocol === 'PROXYV2' && 'send-proxy-v2',
    ...(pool.tls_enabled
      ? encryption(tree, pool)
      : [monitor && checksByTls(monitor) && 'verify none']),
    pool.tls_enabled &&
      isHttp &&
      `alpn ${pool.alpn_protocols?.join()} sni req.hdr(host),field(1,:)`,
  );
  return section(`backend ${backendName(listener, pool.id)}`, [
    isHttp && 'mode http',
    ...algorithms[pool.lb_algorithm],
    'option allbackups',
    `timeout connect ${listener.timeout_member_connect}`,
    `timeout server ${listener.timeout_member_data}`,
    ...persistence(pool),
    ...(monitor ? healthCheck(tree, monitor) : []),
    ...members.map((member) =>
      line(
        `server ${member.id} ${hostOf(member.address)}:${member.protocol_port} weight ${member.weight}`,
        member.backup && 'backup',
        pool.session_persistence?.type === 'HTTP_COOKIE' && `cookie ${member.id}`,
        monitor && checkOptions(monitor, member, pool),
        options,
      ),
    ),
  ]);
}

const hostOf = (address: string): string =>
  versionOf(address) === 6 ? `[${canonicalIp(address)}]` : `${canonicalIp(address)}`;

const checksByTls = ({ type }: Monitor): boolean => type === 'HTTPS' || type === 'TLS-HELLO';

function encryption(tree: Tree, pool: Pool): ConfigPart[] {
  const {
    tls_container_ref: identity,
    ca_tls_container_ref: caRef,
    crl_container_ref: revocations,
  } = pool;
  return [
    tlsOptions(pool),
    identity && `crt ${pemFile(tree, 'identity', identity)}`,
    caRef ? `verify required ca-file ${pemFile(tree, 'authority', caRef)}` : 'verify none',
    revocations && `crl-file ${pemFile(tree, 'revocations', revocations)}`,
  ];
}

function persistence({ session_persistence: spec }: Pool): string[] {
  if (spec === null) return [];
  if (spec.type === 'HTTP_COOKIE') return ['cookie SRV insert indirect nocache'];
  if (spec.type === 'SOURCE_IP') return [`stick-table type ipv6 ${stickTable}`, 'stick on src'];
  const name = fetchArgument(spec.cookie_name);
  return [
    `stick-table type binary len 20 ${stickTable}`,
    `stick store-response res.cook(${name}),sha1`,
    `stick match req.cook(${name}),sha1`,
  ];
}

function healthCheck(tree: Tree, monitor: Monitor): string[] {
  const { type, http_method, url_path, http_version, domain_name, expected_codes } = monitor;
  const timeout = `timeout check ${probeOf(monitor).timeoutS}s`;
  if (type === 'PING')
    return [
      timeout,
      'option external-check',
      'external-check path /usr/bin:/bin',
      'external-check command /bin/sh',
    ];
  if (url_path === null || expected_codes === null) return [timeout];
  const host = escapeWord(domain_name ?? hostOf(tree.balancer.vip_address));
  return [
    timeout,
    'option httpchk',
    line(
      `http-check send meth ${http_method} uri ${escapeWord(url_path)}`,
      http_version === 1.1 && `ver HTTP/1.1 hdr Host ${host}`,
    ),
    `http-check expect status ${escapeWord(expected_codes.replaceAll(' ', ''))}`,
  ];
}

function checkOptions(
  monitor: Monitor,
  { monitor_address, monitor_port }: PoolMember,
  pool: Pool,
): string {
  const { intervalS, rise, fall } = probeOf(monitor);
  return line(
    `check inter ${intervalS}s rise ${rise} fall ${fall}`,
    monitor_address && `addr ${hostOf(monitor_address)}`,
    monitor_port !== null && `port ${monitor_port}`,
    checksByTls(monitor) && 'check-ssl',
    pool.tls_enabled && 'check-alpn http/1.1',
    monitor.type === 'HTTPS' &&
      monitor.domain_name &&
      `check-sni ${escapeWord(monitor.domain_name)}`,
  );
}
