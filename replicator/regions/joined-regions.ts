/** Implements `Regions`: a `Peer` for each other region, services, and directory heartbeats. */
import { createHash } from 'node:crypto';
import { Value } from 'typebox/value';
import type { Rows } from '#cluster';
import { type Clock, Failure, isFailure, type Logger } from '#common';
import { Directory, mergeDirectories, type RegionEntry, withoutRegions } from './directory.ts';
import { LagBoard } from './lag-board.ts';
import { type Connection, regionUnreachable } from './link/connection.ts';
import type { CallerAccess } from './link/listener.ts';
import { Peer } from './link/peer.ts';
import { type Invocation, remoteCalls } from './link/remote-calls.ts';
import type { Transport } from './link/transport.ts';
import type {
  CallOptions,
  Comparison,
  Lag,
  Region,
  Regions,
  RemovedRegion,
} from './region-interfaces.ts';
import type { RegionStore } from './region-store.ts';

export interface JoinedRegionsParts {
  readonly transport: Transport;
  readonly store: RegionStore;
  readonly tables: Rows;
  readonly member: string;
  readonly clock: Clock;
  readonly log: Logger;
}

interface Heartbeat {
  readonly syncedUntilUs: number;
  /** Sent only if it differs from the caller's. */
  readonly directory?: Directory;
}

const silentMsMax = 5_000;
/** A member without quorum for this long refuses heartbeats, so that peers dial another. */
const isolatedMs = 10_000;

const digestOf = (directory: Directory): string =>
  createHash('sha256').update(JSON.stringify(directory)).digest('base64url').slice(0, 16);

export class JoinedRegions implements Regions {
  readonly lag: LagBoard;
  readonly comparisons = new Map<string, Comparison>();
  private readonly parts: JoinedRegionsParts;
  private readonly peers = new Map<string, Peer>();
  private readonly services = new Map<string, (from: Region) => object>();
  private readonly listeners = new Set<() => void>();
  private wasSender = false;
  private isClosed = false;

  constructor(parts: JoinedRegionsParts) {
    this.parts = parts;
    this.lag = new LagBoard({
      ...parts,
      peers: () => parts.store.peers,
      isReachable: (region) => this.isReachable(region),
    });
    this.offer('link', (from) => ({
      heartbeat: async (digest: string) => this.answerHeartbeat(from, digest),
      merge: (directory: unknown) => this.merge(directory),
    }));
    parts.store.follow(() => this.followDirectory());
    this.followDirectory();
  }

  get self(): Region {
    return { ...this.parts.store.self, epoch: '' };
  }

  list(): readonly Region[] {
    return this.parts.store.peers.map((peer) => ({ ...peer, epoch: '' }));
  }

  removed(): readonly RemovedRegion[] {
    return this.parts.store.directory.removed;
  }

