/** API coverage of the load balancer service (Octavia). */
import type { Caller, Route } from '../../core/api/index.ts';

export function balancerRows(routes: readonly Route<Caller>[]): string[][] {
  const operations = routes.map(({ method, path, policy }) => [
    `\`${method} ${path}\``,
    ...(policy === 'load-balancer:admin' ? ['refused', '501'] : ['works', `\`${policy}\``]),
  ]);
  return [
    ...operations.sort(([a = ''], [b = '']) => (a < b ? -1 : 1)),
    [
      'Statistics of listeners that OVN serves',
      'missing',
      'always 0; the provider `amphora` counts TCP',
    ],
    [
      '`connection_limit`, timeouts and `LEAST_CONNECTIONS` with UDP',
      'partly',
      'stored, because clients send them; flows are distributed by hash, without a limit',
    ],
    [
      'Protocols `SCTP` and `PROMETHEUS`; `SCTP` health monitors; `additional_vips`, `vip_qos_policy_id` or a QoS policy on the port of a VIP, `persistence_timeout`, `persistence_granularity`',
      'refused',
      '501',
    ],
    [
      'UDP on a VIP of an external network; `UDP-CONNECT` with IPv6 or another monitor address',
      'refused',
      '501',
    ],
  ];
}
