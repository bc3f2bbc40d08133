/** Implements `Regions`: a `Peer` for each other region, services, and directory heartbeats. */
import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { Value } from 'typebox/value';
import { type Clock, Failure, isFailure, type Logger, type WorkObservers } from '#common';
import type { Rows } from '#quorum';
import {
  Directory,
  mergeDirectories,
  type RegionEntry,
  successorOf,
  withoutRegions,
} from './directory.ts';
import { LagBoard } from './lag-board.ts';
import { type Connection, regionUnreachable } from './link/connection.ts';
import type { CallerAccess } from './link/listener.ts';
import { Peer } from './link/peer.ts';
import { type Invocation, invoke, remoteCalls } from './link/remote-calls.ts';
import type { Transport } from './link/transport.ts';
import { checkHeartbeat, type OwnRelease } from './peer-release.ts';
import type {
  CallOptions,
  Comparison,
  Lag,
  LocalRegion,
  Region,
  Regions,
  RemovedRegion,
} from './region-interfaces.ts';
import type { RegionStore } from './region-store.ts';
import { describeRefill } from './rollback/refill-text.ts';
import type { Witness } from './rollback/witness.ts';

export interface JoinedRegionsParts {
  readonly transport: Transport;
  readonly release: OwnRelease;
  readonly store: RegionStore;
  readonly witness: Witness;
  readonly tables: Rows;
  readonly member: string;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

interface Heartbeat {
  readonly syncedUntilUs: number;
  /** Sent only if it differs from the caller's. */
  readonly directory?: Directory;
  readonly testimony: unknown;
  /** Release 0.6 sends none. */
  readonly release?: string;
}

interface Witnessed {
  readonly result: unknown;
  readonly testimony: unknown;
}

/** What users of the link see of the directory and the witness record. */
interface Snapshot {
  readonly self: LocalRegion;
  readonly peers: readonly Region[];
  readonly removed: readonly RemovedRegion[];
  readonly isRefilling: boolean;
  readonly isStale: boolean;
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
  private snapshot: Snapshot;
  private wasSender = false;
  private isClosed = false;

  constructor(parts: JoinedRegionsParts) {
    this.parts = parts;
    this.snapshot = this.takeSnapshot();
    this.lag = new LagBoard({
      ...parts,
      peers: () => parts.store.peers,
      isReachable: (region) => this.isReachable(region),
      refillWith: (peer) => describeRefill(parts.witness, parts.store.self.name, peer),
    });
    this.offer('link', (from) => ({
      heartbeat: (digest: string, testimony: unknown, release?: string) => {
        checkHeartbeat(parts.release, from.name, { testimony, release });
        return this.answerHeartbeat(from, digest, testimony);
      },
      witnessed: (testimony: unknown, invocation?: Invocation) =>
        this.answerWitnessed(from, testimony, invocation),
      merge: (directory: unknown) => this.merge(directory),
    }));
    parts.store.follow(() => this.followDirectory());
    parts.witness.follow(() => this.followWitness());
    this.followDirectory();
  }

  get self(): LocalRegion {
    return this.snapshot.self;
  }

  list(): readonly Region[] {
    return this.snapshot.peers;
  }

  removed(): readonly RemovedRegion[] {
    return this.snapshot.removed;
  }

  follow(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  isReachable(region: string): boolean {
    return this.findPeer(region)?.isReachable === true;
  }

  isRefilling(): boolean {
    return this.snapshot.isRefilling;
  }

  isStale(): boolean {
    return this.snapshot.isStale;
  }

  /** The second exchange gives the peer the position that this region reached in the first. */
  async witness(region: string): Promise<void> {
    await this.exchangePositions(region);
    await this.exchangePositions(region);
  }

  async exchangePositions(region: string): Promise<void> {
    await this.callWitnessed(region, this.getPeer(region).connection(true));
  }

  /** Fails if either region has begun another epoch since `Witness.epochsWith` gave `epochs`. */
  requireEpochs(peer: Region, epochs: string): void {
    if (this.parts.witness.epochsWith(peer) === epochs) return;
    const message = `Region ${this.self.name} or ${peer.name} was rolled back meanwhile. Retry`;
    throw new Failure('busy', 'region-rolled-back', message);
  }

  getRegion(name: string): Region {
    const region = this.list().find((peer) => peer.name === name);
    if (region === undefined) throw regionUnreachable(name, 'it is not joined');
    return region;
  }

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
    const isUrgent = options.urgent === true;
    return remoteCalls(service, (invocation: Invocation) => {
      const peer = this.getPeer(region);
      return isUrgent
        ? peer.call(invocation, isUrgent)
        : this.callWitnessed(region, peer.connection(false), invocation);
    });
  }

  addLag(source: () => Promise<readonly Lag[]>): void {
    this.lag.add(source);
  }

  findPeer(region: string): Peer | undefined {
    return this.peers.get(this.list().find(({ name }) => name === region)?.id ?? '');
  }

  /** Resolves when each peer has checked this region for a rollback, or has failed to answer. */
  async firstHeartbeats(): Promise<void> {
    await Promise.all([...this.peers.values()].map((peer) => peer.firstHeartbeat));
  }