  follow(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  isReachable(region: string): boolean {
    return this.findPeer(region)?.isReachable === true;
  }

  isRefilling(): boolean {
    return false;
  }

  async witness(_region: string): Promise<void> {}

  addComparison(kind: string, compare: Comparison): void {
    this.comparisons.set(kind, compare);
  }

  isSender(): boolean {
    return this.lag.isSender;
  }

  offer<Calls extends object>(service: string, calls: (from: Region) => Calls): void {
    this.services.set(service, calls);
  }

  of<Calls extends object>(region: string, service: string, options: CallOptions = {}): Calls {
    return remoteCalls(service, (invocation: Invocation) =>
      this.getPeer(region).call(invocation, options.urgent === true),
    );
  }

  addLag(source: () => Promise<readonly Lag[]>): void {
    this.lag.add(source);
  }

  findPeer(region: string): Peer | undefined {
    return this.peers.get(this.list().find(({ name }) => name === region)?.id ?? '');
  }

  async renewLease(): Promise<void> {
    try {
      await this.lag.renew();
    } finally {
      if (this.wasSender !== this.isSender()) this.changed();
      this.wasSender = this.isSender();
    }
  }

  /** Sends the directory to the reachable peers. The others get it with their next heartbeat. */
  async announce(): Promise<void> {
    const invocation = { service: 'link', method: 'merge', args: [this.parts.store.directory] };
    await Promise.allSettled([...this.peers.values()].map((peer) => peer.call(invocation, true)));
  }

  authenticate(fingerprint: string): CallerAccess {
    const { peers, directory, self } = this.parts.store;
    const from = peers.find((peer) => peer.fingerprint === fingerprint);
    if (from !== undefined) return this.accessOf({ ...from, epoch: '' });
    const removed = directory.removed.findLast((region) => region.fingerprint === fingerprint);
    if (removed === undefined)
      throw new Failure('denied', 'region-unknown', 'The peer does not know this region');
    const facts = { id: removed.id, remaining: directory.regions.map(({ id }) => id).join() };
    const message = `Region ${self.name} has removed region ${removed.name}. Join it again with pileus region join`;
    throw new Failure('denied', 'region-removed', message, { facts, worded: true });
  }

  close(): void {
    this.isClosed = true;
    for (const peer of this.peers.values()) peer.close();
  }

  private accessOf(from: Region): CallerAccess {
    return {
      bandwidth: this.peers.get(from.id)?.bandwidth,
      findService: (name) => this.services.get(name)?.(from),
    };
  }

  private getPeer(region: string): Peer {
    const peer = this.findPeer(region);
    if (peer === undefined) throw regionUnreachable(region, 'it is not joined');
    return peer;
  }

  private followDirectory(): void {
    if (this.isClosed) return;
    const { peers } = this.parts.store;
    for (const [id, peer] of this.peers) {
      if (peers.some((entry) => entry.id === id)) continue;
      peer.close();
      this.peers.delete(id);
    }
    for (const entry of peers)
      if (!this.peers.has(entry.id)) this.peers.set(entry.id, this.openPeer(entry));
    this.changed();
  }

  private openPeer({ id, name, fingerprint }: RegionEntry): Peer {
    const { transport, store, clock, log } = this.parts;
    return new Peer({
      transport,
      region: name,
      fingerprint,
      own: store.own,
      clock,
      log,
      addresses: () => store.get(name).addresses,
      bytesPerSecond: () => store.limitOf(name),
      heartbeat: (connection) => this.sendHeartbeat(id, connection),
      onChange: () => this.changed(),
    });
  }

  private async sendHeartbeat(id: string, connection: Connection): Promise<void> {
    const { store } = this.parts;
    try {
      const args = [digestOf(store.directory)];
      const answer = (await connection.call('link/heartbeat', args, silentMsMax)) as Heartbeat;
      this.lag.noteHeartbeat(id, answer.syncedUntilUs);
      if (answer.directory === undefined) return;
      await this.merge(answer.directory);
      // The peer may be unable to call back until it has this region's new address.
      await connection.call('link/merge', [store.directory], silentMsMax);
    } catch (error) {
      if (isFailure(error) && error.code === 'region-removed' && error.facts.id === store.self.id)
        await this.leave(String(error.facts.remaining).split(','));
      throw error;
    }
  }

  private answerHeartbeat(from: Region, digest: string): Heartbeat {
    const { store, clock } = this.parts;
    if (clock.monotonicMs() - store.readAtMs > isolatedMs)
      throw regionUnreachable(store.self.name, 'its storage has no quorum');
    const { syncedUntilUs } = this.lag.reportOf(store.get(from.name));
    const { directory } = store;
    return { syncedUntilUs, ...(digest !== digestOf(directory) && { directory }) };
  }

  private async merge(received: unknown): Promise<void> {
    Value.Assert(Directory, received);
    await this.parts.store.update(({ directory, selfId }) =>
      // A region learns of its own removal from the refusal of its next heartbeat.
      received.id !== directory.id || received.removed.some(({ id }) => id === selfId)
        ? {}
        : { directory: mergeDirectories(directory, received) },
    );
  }

  /** These regions have removed this one, so it removes them in turn. */
  private async leave(ids: readonly string[]): Promise<void> {
    const { store, clock, log } = this.parts;
    const others = store.peers.map(({ id }) => id).filter((id) => ids.includes(id));
    if (others.length === 0) return;
    log.warn('this region was removed by its peers and continues without them');
    const removal = { by: store.self.name, atUs: clock.nowUs() };
    const removedId = store.self.id;
    // This member's record may be stale: the region may have joined again under a new ID.
    await store.update(({ directory, selfId }) =>
      selfId === removedId ? { directory: withoutRegions(directory, others, removal) } : {},
    );
  }

  private changed(): void {
    for (const listener of this.listeners) listener();
  }
}
