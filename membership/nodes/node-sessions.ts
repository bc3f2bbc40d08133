/** The controller's connections from storage nodes and API nodes, over which it sends maps. */
import type { PeerCertificate, TLSSocket } from 'node:tls';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import {
  Failure,
  isFailure,
  type Logger,
  messageOf,
  noteActivity,
  type WorkObservers,
} from '#common';
import { lastingFingerprint, RpcClient } from '#wire';
import { NodeClocks } from '../clock/node-clocks.ts';
import { type ClusterMap, encodeMap, MapFile } from '../cluster-map.ts';
import { mapMismatch } from '../map-release.ts';
import type { MapPublisher, Membership } from '../membership.ts';
import { isLoopback, isWildcard } from '../ports.ts';
import { ProgramIdentity } from '../program-identity.ts';
import { withNodeAddresses } from '../ring/node-addresses.ts';
import { PeerWork } from '../status/peer-work.ts';
import { version } from '../version.ts';
import type { RollbackGuard } from '../witness/rollback-guard.ts';
import { witnessNode } from './node-witness.ts';

const Hello = Type.Object({
  name: Type.String({ minLength: 1, maxLength: 63 }),
  role: Type.Union([Type.Literal('storage'), Type.Literal('front')]),
  ...ProgramIdentity.properties,
  version: Type.String({ maxLength: 63 }),
  /** Where a storage node listens. */
  address: Type.Optional(Type.Pick(MapFile.properties.nodes.items, ['host', 'port'])),
});

type NamedNode = Pick<Static<typeof Hello>, 'name' | 'role'>;

const MapTaken = Type.Object({ epoch: Type.Integer() });

interface NodeSession {
  readonly role: 'storage' | 'front';
  readonly version: string;
  readonly sinceUs: number;
  readonly client: RpcClient;
  epoch: number;
}

/** A node adopts a map only after its operations on the previous map have ended. */
const mapMsMax = 60_000;

export class NodeSessions implements MapPublisher {
  /** The jobs and failing work of the connected processes. */
  readonly work: PeerWork;
  readonly clocks: NodeClocks;
  private readonly membership: Membership;
  private readonly log: Logger;
  private readonly observers: WorkObservers;
  private readonly guard: RollbackGuard | undefined;
  private readonly links = new Map<string, NodeSession>();
  /** Why each node of an incompatible release was refused. */
  private readonly refused = new Map<string, string>();
  /** The nodes with a newer map than this process, and their epochs. */
  private readonly ahead = new Map<string, number>();
  /** The nodes that have connected. They still count while they are unreachable. */
  private readonly known = new Set<string>();
  private closing = new AbortController();

  /** `guard` witnesses the positions of the storage nodes' devices. */
  constructor(
    membership: Membership,
    log: Logger,
    observers: WorkObservers,
    guard?: RollbackGuard,
  ) {
    this.guard = guard;
    this.membership = membership;
    this.log = log;
    this.observers = observers;
    this.work = new PeerWork(membership.clock, log);
    this.clocks = new NodeClocks(membership.clock, log);
  }

  /** Handles the connection of a node with a certificate of the cluster. */
  async welcome(socket: TLSSocket): Promise<void> {
    // The node tries the next member.
    if (this.membership.isMember && this.membership.isFollower) return void socket.destroy();
    const client = new RpcClient(socket, { clock: this.membership.clock });
    const hello = await client.call('hello', { version });
    if (!Value.Check(Hello, hello)) {
      const message =
        'A node sent an invalid handshake. Check that all nodes run compatible releases';
      throw new Failure('invalid', 'bad-hello', message);
    }
    const { name } = hello;
    this.check(hello, socket);
    const mismatch = mapMismatch(this.membership.map, `Node ${name}`, hello.version);
    if (mismatch !== undefined) {
      client.close();
      return await this.refuse(hello, mismatch);
    }
    this.refused.delete(name);
    this.links.get(name)?.client.close();
    const sinceUs = this.membership.clock.nowUs();
    const link: NodeSession = { ...hello, sinceUs, client, epoch: 0 };
    this.links.set(name, link);
    this.known.add(name);
    this.log.info({ node: name, version: hello.version }, 'a node has joined');
    noteActivity(this.observers);
    void client.ended.then(() => {
      if (this.links.get(name) === link) this.links.delete(name);
      this.log.warn({ node: name }, 'a node is unreachable');
    });
    void this.work.follow(name, client);
    if (this.guard && link.role === 'storage')
      witnessNode(name, client, this.guard).catch((err: unknown) => {
        if (!isFailure(err, 'unreachable')) this.log.warn({ err, node: name }, messageOf(err));
      });
    void this.clocks.follow(name, client);
    await this.sendMap(name, link, this.membership.map);
    await this.followAddress(hello);
  }

  /** API nodes first: storage nodes reject clients with an older map. */
  async publish(map: ClusterMap): Promise<ReadonlySet<string>> {
    const names = new Set<string>();
    for (const role of ['front', 'storage'] as const) {
      const these = [...this.links].filter(([, link]) => link.role === role);
      await Promise.all(
        these.map(async ([name, link]) => {
          if (await this.sendMap(name, link, map)) names.add(name);
        }),
      );
    }
    return names;
  }

  find(name: string): Pick<NodeSession, 'version' | 'sinceUs' | 'epoch'> | undefined {
    return this.links.get(name);
  }

