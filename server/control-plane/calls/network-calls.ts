/** The state of networks, for `pileus network status`, `pileus status` and the metrics. */
import type { Networks } from '#cloud/network';
import { findNetworkObstacle } from '#cloud/network/machine/requirements';
import { Counter, Gauge, type Metrics } from '#common';
import { installProgress } from '#common/system/packages';
import type { NetworkStatus } from '#core/control/calls/call-results';
import type { Handlers } from '#core/control/calls/call-table';
import type { Settings } from '../../settings.ts';

export function networkCalls(
  networks: Networks,
  { backend }: Settings['network'],
): Handlers<'network-'> {
  const obstacle = backend === 'auto' ? findNetworkObstacle() : undefined;
  return { 'network-status': async () => networkStatus(networks, obstacle) };
}

/** `obstacle` is the reason why this process cannot start OVN, if there is one. */
export function networkStatus(
  networks: Pick<Networks, 'status'>,
  obstacle: ReturnType<typeof findNetworkObstacle>,
): NetworkStatus {
  const { drift, functions = [], ...status } = networks.status();
  if (status.state === 'off' && obstacle !== undefined) return { state: 'missing', ...obstacle };
  const packages = installProgress();
  if (status.state === 'starting' && packages !== undefined)
    return { state: 'starting', reason: packages };
  if (drift === undefined) return status;
  const { repaired, restarts, inSync, lastError, lastRepairedAtUs, setAside } = drift;
  const at =
    lastRepairedAtUs === undefined ? null : new Date(lastRepairedAtUs / 1_000).toISOString();
  return {
    ...status,
    ...(functions.length > 0 && {
      functions: functions.map(({ kind, ownerId, phase, reason = null, instances }) => ({
        kind,
        owner_id: ownerId,
        phase,
        reason,
        hosts: instances.map(({ host }) => host),
        restarts: instances.reduce((sum, one) => sum + one.restarts, 0),
      })),
    }),
    drift: {
      repaired,
      restarts,
      in_sync: inSync,
      last_error: lastError ?? null,
      last_repaired_at: at,
      set_aside: setAside.map(({ subject, reason }) => ({
        type: subject.kind,
        id: subject.id,
        reason,
      })),
    },
  };
}

/** Hosts and resources whose configuration is not in effect. */
export function networkProblems(networks: Pick<Networks, 'status'>): string[] {
  const { drift, hosts = [], functions = [] } = networks.status();
  const { setAside = [], lastError } = drift ?? {};
  const problems = hosts.map(({ host, reason }) => `the network of host ${host}: ${reason}`);
  if (setAside.length > 0)
    problems.push(
      `${setAside.length} network changes were rejected by OVN. Remedy: change or delete the resources that \`pileus network status\` lists`,
    );
  const failed = functions.filter(({ phase }) => phase === 'error').length;
  if (failed > 0)
    problems.push(`${failed} network functions have failed. Remedy: see \`pileus network status\``);
  if (lastError !== undefined)
    problems.push(
      `networks could not be updated: ${lastError}. Remedy: see \`pileus network status\``,
    );
  return problems;
}

/** Repairs and daemon restarts since the start. */
export function networkRepairs(networks: Pick<Networks, 'status'>): string[] {
  const { repaired = 0, restarts = 0, lastRepairedAtUs } = networks.status().drift ?? {};
  const last =
    lastRepairedAtUs === undefined
      ? ''
      : `, last at ${new Date(lastRepairedAtUs / 1_000).toISOString()}`;
  return [
    ...(repaired === 0
      ? []
      : [`networks: ${repaired} rows or rules changed by another program${last}`]),
    ...(restarts === 0 ? [] : [`networks: ${restarts} daemons restarted`]),
  ];
}

export function meterNetworks(networks: Networks, metrics: Metrics): void {
  new Gauge({
    name: 'pileus_network_in_sync',
    help: '1 if the OVN northbound database was in sync at the last check; 0 if it was not, or if OVN is not running.',
    registers: [metrics],
    collect() {
      this.set(networks.status().drift?.inSync === true ? 1 : 0);
    },
  });
  new Gauge({
    name: 'pileus_network_rows_refused',
    help: 'Rows that OVN rejected; `pileus network status` lists them.',
    registers: [metrics],
    collect() {
      this.set(networks.status().drift?.setAside.length ?? 0);
    },
  });
  new Gauge({
    name: 'pileus_network_functions',
    help: 'Network functions by kind and phase: pending, active or error.',
    labelNames: ['kind', 'phase'],
    registers: [metrics],
    collect() {
      this.reset();
      for (const { kind, phase } of networks.status().functions ?? []) this.inc({ kind, phase });
    },
  });
  const count = (name: string, help: string, read: () => number) =>
    new Counter({
      name,
      help,
      registers: [metrics],
      collect() {
        this.reset();
        this.inc(read());
      },
    });
  count(
    'pileus_network_rows_repaired_total',
    'OVN rows, switch settings and firewall rules that were repaired after another program changed them.',
    () => networks.status().drift?.repaired ?? 0,
  );
  count(
    'pileus_network_daemon_restarts_total',
    'Restarts of Open vSwitch and OVN daemons.',
    () => networks.status().drift?.restarts ?? 0,
  );
}
