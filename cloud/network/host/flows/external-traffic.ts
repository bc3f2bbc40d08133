/**
 * Counts external traffic with flows in each host's external bridges: by floating IP where there is
 * one, and otherwise by router. Traffic between this cloud's routers is not counted.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { KeyedLocks } from '#common';
import type { Model } from '../../ovn/model.ts';
import { run } from '../commands.ts';
import type { HostSwitch } from '../switch.ts';

export interface ExternalAddresses {
  /** The external MAC addresses of routers and distributed floating IPs. */
  readonly macs: readonly string[];
  /** Floating IPs that are associated with a port. */
  readonly addresses: readonly string[];
}

/** Byte counts since the flows were installed or the switch was started. */
export interface TrafficCount {
  /** A MAC address or floating IP. */
  readonly who: string;
  /** Toward the guests. */
  readonly incomingBytes: number;
  readonly outgoingBytes: number;
}

export const noExternalAddresses: ExternalAddresses = { macs: [], addresses: [] };

export function externalAddressesOf(
  model: Model,
  distributesFloatingIps = false,
): ExternalAddresses {
  const macs = [...model.router.values()].flatMap(
    ({ gatewayPortId }) => model.port.get(gatewayPortId ?? '')?.mac_address ?? [],
  );
  const addresses = [...model.floatingip.values()].flatMap(({ router_id, floating_ip_address }) =>
    router_id === null ? [] : [floating_ip_address],
  );
  for (const { port_id, externalPortId } of distributesFloatingIps
    ? model.floatingip.values()
    : []) {
    const external = model.port.get(externalPortId);
    if (port_id !== null && external !== undefined) macs.push(external.mac_address);
  }
  return { macs: macs.sort(), addresses: addresses.sort() };
}

export class ExternalTrafficCounter {
  private readonly host: HostSwitch;
  /** A renewal must not write older addresses after newer ones. */
  private readonly locks = new KeyedLocks();
  private desired = noExternalAddresses;
  /** The flows in the bridges; undefined if they are unknown. */
  private written: Flows | undefined;

  constructor(host: HostSwitch) {
    this.host = host;
  }

  ensure(desired: ExternalAddresses): Promise<void> {
    return this.locks.within('flows', async () => {
      if (JSON.stringify(desired) === JSON.stringify(this.desired)) return;
      await this.apply(desired);
      this.desired = desired;
    });
  }

  /** Writes all flows again, because a restarted switch has none. */
  renew(): Promise<void> {
    return this.locks.within('flows', async () => {
      this.written = undefined;
      if (this.desired.macs.length > 0) await this.apply(this.desired);
    });
  }

  async read(): Promise<readonly TrafficCount[]> {
    if (this.desired.macs.length === 0) return [];
    const counters = new Map<string, { incomingBytes: number; outgoingBytes: number }>();
    for (const bridge of this.bridges) {
      const text = await run('ovs-ofctl', ['--no-names', 'dump-flows', bridge]);
      for (const [, bytes, , end, who = ''] of text.matchAll(countingFlow)) {
        const sum = counters.getOrInsertComputed(who, () => ({
          incomingBytes: 0,
          outgoingBytes: 0,
        }));
        sum[end === 'src' ? 'outgoingBytes' : 'incomingBytes'] += Number(bytes);
      }
    }
    return [...counters].map(([who, sums]) => ({ who, ...sums }));
  }

  private get bridges(): readonly string[] {
    const { integration } = this.host.names;
    return this.host.bridges
      .filter((bridge) => bridge !== integration)
      .map((bridge) => `unix:${join(this.host.options.folder, `${bridge}.mgmt`)}`);
  }

  /** Sends only the difference: there can be thousands of flows, and they hold the counters. */
  private async apply(desired: ExternalAddresses): Promise<void> {
    const file = join(this.host.options.folder, 'outside.flows');
    const flows = flowsOf(desired);
    const before = this.written;
    const [command, lines] =
      before === undefined
        ? ['replace-flows', [...flows].map(flowText)]
        : ['add-flows', changesOf(before, flows)];
    fs.writeFileSync(file, lines.map((line) => `${line}\n`).join(''));
    // A failed write may have changed some of the bridges.
    this.written = undefined;
    for (const bridge of this.bridges)
      await run('ovs-ofctl', ['-O', 'OpenFlow14', '--bundle', command, bridge, file]);
    this.written = flows;
  }
}

/** Match, with its priority → actions. */
export type Flows = ReadonlyMap<string, string>;

const flowText = ([match, actions]: readonly [string, string]) => `${match},actions=${actions}`;

/** Returns `add` and `delete` lines for a flow file. */
export function changesOf(before: Flows, after: Flows): readonly string[] {
  const removed = [...before.keys()].filter((match) => !after.has(match));
  const fresh = [...after].filter(([match, actions]) => before.get(match) !== actions);
  return [
    ...removed.map((match) => `delete_strict ${match}`),
    ...fresh.map((flow) => `add ${flowText(flow)}`),
  ];
}

const countingFlow =
  /n_bytes=(\d+),.*priority=(?:10|20),\w+,(dl|nw)_(src|dst)=(\S+) actions=NORMAL/g;

/** A conjunctive match takes two flows for each router, instead of one for each pair. */
const between = ['priority=30,conj_id=1', 'NORMAL'] as const;

export function flowsOf({ macs, addresses }: ExternalAddresses): Flows {
  const usual = ['priority=0', 'NORMAL'] as const;
  if (macs.length === 0) return new Map([usual]);
  const counting = [
    ...addresses.flatMap((one) => [`20,ip,nw_src=${one}`, `20,ip,nw_dst=${one}`]),
    ...macs.flatMap((one) =>
      ['ip', 'ipv6'].flatMap((kind) => [`10,${kind},dl_src=${one}`, `10,${kind},dl_dst=${one}`]),
    ),
  ].map((match) => [`priority=${match}`, 'NORMAL'] as const);
  const ours = macs.flatMap((one) => [
    [`priority=30,dl_src=${one}`, 'conjunction(1,1/2)'] as const,
    [`priority=30,dl_dst=${one}`, 'conjunction(1,2/2)'] as const,
  ]);
  return new Map([usual, between, ...ours, ...counting]);
}
