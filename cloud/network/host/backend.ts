/**
 * The backend of the network service: OVN and its hosts.
 *
 *  1. Nothing runs before the first port, router or request from a compute host.
 *  2. Then packages are installed, daemons started or adopted, and the databases monitored.
 *  3. From then on the model is rendered, dead daemons are restarted, and metadata is served.
 */

import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import {
  type Clock,
  Failure,
  isFailure,
  type Logger,
  messageOf,
  type Net,
  pollUntil,
  type Timer,
  type WorkObservers,
} from '#common';
import { probeColumns, VipWatch } from '../balancing/vip-watch.ts';
import type { NetworkCore } from '../core.ts';
import { Dispatcher } from '../functions/dispatcher.ts';
import { identifyGuest, metadataNetworksOf } from '../metadata-guests.ts';
import { hasPortOrRouter } from '../model/store.ts';
import { agentsOf, removeChassis } from '../ovn/chassis.ts';
import { monitoredColumns } from '../ovn/desired.ts';
import type { Model } from '../ovn/model.ts';
import { chassisOf, type Drift, Reconciler } from '../ovn/reconciler.ts';
import { OvsdbClient } from '../ovsdb/client.ts';
import { mapOf } from '../ovsdb/values.ts';
import { OvnCentral } from './central.ts';
import { expectedDatapath } from './datapath.ts';
import { externalAddressesOf, type TrafficCount } from './flows/external-traffic.ts';
import { guardedMacs } from './flows/router-guard.ts';
import { HostAddressWatch } from './host-address-watch.ts';
import type { HostNetwork, HostNetworkStatus } from './host-network.ts';
import {
  type HostProblem,
  LocalHost,
  type LocalHostParts,
  type ManagedHost,
  problemsOf,
} from './managed-host.ts';
import { MemberCentral, type MemberCentralParts } from './members/member-central.ts';
import type { MetadataHandler } from './metadata.ts';
import { overlaysOf } from './overlays.ts';
import type { PortStatusWatch } from './port-status-watch.ts';
import { RemoteHost } from './remote-host.ts';
import { Supervision } from './supervision.ts';
import type { Uplink } from './switch.ts';

export type HostPlan = Omit<LocalHostParts, 'central' | 'clock' | 'log' | 'handler' | 'whoIs'>;

export interface BackendOptions {
  readonly core: NetworkCore;
  readonly net: Net;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  /** Holds sockets, databases and logs. A socket path has at most 107 characters. */
  readonly folder: string;
  readonly hosts: readonly HostPlan[];
  /** Set on the controller of a cluster, where all hosts are in other processes. */
  readonly cluster?: Pick<MemberCentralParts, 'term' | 'self' | 'members' | 'caRotations'>;
  readonly up: PortStatusWatch;
  /** Checks privileges and programs. Idempotent; fails `missing`, `denied` or `conflict`. */
  prepare(): Promise<void>;
}

const superviseMs = 1_000;
const syncMs = 30_000;
/** A conflict on this machine, such as with another cloud, may end by itself. */
const retryMs = 10_000;

const chassisColumns = ['name', 'hostname', 'external_ids', 'other_config'];

export class NetworkBackend {
  readonly functions: Dispatcher;
  readonly vips: VipWatch;
  private readonly up: PortStatusWatch;
  private readonly options: BackendOptions;
  private readonly central: OvnCentral;
  private readonly members: MemberCentral | undefined;
  private readonly local: readonly LocalHost[];
  private readonly ends: Map<string, ManagedHost>;
  private readonly placing = new Map<ManagedHost, Promise<void>>();
  private starting: Promise<void> | undefined;
  private northbound: OvsdbClient | undefined;
  private southbound: OvsdbClient | undefined;
  private reconciler: Reconciler | undefined;
  private readonly supervision: Supervision;
  private readonly addressWatch: HostAddressWatch;
  private retry: Timer | undefined;
  private problem: { readonly reason: string; readonly advice: string } | undefined;
  private isClosed = false;
  private restarts = 0;
  private reachedAtMs = Number.NEGATIVE_INFINITY;
  private repairedBefore = 0;
  private renewalsBefore = 0;
  private repairedHereAtUs: number | undefined;
  handler: MetadataHandler | undefined;