  async renewLease(): Promise<void> {
    try {
      await this.lag.renew();
    } finally {
      if (this.wasSender !== this.isSender()) this.changed();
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
    if (from !== undefined) return this.accessOf(this.getRegion(from.name));
    const removed = directory.removed.findLast((region) => region.fingerprint === fingerprint);
    if (removed === undefined) {
      const message =
        'The peer does not know this region. If it was rolled back to before the join, remove it with --lost and join it again';
      throw new Failure('denied', 'region-unknown', message);
    }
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

  private takeSnapshot(): Snapshot {
    const { store, witness } = this.parts;
    const { self, peers, directory } = store;
    const { epoch, wentBackToUs } = witness.record;
    return {
      self: { name: self.name, id: self.id, epoch, wentBackToUs },
      peers: peers.map(({ name, id }) => ({
        name,
        id,
        epoch: witness.pairWith({ name, id }).peer.epoch,
      })),
      removed: directory.removed.map((gone) => ({
        ...gone,
        successor: successorOf(directory, gone).name,
      })),
      isRefilling: witness.awaited.length > 0,
      isStale: peers.some((peer) => witness.pairWith(peer).stage !== 'done'),
    };
  }

  private followWitness(): void {
    const next = this.takeSnapshot();
    if (this.isClosed || isDeepStrictEqual(next, this.snapshot)) return;
    this.snapshot = next;
    this.changed();
  }

  private followDirectory(): void {
    if (this.isClosed) return;
    this.snapshot = this.takeSnapshot();
    const { peers } = this.parts.store;
    for (const [id, peer] of this.peers) {
      const entry = peers.find((one) => one.id === id);
      if (entry !== undefined && peer.uses(this.parts.store.own, entry.fingerprint)) continue;
      peer.close();
      this.peers.delete(id);
    }
    for (const entry of peers)
      if (!this.peers.has(entry.id)) this.peers.set(entry.id, this.openPeer(entry));
    this.changed();
  }

  private openPeer({ id, name, fingerprint }: RegionEntry): Peer {
    const { transport, store, clock, log, observers } = this.parts;
    return new Peer({
      transport,
      region: name,
      fingerprint,
      own: store.own,
      clock,
      log,
      observers,
      addresses: () => store.get(name).addresses,
      bytesPerSecond: () => store.limitOf(name),
      heartbeat: (connection) => this.sendHeartbeat({ id, name }, connection),
      onChange: () => this.changed(),
    });
  }

  /**
   * The result is returned only after this region has stored a position that the peer reached after
   * the call. A snapshot of the peer that lacks the call's effects also lacks that position.
   */
  private async callWitnessed(
    region: string,
    connection: Connection,
    invocation?: Invocation,
  ): Promise<unknown> {
    const { witness } = this.parts;
    const peer = this.getRegion(region);
    const epochs = witness.epochsWith(peer);
    const args = [witness.testimonyFor(peer), invocation];
    const { result, testimony } = (await connection.call('link/witnessed', args)) as Witnessed;
    await witness.advance(peer, testimony);
    this.requireEpochs(peer, epochs);
    return result;
  }

  private async answerWitnessed(
    from: Region,
    testimony: unknown,
    invocation?: Invocation,
  ): Promise<Witnessed> {
    const { witness } = this.parts;
    const result =
      invocation && (await invoke(this.services.get(invocation.service)?.(from), invocation));
    await witness.advance(from, testimony);
    return { result, testimony: witness.testimonyFor(from) };
  }

  private async sendHeartbeat(peer: Omit<Region, 'epoch'>, connection: Connection): Promise<void> {
    const { store, witness, release } = this.parts;
    try {
      const args = [digestOf(store.directory), witness.testimonyFor(peer), release.version];
      const answer = (await connection.call('link/heartbeat', args, silentMsMax)) as Heartbeat;
      checkHeartbeat(release, peer.name, answer);
      if (answer.directory !== undefined) {
        await this.merge(answer.directory);
        // The peer may be unable to call back until it has this region's new address.
        await connection.call('link/merge', [store.directory], silentMsMax);
      }
      await witness.check(peer, answer.testimony);
      this.lag.noteHeartbeat(peer.id, answer.syncedUntilUs);
    } catch (error) {
      if (isFailure(error) && error.code === 'region-removed' && error.facts.id === store.self.id)
        await this.leave(String(error.facts.remaining).split(','));
      throw error;
    }
  }

  private async answerHeartbeat(from: Region, digest: string, heard: unknown): Promise<Heartbeat> {
    const { store, witness, clock, release } = this.parts;
    if (clock.monotonicMs() - store.readAtMs > isolatedMs)
      throw regionUnreachable(store.self.name, 'its storage has no quorum');
    if (witness.isAddressed(from, heard)) await witness.check(from, heard);
    const { syncedUntilUs } = this.lag.reportOf(store.get(from.name));
    const testimony = witness.testimonyFor(from);
    const { directory } = store;
    return {
      syncedUntilUs,
      testimony,
      release: release.version,
      ...(digest !== digestOf(directory) && { directory }),
    };
  }

  private async merge(received: unknown): Promise<void> {
    Value.Assert(Directory, received);
    const { store } = this.parts;
    const { fingerprint } = store.self;
    await store.update(({ directory, selfId }) => {
      if (received.id !== directory.id) return {};
      if (!received.removed.some(({ id }) => id === selfId))
        return { directory: mergeDirectories(directory, received) };
      // A region learns of its own removal from the refusal of its next heartbeat. If it has joined
      // again and still has the peers of its former ID, it was rolled back.
      const rejoined = received.regions.find((entry) => entry.fingerprint === fingerprint);
      return rejoined && directory.regions.length > 1
        ? { selfId: rejoined.id, directory: received }
        : {};
    });
  }

  /** These regions have removed this one, so it removes them too. */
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
    // The listeners may see a lease that expires and is renewed between two checks.
    this.wasSender = this.isSender();
    for (const listener of this.listeners) listener();
  }
}