  /**
   * The releases of the connected nodes, and an empty string for each storage node that is not
   * connected.
   */
  releases(): string[] {
    const { nodes, members = [] } = this.membership.map;
    const isMember = (node: string) => members.some(({ name }) => name === node);
    const absent = nodes.filter(({ name }) => !isMember(name) && !this.links.has(name));
    return [...absent.map(() => ''), ...[...this.links.values()].map((link) => link.version)];
  }

  hasConnected(name: string): boolean {
    return this.known.has(name);
  }

  async call(name: string, call: string, args: unknown): Promise<unknown> {
    const link = this.links.get(name);
    if (link !== undefined) return link.client.call(call, args);
    const message = `Node ${name} is not connected. Check it with \`pileus status\``;
    throw new Failure('unreachable', 'node-unreachable', message);
  }

  /** Whether the map has this verified certificate's node. Nodes from `prepare` match by name. */
  isNode({ raw, subject }: PeerCertificate): boolean {
    const { nodes, members = [] } = this.membership.map;
    const node = nodes.find(({ name }) => name === subject.CN);
    if (node?.fingerprint !== undefined) return node.fingerprint === lastingFingerprint(raw);
    const isPrepared =
      members.length === 0 && nodes.some(({ fingerprint }) => fingerprint === undefined);
    return isPrepared && (node !== undefined || subject.CN === 'front');
  }

  whyRefused(name: string): string | undefined {
    return this.refused.get(name);
  }

  /**
   * Refused nodes, and nodes with a newer map. A map is stored here first, so a newer map on a node
   * means that this machine has lost that map.
   */
  problems(): readonly string[] {
    const { epoch } = this.membership.map;
    const ahead = [...this.ahead].map(
      ([name, theirs]) =>
        `${name} uses a newer ring (${theirs}) than this machine (${epoch}): stop the cloud here, copy ring/map.json from the data folder of ${name}, and start it`,
    );
    return [...this.refused.values(), ...ahead];
  }

  dismiss(name: string): void {
    this.known.delete(name);
    this.refused.delete(name);
    this.links.get(name)?.client.close();
  }

  close(): void {
    this.known.clear();
    this.refused.clear();
    // A member that leads again reuses this object.
    this.closing.abort();
    this.closing = new AbortController();
    for (const { client } of this.links.values()) client.close();
  }

  private async sendMap(name: string, link: NodeSession, map: ClusterMap): Promise<boolean> {
    if (link.epoch >= map.epoch) return true;
    const signal = AbortSignal.timeout(mapMsMax);
    try {
      const taken = await link.client.call('map', { map: encodeMap(map) }, { signal });
      if (Value.Check(MapTaken, taken)) {
        link.epoch = Math.max(link.epoch, taken.epoch);
        if (taken.epoch > this.membership.map.epoch) this.ahead.set(name, taken.epoch);
      }
    } catch (error) {
      this.log.warn(
        { node: name, epoch: map.epoch },
        `could not send the cluster map: ${messageOf(error)}`,
      );
    }
    return link.epoch >= map.epoch;
  }

  /** A storage node moves by restarting with another `host` or `port` in its settings file. */
  private async followAddress({ name, address }: Static<typeof Hello>): Promise<void> {
    const { membership } = this;
    const known = membership.map.nodes.find((node) => node.name === name);
    if (address === undefined || known === undefined || membership.isFollower) return;
    const { host, port } = address;
    if (isWildcard(host) || isLoopback(host) || (known.host === host && known.port === port))
      return;
    await membership.change((map) => {
      const nodes = map.nodes.map((node) => (node.name === name ? { ...node, host, port } : node));
      return { ...map, nodes, ring: map.next ? map.ring : withNodeAddresses(map.ring, nodes) };
    }, this.closing.signal);
    this.log.info({ node: name, host, port }, 'a storage node has a new address');
  }

  /** A refused node reconnects every second, and only its first attempt has an effect. */
  private async refuse({ name, role }: NamedNode, mismatch: Failure): Promise<void> {
    if (this.refused.get(name) === mismatch.message) return;
    this.refused.set(name, mismatch.message);
    this.log.error({ node: name }, mismatch.message);
    if (role !== 'front') return;
    // An old API node serves without the controller. Storage nodes reject it once its map is stale.
    try {
      await this.membership.change((map) => map, this.closing.signal);
    } catch (error) {
      this.refused.delete(name);
      throw error;
    }
  }

  private check({ name, role }: NamedNode, socket: TLSSocket): void {
    const certificate = socket.getPeerCertificate();
    const node = this.membership.map.nodes.find((one) => one.name === name);
    // Further API nodes of a prepared cluster have a copy of the first API node's certificate.
    const isCopy = role === 'front' && node === undefined && certificate.subject?.CN === 'front';
    const isNamed = isCopy || certificate.subject?.CN === name;
    const isMember = this.membership.map.members?.some((one) => one.name === name) === true;
    const isKnown = !isMember && (role === 'front' || node !== undefined);
    const isLast =
      node?.fingerprint === undefined || node.fingerprint === lastingFingerprint(certificate.raw);
    if (!isNamed || !isKnown || !isLast) {
      const message = `${name} is not a node of this cluster. Add it with \`pileus node add\``;
      throw new Failure('denied', 'not-a-node', message);
    }
  }
}
