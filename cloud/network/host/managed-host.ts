/** The backend's interface to a local or remote host, and its local implementation. */

import { KeyedLocks, type Logger, messageOf } from '#common';
import { DnsGuard } from './flows/dns-guard.ts';
import {
  type ExternalAddresses,
  ExternalTrafficCounter,
  type TrafficCount,
} from './flows/external-traffic.ts';
import { scheduleGuard } from './flows/guard-flows.ts';
import { RouterGuard } from './flows/router-guard.ts';
import type { InstanceParts } from './functions/instance.ts';
import { LocalFunctions, removeFunctions } from './functions/local-functions.ts';
import type { FunctionHost } from './functions/messages.ts';
import {
  type HostNetwork,
  pluggedPorts,
  plugPort,
  removeStrayTaps,
  unplugPort,
} from './host-network.ts';
import { MemberMeshes } from './members/member-meshes.ts';
import {
  type MetadataEndpoint,
  MetadataEndpoints,
  type MetadataHandler,
  type MetadataParts,
} from './metadata.ts';
import { ensureOverlays, type Overlay } from './overlays.ts';
import type { Supervised } from './supervision.ts';
import { HostSwitch, type SwitchOptions, type Uplink } from './switch.ts';
import { TunnelAddress } from './tunnel-address.ts';
import { SwitchUpkeep } from './upkeep.ts';

/** The desired state of a host, derived from the model. */
export interface DesiredHostState {
  readonly overlays: readonly Overlay[];
  /** Addresses of the other hosts. */
  readonly peers: readonly string[];
  readonly places: readonly MetadataEndpoint[];
  /** The MAC addresses that may not send router advertisements. */
  readonly guarded: readonly string[];
  /** The addresses whose external traffic is counted. */
  readonly outside: ExternalAddresses;
}

export interface ManagedHost extends Pick<HostNetwork, 'plug' | 'unplug' | 'plugged'> {
  readonly hostname: string;
  /** Its tunnel address; undefined if there are no other hosts. */
  readonly address: string | undefined;
  /** Undefined until its switch runs. */
  readonly functions: FunctionHost | undefined;
  /** Starts the daemons that are not running, and returns their names. */
  ensure(): Promise<readonly string[]>;
  /** Applies the desired state. Idempotent. */
  applyState(desired: DesiredHostState): Promise<void>;
  crossings(): Promise<readonly TrafficCount[]>;
  isAlive(): boolean;
  /** The addresses of other hosts that do not answer ARP. */
  readonly silent: readonly string[];
  readonly problem: string | undefined;
}

export interface LocalHostParts
  extends SwitchOptions,
    Pick<MetadataParts, 'whoIs'>,
    Pick<InstanceParts, 'install' | 'kinds'> {
  readonly log: Logger;
  handler(): MetadataHandler | undefined;
}

export class LocalHost implements ManagedHost {
  readonly functions: LocalFunctions;
  private readonly host: HostSwitch;
  private readonly metadata: MetadataEndpoints;
  private readonly guard: RouterGuard;
  private readonly dnsGuard: DnsGuard;
  private readonly upkeep: SwitchUpkeep;
  private readonly outside: ExternalTrafficCounter;
  private readonly tunnelAddress: TunnelAddress;
  private readonly meshes: MemberMeshes | undefined;
  private peers: readonly string[] = [];
  private overlaid: string | undefined;
  private arranging: Promise<void> | undefined;
  private swept = false;
  /** The generations in which the meshes and the traffic counters were last restored. */
  private settledIn = '';
  private countedIn = '';
  private readonly log: Logger;
  /** Bridges, ports, settings and firewall rules that were restored. */
  repaired = 0;
  /** Incremented when the applied state may have been lost, and must be applied again. */
  renewals = 0;
  /** The last failure of each part that has not succeeded since. */
  private readonly problems = new Map<string, string>();
  /** Two parts must not configure the switch at once. */
  private readonly locks = new KeyedLocks();

  constructor(parts: LocalHostParts) {
    const { handler, whoIs, log, clock, install, kinds } = parts;
    this.host = new HostSwitch(parts);
    this.functions = new LocalFunctions({ host: this.host, log, install, kinds });
    this.guard = new RouterGuard(this.host);
    this.dnsGuard = new DnsGuard(this.host);
    this.upkeep = new SwitchUpkeep(this.host);
    this.outside = new ExternalTrafficCounter(this.host);
    this.tunnelAddress = new TunnelAddress(this.host);
    this.meshes = parts.member && new MemberMeshes(this.host, parts.member);
    this.log = log;
    this.metadata = new MetadataEndpoints({ host: this.host, log, clock, handler, whoIs });
  }

  get hostname(): string {
    return this.host.options.hostname;
  }

  get address(): string | undefined {
    return this.host.uplink?.address;
  }

  get silent(): readonly string[] {
    return this.tunnelAddress.silent;
  }

  get problem(): string | undefined {
    return this.problems.size === 0 ? undefined : [...new Set(this.problems.values())].join('; ');
  }

  /** A start needs only this part. */
  ensure(): Promise<readonly string[]> {
    return this.recorded('switch', () => this.locks.within('switch', () => this.check()));
  }

