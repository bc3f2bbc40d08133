/**
 * The controller's view of the cluster: the current map, a client for each device, and the rollout
 * of a new map.
 *
 *  1. The map is persisted, on a majority of the members if there are any, so that the next
 *     controller continues with that map.
 *  2. This process switches to the new map and drains operations on the old map; then the other API
 *     nodes do.
 *  3. Storage nodes receive the map, and reject clients with an older map.
 *
 * Invariant: consecutive maps differ in at most one replica per partition. Before the next map,
 * every client has completed step 2 or is fenced by step 3.
 */
import { isDeepStrictEqual } from 'node:util';
import { assert, type Clock, Failure, type Logger } from '#common';
import { JointRing, type RingView } from '#ring';
import type { DeviceService, NodeClient } from '#wire';
import { type ClusterMap, type ClusterNode, hasGrown, supersedes, viewOf } from './cluster-map.ts';
import { readsGrownRings } from './map-release.ts';

/** Sends a map to a group of peers, such as the members or the connected nodes. */
export interface MapPublisher {
  /** Returns the names of the peers that have adopted the map. */
  publish(map: ClusterMap): Promise<ReadonlySet<string>>;
}

/** A user of the ring. `follow` resolves when no operation uses the previous ring. */
export interface RingFollower {
  follow(
    ring: RingView,
    devices: ReadonlyMap<number, DeviceService>,
    map: ClusterMap,
  ): Promise<void>;
}

export interface MembershipParts {
  readonly map: ClusterMap;
  /** Persists a new map before it is used. */
  saveMap(map: ClusterMap): Promise<void> | void;
  /** Devices of this process, by ring id. */
  readonly local: Map<number, DeviceService>;
  /** A local device has left the ring, and no client of this process uses it any more. */
  onLeft?(id: number): void;
  connect(
    node: ClusterNode,
    ringEpoch: number,
    isOtherNode: (devices: readonly number[]) => boolean,
  ): NodeClient;
  readonly clock: Clock;
  readonly log: Logger;
  /** Another process changes the map, and sends it to this process. */
  readonly isFollower?: boolean;
  /** This machine's name, if it is a member. */
  readonly member?: string | undefined;
}

/** Where a cluster of members keeps its map. */
export interface SharedMap {
  isLeading(): boolean;
  /** Resolves when a majority has stored the map. */
  commit(map: ClusterMap): Promise<void>;
}

/** `devices` are the devices that have moved to this address. */
export type NodeAddress = Pick<ClusterNode, 'name' | 'host' | 'port'> &
  Partial<Pick<ClusterNode, 'devices'>>;

interface NodeConnection {
  readonly node: ClusterNode;
  readonly client: NodeClient;
  readonly devices: Map<number, DeviceService>;
}

const retryMs = 500;

export class Membership {
  readonly devices = new Map<number, DeviceService>();
  private readonly parts: MembershipParts;
  private readonly connections = new Map<string, NodeConnection>();
  private current: ClusterMap;
  /** The nodes as they are connected. */
  private nodes: readonly ClusterNode[] = [];
  private currentView: RingView;
  private followers: readonly RingFollower[] = [];
  private publishers: readonly MapPublisher[] = [];
  private publishing: Promise<unknown> = Promise.resolve();
  /** The nodes that the rollout of the current map is waiting for. */
  waitsFor: readonly string[] = [];
  /** The members' current addresses and devices, which override those of the map. */
  addresses: readonly NodeAddress[] = [];

  /** Each function lists the releases of a group of peers. An unknown release is empty. */
  readonly peerReleases: (() => readonly string[])[] = [];

  /** This process has received a map from a controller. */
  private isLed = false;
  private shared: SharedMap | undefined;
  /** This machine's name, if it is a member. */
  member: string | undefined;

  constructor(parts: MembershipParts) {
    this.parts = parts;
    this.member = parts.member;
    this.current = parts.map;
    this.currentView = viewOf(parts.map);
    this.updateConnections(this.current, this.currentView);
  }

  get map(): ClusterMap {
    return this.current;
  }

  get view(): RingView {
    return this.currentView;
  }

  get clock(): Clock {
    return this.parts.clock;
  }

  get local(): ReadonlyMap<number, DeviceService> {
    return this.parts.local;
  }

  get isMember(): boolean {
    return this.member !== undefined;
  }

  get isFollower(): boolean {
    if (this.isMember) return this.shared?.isLeading() !== true;
    return this.parts.isFollower === true || this.isLed;
  }