  constructor(options: BackendOptions) {
    this.options = options;
    this.up = options.up;
    const { clock, log, observers, core } = options;
    this.central = new OvnCentral(join(options.folder, 'c'), clock, core.random);
    const session = (name: string) => this.remote(name)?.asking;
    const shared = { clock, log, session, random: core.random, folder: this.central.folder };
    this.members = options.cluster && new MemberCentral({ ...options.cluster, ...shared });
    this.local = options.hosts.map(
      (plan) =>
        new LocalHost({
          ...plan,
          clock,
          log,
          central: this.central.southSocket,
          handler: () => this.handler,
          whoIs: (networkId, address) => identifyGuest(core, networkId, address),
        }),
    );
    this.ends = new Map(this.local.map((end) => [end.hostname, end]));
    const watching = {
      core,
      hosts: this.ends,
      chassis: () => (this.southbound ? chassisOf(this.southbound) : []),
      problem: () => (this.reconciler ? undefined : this.problem?.reason),
      changed: () => this.reconciler?.wake(),
    };
    this.functions = new Dispatcher(watching);
    this.vips = new VipWatch(watching);
    core.functions.status = (stored) => this.functions.status(stored);
    core.functions.usage = () => this.functions.usage();
    this.addressWatch = new HostAddressWatch({
      prepare: () => (this.members ? this.reachAll() : options.prepare()),
      prepared: (error) => this.settle(error),
    });
    this.supervision = new Supervision({
      clock,
      log,
      observers,
      everyMs: superviseMs,
      onChecked: (started) => this.onChecked(started),
      failed: (error) =>
        log.error(
          { err: error },
          `failed to start or configure Open vSwitch or OVN: ${messageOf(error)}`,
        ),
    });
  }

  private settle(error: unknown): void {
    const advice = isFailure(error) ? error.facts.advice : undefined;
    if (error === undefined) this.problem = undefined;
    else
      this.problem =
        isFailure(error) && typeof advice === 'string'
          ? { reason: error.sentence, advice }
          : {
              reason: messageOf(error),
              advice: 'see log/pileus.log and the logs in run/net of the data folder',
            };
  }

  /** Connects a remote host to OVN's southbound database, with the rights of its chassis. */
  southAs(chassis: string): Promise<Duplex> {
    return this.members?.southAs(chassis) ?? this.central.access.connect(chassis);
  }

  /** Gives the local hosts a tunnel address before remote hosts connect. */
  async expectOthers(uplink: Uplink): Promise<void> {
    await this.local[0]?.join(uplink);
  }

  /** Adds a remote host that has connected. The returned function removes it. */
  join(end: ManagedHost): () => void {
    this.ends.set(end.hostname, end);
    this.members?.cluster.wake();
    // A member's switch need not wait for the databases to elect their leaders.
    if (this.starting !== undefined && this.members !== undefined) void this.reach(end);
    else if (this.starting !== undefined) {
      this.starting
        .then(() => this.reach(end))
        // The status reports why the backend did not start.
        .catch(() => undefined);
    }
    return () => {
      if (this.ends.get(end.hostname) === end) this.ends.delete(end.hostname);
      this.reconciler?.wake();
    };
  }

  /** Starts the backend as soon as the model needs it, now or later. */
  async open(): Promise<void> {
    const { core } = this.options;
    core.onChange(() => {
      this.reconciler?.wake();
      if (this.starting === undefined) void this.startIfNeeded();
    });
    await this.startIfNeeded();
  }

  private async startIfNeeded(): Promise<void> {
    if (
      this.isClosed ||
      this.starting !== undefined ||
      !(await hasPortOrRouter(this.options.core.db))
    )
      return;
    // Runs in the background. A failure appears in `status` and is retried at the next change.
    this.ensure().catch((error: unknown) =>
      this.options.log.warn(`networks are not connected: ${messageOf(error)}`),
    );
  }

  ensure(): Promise<void> {
    this.starting ??= this.start().catch((error: unknown) => {
      this.starting = undefined;
      this.settle(error);
      if (isFailure(error, 'conflict') || (this.members && isFailure(error, 'unreachable')))
        this.retry = this.options.clock.after(retryMs, () => void this.startIfNeeded());
      throw error;
    });
    return this.starting;
  }