  /** Each has a timer of its own, so that a part that fails skips no other. */
  get parts(): readonly Supervised[] {
    const locked = (work: () => Promise<void>) => () => this.locks.within('switch', work);
    const checks: Record<string, () => Promise<void>> = {
      upkeep: locked(() => this.repair()),
      counters: locked(() => this.renewCounters()),
      tunnel: locked(() => this.tunnelAddress.check(this.peers)),
      dns: scheduleGuard(this.dnsGuard, () => this.generation),
      router: scheduleGuard(this.guard, () => this.generation),
    };
    const others = Object.entries(checks).map(([name, check]) => ({
      ensure: async () => {
        if (this.host.isSwitching) await this.recorded(name, check);
        return [];
      },
    }));
    return [{ ensure: () => this.host.revive() }, this, ...others];
  }

  /** Changes whenever the switch may have lost flows, also if its setup fails. */
  private get generation(): string {
    return String([this.host.life, this.repaired, ...this.host.daemons.map(({ pid }) => pid)]);
  }

  private async recorded<T>(part: string, work: () => Promise<T>): Promise<T> {
    try {
      const result = await work();
      this.problems.delete(part);
      return result;
    } catch (error) {
      this.problems.set(part, messageOf(error));
      throw error;
    }
  }

  private async check(): Promise<string[]> {
    const started = await this.host.ensure();
    // Before the first port is plugged, removes the taps that a killed process left half plugged.
    if (!this.swept) await removeStrayTaps(this.host);
    this.swept = true;
    const { generation } = this;
    const isNew = generation !== this.settledIn;
    if (isNew) {
      // A new database has no overlay bridges.
      this.overlaid = undefined;
      this.renewals++;
    }
    await this.meshes?.check(isNew);
    this.settledIn = generation;
    return started;
  }

  private async repair(): Promise<void> {
    const repaired = await this.upkeep.check();
    if (repaired > 0)
      this.log.warn({ repaired }, 'repaired drift in the switch or its firewall rules');
    this.repaired += repaired;
  }

  private async renewCounters(): Promise<void> {
    const { generation } = this;
    if (generation !== this.countedIn) await this.outside.renew();
    this.countedIn = generation;
  }

  /** Gives the host a tunnel address, because other hosts are joining. */
  join(uplink: Uplink): Promise<void> {
    return this.host.join(uplink);
  }

  /** A call during another one only waits for it. The next check applies the newer state. */
  async applyState(desired: DesiredHostState): Promise<void> {
    if (this.arranging !== undefined) return await this.arranging;
    this.arranging = this.make(desired).finally(() => {
      this.arranging = undefined;
    });
    await this.arranging;
  }

  private async make({
    overlays,
    peers,
    places,
    guarded,
    outside,
  }: DesiredHostState): Promise<void> {
    this.peers = peers;
    // Only a network with DHCP in IPv4 has a metadata endpoint.
    this.dnsGuard.hasGuests = places.length > 0 || guarded.length > 0;
    await this.guard.ensure(guarded);
    const reachable = this.host.uplink === undefined ? [] : peers;
    const stamp = JSON.stringify([overlays, reachable]);
    if (this.overlaid !== stamp) {
      await ensureOverlays(this.host, overlays, reachable);
      this.overlaid = stamp;
    }
    await this.metadata.ensure(places);
    // Comes last, because guests need the steps above more urgently than metering.
    await this.outside.ensure(outside);
  }

  isAlive(): boolean {
    return this.host.daemons.every((daemon) => daemon.pid !== undefined);
  }

  anyRuns(): boolean {
    return this.host.daemons.some((daemon) => daemon.pid !== undefined);
  }

  hasGuests(): Promise<boolean> {
    return this.host.hasGuests();
  }

  plug(...args: Parameters<HostNetwork['plug']>) {
    return plugPort(this.host, ...args);
  }

  unplug(portId: string): Promise<void> {
    return unplugPort(this.host, portId);
  }

  plugged() {
    return pluggedPorts(this.host);
  }

  crossings() {
    return this.outside.read();
  }

  async stop(): Promise<void> {
    await removeFunctions(this.host);
    await this.metadata.close();
    await this.host.stop();
  }
}

export interface HostProblem {
  readonly host: string;
  readonly reason: string;
}

export function problemsOf(
  ends: readonly ManagedHost[],
  ofDatabases: ReadonlyMap<string, string> | undefined,
): HostProblem[] {
  const silent = new Set(ends.flatMap((host) => host.silent));
  return ends.flatMap(({ hostname, problem, address = '' }): HostProblem[] => {
    const reason = problem ?? ofDatabases?.get(hostname);
    if (reason !== undefined) return [{ host: hostname, reason }];
    return silent.has(address) ? [{ host: hostname, reason: silence(address) }] : [];
  });
}

const silence = (address: string): string =>
  `the tunnel endpoint ${address} is unreachable, so its servers cannot reach other hosts. Remedy: connect the NICs named by network.tunnelNic on all machines to one network; between members without it, open the UDP port of the tunnels, by default 4799`;