  /** Whether every machine can follow a ring with fragment tables or more partitions. */
  get mayGrow(): boolean {
    const releases = this.peerReleases.flatMap((list) => list());
    return hasGrown(this.current) || releases.every(readsGrownRings);
  }

  /** Storage nodes connect only to the controller, so a follower's change would never end. */
  mustLead(): void {
    if (!this.isFollower) return;
    const message = "This node is not the cluster's controller. Run the command on the controller";
    throw new Failure('conflict', 'not-the-controller', message);
  }

  shareWith(member: string, shared: SharedMap): void {
    this.member = member;
    this.shared = shared;
  }

  /** Whether a node of the map cannot be reached, or refuses this process. */
  isDisconnected(node: string): boolean {
    return this.connections.get(node)?.client.connected === false;
  }

  followedBy(followers: readonly RingFollower[]): void {
    this.followers = followers;
  }

  publishTo(publishers: readonly MapPublisher[]): void {
    this.publishers = publishers;
  }

  /** The node that a device is on; undefined for this process's own, unless it is a member. */
  nodeOf(device: number): ClusterNode | undefined {
    return this.nodes.find(({ devices }) => devices.includes(device));
  }

  /** Also a device of a joining member, which the ring does not have yet. */
  findDevice(id: number): DeviceService | undefined {
    const connection = this.connections.get(this.nodeOf(id)?.name ?? '');
    return this.devices.get(id) ?? connection?.client.device(id);
  }

  addLocal(id: number, device: DeviceService): void {
    this.parts.local.set(id, device);
  }

  removeLocal(id: number): void {
    this.parts.local.delete(id);
  }

  /** Changes run one at a time. Resolves when the new map is in force everywhere. */
  async change(
    by: (map: ClusterMap) => Omit<ClusterMap, 'epoch'>,
    signal: AbortSignal,
  ): Promise<void> {
    this.mustLead();
    await this.whileUnchanged(async () => {
      await this.spread(signal);
      const map = { ...by(this.current), epoch: this.current.epoch + 1 };
      if (this.shared !== undefined) await this.shared.commit(map);
      await this.activate(map);
      await this.spread(signal);
    });
  }

  /**
   * A change after the loss of nodes, which can no longer confirm the present map. They must be
   * powered off, since nothing keeps them from serving clients of that map.
   */
  async force(by: (map: ClusterMap) => ClusterMap, signal: AbortSignal): Promise<void> {
    this.mustLead();
    assert(this.shared === undefined, 'members force a map together with a term');
    await this.whileUnchanged(async () => {
      await this.activate({ ...by(this.current), epoch: this.current.epoch + 1 });
      await this.spread(signal);
    });
  }

  /** Resolves when no process can complete a write under an earlier map. */
  confirm(signal: AbortSignal): Promise<void> {
    return this.whileUnchanged(() => this.spread(signal));
  }

  /** Switches to a map that another process has issued. */
  adopt(map: ClusterMap): Promise<void> {
    this.isLed = true;
    return this.whileUnchanged(async () => {
      if (!supersedes(map, this.current)) return;
      // A map that release 0.5.0 stored lacks `lossEpoch`.
      const { lossEpoch = this.current.lossEpoch } = map;
      await this.activate(lossEpoch === undefined ? map : { ...map, lossEpoch });
    });
  }

  /** Follows members and disks that have moved. The map follows once there is a controller. */
  async relocate(addresses: readonly NodeAddress[]): Promise<void> {
    this.addresses = addresses;
    const hasMoved = () => !isDeepStrictEqual(this.located(this.current.nodes), this.nodes);
    if (!hasMoved()) return;
    await this.whileUnchanged(async () => {
      if (!hasMoved()) return;
      const { current: map, currentView: view } = this;
      this.updateConnections(map, view);
      await Promise.all(this.followers.map((one) => one.follow(view, this.devices, map)));
    });
  }

  /** Runs `work` between two changes of the map. */
  whileUnchanged<T>(work: () => Promise<T>): Promise<T> {
    const done = this.publishing.then(work);
    // The caller handles the failure.
    this.publishing = done.catch(() => undefined);
    return done;
  }

  async close(): Promise<void> {
    await Promise.all([...this.connections.values()].map(({ client }) => client.close()));
  }

