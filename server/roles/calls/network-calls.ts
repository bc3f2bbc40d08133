/** How networks are: for `pileus network status`, as lines of `pileus status`, and as metrics. */
import type { Networks } from '#cloud/network';
import { Counter, Gauge, type Metrics } from '#common';
import type { NetworkStatus } from '../../cloud-types.ts';
import type { ControlHandler } from '../../control/protocol.ts';
import { comingPackages } from '../../packages.ts';
import type { Settings } from '../../settings.ts';
import { networkBar } from '../hosts/network-host.ts';

export function networkCalls(
  networks: Networks,
  { backend }: Settings['network'],
): Readonly<Record<string, ControlHandler>> {
  const bar = backend === 'auto' ? networkBar() : undefined;
  return { 'network-status': async () => networkStatus(networks, bar) };
}

/** `bar`: why the first port or router would start nothing. */
export function networkStatus(
  networks: Pick<Networks, 'status'>,
  bar: ReturnType<typeof networkBar>,
): NetworkStatus {
  const { drift, ...status } = networks.status();
  if (status.state === 'off' && bar !== undefined) return { state: 'missing', ...bar };
  const packages = comingPackages();
  if (status.state === 'starting' && packages !== undefined)
    return { state: 'starting', reason: packages };
  if (drift === undefined) return status;
  const { mended, restarts, inSync, lastError, lastMendedAtUs, setAside } = drift;
  const at = lastMendedAtUs === undefined ? null : new Date(lastMendedAtUs / 1_000).toISOString();
  return {
    ...status,
    drift: {
      mended,
      restarts,
      in_sync: inSync,
      last_error: lastError ?? null,
      last_mended_at: at,
      set_aside: setAside.map(({ subject, reason }) => ({
        type: subject.kind,
        id: subject.id,
        reason,
      })),
    },
  };
}

/** What of networks is not as their owners said. */
export function networkProblems(networks: Pick<Networks, 'status'>): string[] {
  const { drift, hosts = [] } = networks.status();
  const { setAside = [], lastError } = drift ?? {};
  const problems = hosts.map(({ host, reason }) => `the network of host ${host}: ${reason}`);
  if (setAside.length > 0)
    problems.push(
      `${setAside.length} parts of networks are not as their owners said, since OVN refuses them: pileus network status`,
    );
  if (lastError !== undefined)
    problems.push(`networks are as they were before the last changes: ${lastError}`);
  return problems;
}

/** What others changed, or what ended, since the start; it is as it should be again. */
export function networkRepairs(networks: Pick<Networks, 'status'>): string[] {
  const { mended = 0, restarts = 0, lastMendedAtUs } = networks.status().drift ?? {};
  const last =
    lastMendedAtUs === undefined
      ? ''
      : `, last at ${new Date(lastMendedAtUs / 1_000).toISOString()}`;
  return [
    ...(mended === 0 ? [] : [`networks: ${mended} rows that others had changed${last}`]),
    ...(restarts === 0 ? [] : [`networks: ${restarts} daemons that had ended`]),
  ];
}

export function meterNetworks(networks: Networks, metrics: Metrics): void {
  new Gauge({
    name: 'pileus_network_in_sync',
    help: "1 when OVN's northbound database was as the model says at the last look, 0 when not or when OVN is off.",
    registers: [metrics],
    collect() {
      this.set(networks.status().drift?.inSync === true ? 1 : 0);
    },
  });
  new Gauge({
    name: 'pileus_network_rows_refused',
    help: 'Rows that OVN does not take and that are set aside; `pileus network status` names them.',
    registers: [metrics],
    collect() {
      this.set(networks.status().drift?.setAside.length ?? 0);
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
    'pileus_network_rows_mended_total',
    'Rows of OVN that others had changed and that were mended.',
    () => networks.status().drift?.mended ?? 0,
  );
  count(
    'pileus_network_daemon_restarts_total',
    'Daemons of Open vSwitch and OVN that had ended and were started again.',
    () => networks.status().drift?.restarts ?? 0,
  );
}