  private async start(): Promise<void> {
    const { core, net, clock, log } = this.options;
    await this.options.prepare();
    if (this.isClosed) return;
    await (this.members?.start(() => this.isClosed) ?? this.central.ensure());
    if (this.isClosed) return;
    for (const host of this.local) await host.ensure();
    await this.reachAll();
    const follow = (
      path: string,
      database: string,
      tables: Readonly<Record<string, readonly string[]>>,
    ) =>
      new OvsdbClient({
        net,
        clock,
        log,
        path,
        database,
        tables,
        changed: () => this.changed(),
      });
    this.northbound = follow(this.central.socket, 'OVN_Northbound', monitoredColumns);
    this.southbound = follow(this.central.southSocket, 'OVN_Southbound', {
      Chassis: chassisColumns,
      Encap: ['ip'],
      Service_Monitor: probeColumns,
    });
    this.reconciler = new Reconciler({
      core,
      clock,
      log,
      northbound: this.northbound,
      southbound: this.southbound,
      term: this.options.cluster?.term,
      vips: this.vips,
      rendered: (model) => this.place(model),
    });
    core.observed = {
      isUp: (portId) => this.up.isUp(portId),
      available: true,
      refusalOf: (kind, id) => this.reconciler?.refusalOf(kind, id),
    };
    core.agents = () =>
      agentsOf(
        this.southbound?.rows('Chassis').values() ?? [],
        (name) => this.ends.get(name)?.isAlive() ?? false,
        core.nowUs(),
      );
    this.problem = undefined;
    const others = { ensure: () => this.reconnect() };
    for (const part of [
      this.members ?? this.central,
      others,
      this.functions,
      ...this.local.flatMap(({ parts }) => parts),
    ])
      this.supervision.watch(part);
    await this.untilSynced();
    this.reconciler.wake();
    log.info({ hosts: [...this.ends.keys()] }, 'networks are connected');
  }

  private async untilSynced(): Promise<void> {
    const polling = { clock: this.options.clock, everyMs: 20, limitMs: syncMs };
    if (await pollUntil(polling, () => this.northbound?.synced && this.southbound?.synced)) return;
    throw new Failure(
      'unreachable',
      'ovn-silent',
      'The OVN databases are not responding: check the logs in run/net/c of the data folder',
    );
  }

  private changed(): void {
    if (this.northbound !== undefined) this.up.update(this.northbound.rows('Logical_Switch_Port'));
    this.reconciler?.wake();
  }

  private others(): ManagedHost[] {
    return [...this.ends.values()].filter((end) => !this.local.some((one) => one === end));
  }

  private remote(name: string | undefined): RemoteHost | undefined {
    const end = this.ends.get(name ?? '');
    return end instanceof RemoteHost ? end : undefined;
  }

  private async reachAll(): Promise<void> {
    await Promise.all(this.others().map((end) => this.reach(end)));
  }

  /** Retries the remote hosts that failed, since the cause may be gone. */
  private async reconnect(): Promise<readonly string[]> {
    const nowMs = this.options.clock.monotonicMs();
    if (nowMs - this.reachedAtMs < retryMs) return [];
    this.reachedAtMs = nowMs;
    for (const end of this.others()) if (end.problem !== undefined) await this.reach(end);
    await this.remote(this.options.cluster?.self)?.readSilent();
    return [];
  }

  /** A failure on a remote host does not affect the others. */
  private async reach(end: ManagedHost): Promise<void> {
    try {
      await end.ensure();
      this.reconciler?.wake();
    } catch (error) {
      this.options.log.warn(
        { host: end.hostname },
        `failed to set up a host's network: ${messageOf(error)}`,
      );
    }
  }

  private place(model: Model): void {
    this.addressWatch.check(model);
    this.functions.follow(model);
    const overlays = overlaysOf(model);
    const outside = externalAddressesOf(model, this.members !== undefined);
    // Hosts keep their tunnels to one that is reconnecting, as after a failover.
    const known = [...(this.southbound?.rows('Encap').values() ?? [])].map(({ ip }) => String(ip));
    const connected = [...this.ends.values()].flatMap(({ address }) => address ?? []);
    const addresses = [...new Set([...connected, ...(this.members ? known : [])])].sort();
    for (const end of this.ends.values()) {
      if (this.placing.has(end)) continue;
      const running = end
        .applyState({
          overlays,
          outside,
          peers: addresses.filter((address) => address !== end.address && address !== '127.0.0.1'),
          places: metadataNetworksOf(model, end.hostname),
          guarded: guardedMacs(model, end.hostname),
        })
        .finally(() => this.placing.delete(end));
      this.placing.set(end, running);
      running.catch((error: unknown) =>
        this.options.log.warn(
          { err: error, host: end.hostname },
          `failed to configure metadata and overlay networks: ${messageOf(error)}`,
        ),
      );
    }
  }