  private async activate(map: ClusterMap): Promise<void> {
    await this.parts.saveMap(map);
    const view = viewOf(map);
    this.updateConnections(map, view);
    await Promise.all(this.followers.map((one) => one.follow(view, this.devices, map)));
    await Promise.all(
      [...this.connections.values()].map(({ client }) => client.announce(map.epoch)),
    );
    const before = this.currentView;
    // Set last. A node that connects earlier must not fence the operations on the old map.
    this.current = map;
    this.currentView = view;
    for (const id of this.parts.local.keys())
      if (before.devices[id] !== undefined && view.devices[id] === undefined)
        this.parts.onLeft?.(id);
    this.parts.log.info({ epoch: map.epoch, moving: map.next !== undefined }, 'the ring changed');
  }

  /** Sends the map until the nodes that lack the map cannot form a majority of any partition. */
  private async spread(signal: AbortSignal): Promise<void> {
    for (;;) {
      signal.throwIfAborted();
      this.mustLead();
      const names = new Set<string>();
      for (const publishers of this.publishers)
        for (const name of await publishers.publish(this.current)) names.add(name);
      const missing = this.nodes.filter(({ name }) => !names.has(name));
      this.waitsFor = isCovered(this.current, missing) ? [] : missing.map(({ name }) => name);
      if (this.waitsFor.length === 0) return;
      await this.parts.clock.sleep(retryMs, signal);
    }
  }

  private located(nodes: readonly ClusterNode[]): ClusterNode[] {
    const moved = new Set(this.addresses.flatMap(({ devices = [] }) => devices));
    return nodes.map((node) => {
      const { devices = [], ...address } =
        this.addresses.find(({ name }) => name === node.name) ?? {};
      const staying = node.devices.filter((id) => !moved.has(id));
      return { ...node, ...address, devices: [...staying, ...devices] };
    });
  }

  private updateConnections(map: ClusterMap, view: RingView): void {
    const { local } = this.parts;
    const [nodes, epoch] = [this.located(map.nodes), map.epoch];
    for (const [name, connection] of this.connections) {
      const node = nodes.find((one) => one.name === name);
      if (node !== undefined && isSameAddress(node, connection.node)) continue;
      this.connections.delete(name);
      connection.client
        .close()
        .catch((error: unknown) => this.parts.log.warn({ err: error }, name));
    }
    this.nodes = nodes;
    this.devices.clear();
    for (const node of nodes) {
      if (node.name === this.member) continue;
      const connection = this.connectionTo(node, epoch);
      for (const id of node.devices) {
        if (view.devices[id] === undefined) continue;
        const device = connection.devices.get(id) ?? connection.client.device(id);
        connection.devices.set(id, device);
        this.devices.set(id, device);
      }
    }
    // A disk that another member has is at best a copy here.
    for (const [id, device] of local)
      if (view.devices[id] !== undefined && !(this.isMember && this.devices.has(id)))
        this.devices.set(id, device);
  }

  private connectionTo(node: ClusterNode, epoch: number): NodeConnection {
    const known = this.connections.get(node.name);
    if (known !== undefined) return known;
    // A connection outlives changes of its node's devices, so the present map decides.
    const isOtherNode = (devices: readonly number[]) => {
      const owners = devices.flatMap((id) => this.nodeOf(id)?.name ?? []);
      return owners.length > 0 && !owners.includes(node.name);
    };
    const client = this.parts.connect(node, epoch, isOtherNode);
    const connection = { node, client, devices: new Map() };
    this.connections.set(node.name, connection);
    return connection;
  }
}

function isSameAddress(a: ClusterNode, b: ClusterNode): boolean {
  return a.host === b.host && a.port === b.port && a.socket === b.socket;
}

/** Whether the `missing` nodes lack a majority of every partition, in both rings of a wave. */
function isCovered(map: ClusterMap, missing: readonly ClusterNode[]): boolean {
  if (missing.length === 0) return true;
  const stale = new Set(missing.flatMap(({ devices }) => devices));
  const view = viewOf(map);
  const rings = view instanceof JointRing ? [view.before, view.after] : [view];
  return rings.every((ring) => {
    for (let partition = 0; partition < ring.partitionCount; partition++) {
      const owners = ring.primaries(partition);
      const unaware = owners.filter(({ id }) => stale.has(id)).length;
      if (unaware > Math.floor(owners.length / 2)) return false;
    }
    return true;
  });
}

/** The name of a device's machine, for messages. */
export const nodeName = (membership: Pick<Membership, 'nodeOf'>, device: number): string =>
  membership.nodeOf(device)?.name ?? 'controller';

export function noSuchDevice(name: string): Failure {
  const message = `There is no device ${name}. List devices with \`pileus status\``;
  return new Failure('missing', 'no-such-device', message);
}