  /** Called after each check of the central daemons or of a local host. */
  private onChecked(started: readonly string[]): void {
    const { log, clock } = this.options;
    const repaired = this.repairedHere > this.repairedBefore;
    this.repairedBefore = this.repairedHere;
    if (repaired) this.repairedHereAtUs = clock.nowUs();
    if (started.length > 0) log.warn({ started }, 'restarted network daemons that had exited');
    this.restarts += started.length;
    const renewals = this.local.reduce((sum, host) => sum + host.renewals, 0);
    if (renewals > this.renewalsBefore || started.length > 0) this.reconciler?.wake();
    this.renewalsBefore = renewals;
  }

  host(name: string): HostNetwork | undefined {
    const end = this.ends.get(name);
    if (end === undefined) return undefined;
    return {
      name,
      status: () => this.status(),
      ensure: () => this.ensure(),
      plug: async (port, owner) => {
        await this.ensure();
        return await end.plug(port, owner);
      },
      unplug: (portId) => end.unplug(portId),
      plugged: () => end.plugged(),
    };
  }

  /** External traffic by host. A host that does not respond is left for the next call. */
  async crossings(): Promise<ReadonlyMap<string, readonly TrafficCount[]>> {
    const byHost = new Map<string, readonly TrafficCount[]>();
    if (this.northbound?.synced !== true) return byHost;
    for (const [name, end] of this.ends)
      try {
        byHost.set(name, await end.crossings());
      } catch (error) {
        this.options.log.debug(
          { host: name },
          `failed to read a host's traffic counters: ${messageOf(error)}`,
        );
      }
    return byHost;
  }

  /** By host name. A local switch that has not started has the datapath that it will get. */
  async datapaths(): Promise<Record<string, 'kernel' | 'userspace'>> {
    const types = new Map<string, unknown>();
    for (const { hostname, userspace } of this.options.hosts)
      types.set(hostname, userspace === true ? 'netdev' : await expectedDatapath());
    for (const row of this.southbound?.rows('Chassis').values() ?? [])
      if (this.ends.has(String(row.hostname)))
        types.set(String(row.hostname), mapOf(row.other_config)['datapath-type']);
    return Object.fromEntries(
      [...types].map(([host, type]) => [host, type === 'netdev' ? 'userspace' : 'kernel']),
    );
  }

  get hostNames(): readonly string[] {
    return [...this.ends.keys()];
  }

  status(): HostNetworkStatus {
    if (this.problem !== undefined) return { state: 'missing', ...this.problem };
    if (this.northbound?.synced === true) return { state: 'ready' };
    return { state: this.starting === undefined ? 'off' : 'starting' };
  }

  get hostProblems(): readonly HostProblem[] {
    return problemsOf([...this.ends.values()], this.members?.cluster.problems);
  }

  get drift(): (Drift & { readonly restarts: number }) | undefined {
    const drift = this.reconciler?.drift;
    if (drift === undefined) return undefined;
    const times = [drift.lastRepairedAtUs, this.repairedHereAtUs].filter((at) => at !== undefined);
    return {
      ...drift,
      repaired: drift.repaired + this.repairedHere,
      lastRepairedAtUs: times.length === 0 ? undefined : Math.max(...times),
      restarts: this.restarts,
    };
  }

  private get repairedHere(): number {
    return this.local.reduce((sum, host) => sum + host.repaired, 0);
  }

  private anyRuns(): boolean {
    return (
      this.central.daemons.some((daemon) => daemon.pid !== undefined) ||
      this.local.some((end) => end.anyRuns())
    );
  }

  async removeHost(hostname: string): Promise<void> {
    await this.starting;
    if (this.southbound !== undefined) await removeChassis(this.southbound, hostname);
  }

  /** Leaves the daemons running if guests still use them, and removes everything otherwise. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.retry?.cancel();
    await this.starting?.catch(() => undefined);
    await this.supervision.close();
    await this.reconciler?.close();
    await this.functions.close();
    for (const host of this.local) await host.functions.close();
    await this.addressWatch.close();
    await Promise.allSettled(this.placing.values());
    this.northbound?.close();
    this.southbound?.close();
    // A start that failed half-way may have left daemons, and so may an earlier process.
    if (this.members !== undefined || !this.anyRuns()) return;
    for (const host of this.local) if (await host.hasGuests()) return;
    // Remote hosts keep their current flows.
    for (const host of this.local) await host.stop();
    await this.central.stop();
  }
}
