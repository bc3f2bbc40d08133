/**
 * Keeps a member's copy of identity current, with or without a controller.
 *
 *  1. A member uses its copy only under a lease: within the last `leaseMs`, the heartbeats of a
 *     quorum showed no newer version.
 *  2. A member that sees a newer version in a heartbeat fetches that version from that peer.
 *  3. The controller acknowledges a change when a quorum has stored it, and every other member has
 *     stored it too or has lost its lease.
 *
 * The two quorums overlap, so no member accepts a key after its revocation was acknowledged. A dead
 * member's lease has expired, so it delays nothing.
 */
import {
  type Clock,
  Failure,
  Gate,
  type Logger,
  pollUntil,
  reportFailure,
  reportSuccess,
  type WorkObservers,
} from '#common';
import {
  type Electorate,
  isNewer,
  isQuorum,
  notTheController,
  type Position,
  requireQuorum,
} from '../../record/replicated-record.ts';

/** The record's position when the controller began to lead, and the number of its changes since. */
export interface CopyVersion extends Position {
  readonly count: number;
}

/** By member: how long ago its last heartbeat was answered. */
type HeartbeatAges = ReadonlyMap<string, number>;

export interface ReplicaParts {
  readonly self: string;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly store: {
    readonly version: CopyVersion;
    setVersion(version: CopyVersion): Promise<void>;
    /** Resolves when that member's copy is durable and in force here, unless it is older. */
    fetch(member: string): Promise<void>;
  };
  others(): readonly string[];
  /** The newest entry of the record that this member has accepted. */
  entry(): Electorate;
  promisedTerm(): number;
  /** False while this member's copy may have gone back. True by default. */
  hasVote?(): boolean;
  /** Calls `receive` on the other members, and returns the results of the successful calls. */
  send(version: CopyVersion): Promise<Map<string, HeartbeatAges>>;
}

const leaseMs = 2_500;
/** For clocks that run at different rates. */
const driftMs = 100;
const waitMsMax = 8_000;
const work = { name: 'replication of identity' };

export const isNewerCopy = (one: CopyVersion, other: CopyVersion): boolean =>
  isNewer(one, other) || (!isNewer(other, one) && one.count > other.count);

export class IdentityReplica {
  private readonly parts: ReplicaParts;
  private readonly lock = new Gate({ name: 'identity copy', inFlightMax: 1, waitingMax: 10_000 });
  private readonly confirmedMs = new Map<string, number>();
  private readonly answeredMs = new Map<string, number>();
  private readonly startedMs: number;
  /** The newest entry in any heartbeat. The voters may have changed without this member. */
  private newestHeard: Electorate | undefined;
  /** Set while this member's control plane writes the file. */
  private leading: Position | undefined;
  /** The calls of `publish`, and how many of them the stored version includes. */
  private changes = 0;
  private versionedChanges = 0;

  constructor(parts: ReplicaParts) {
    this.parts = parts;
    this.startedMs = parts.clock.monotonicMs();
  }

  isCurrent(forMs = 0): boolean {
    return this.isConfirmedSince(this.parts.clock.monotonicMs() + forMs - leaseMs);
  }

  /** Waits for the lease, so that a short pause fails no request. */
  async confirm(): Promise<void> {
    if (await this.waitUntil(() => this.isCurrent())) return;
    const message = `Member ${this.parts.self} cannot reach a quorum of members to check credentials. Use another member`;
    throw new Failure('unreachable', 'identity-copy-unavailable', message);
  }

  /** Answers a member's heartbeat, which may renew its lease. */
  answer(member: string | undefined): CopyVersion {
    if (member !== undefined) this.answeredMs.set(member, this.parts.clock.monotonicMs());
    return this.votingVersion();
  }

  async onHeartbeat(
    member: string,
    answer: { readonly accepted: Electorate; readonly identity: CopyVersion },
    sentMs: number,
  ): Promise<void> {
    const { store, observers } = this.parts;
    const { accepted, identity: version } = answer;
    if (isNewer(accepted, this.newestHeard ?? this.parts.entry())) this.newestHeard = accepted;
    // A member without a copy does not count towards a lease.
    if (version.term === 0) return;
    if (isNewerCopy(version, store.version) && this.lock.waiting === 0)
      await this.catchUp(member, version).then(
        () => reportSuccess(observers, work),
        (error: unknown) => reportFailure(observers, work, error),
      );
    if (!isNewerCopy(version, store.version))
      this.confirmedMs.set(member, Math.max(sentMs, this.confirmedMs.get(member) ?? sentMs));
  }

  /** Before the control plane starts: fetches every acknowledged change, and begins a version. */
  async lead({ term, serial }: Position): Promise<void> {
    const { clock, store } = this.parts;
    const electedMs = clock.monotonicMs();
    const isComplete = await this.waitUntil(() => this.isConfirmedSince(electedMs));
    await this.lock.within(async () => {
      this.leading = { term, serial };
      const version = { term, serial, count: 0 };
      // Otherwise the control plane completes the copy from the database.
      if (isComplete && isNewerCopy(version, store.version)) await store.setVersion(version);
    });
  }

  /** Called after the control plane has ended. */
  follow(): void {
    this.leading = undefined;
  }

  /** Distributes a change to the file. Resolves when no member can serve without the change. */
  async publish(): Promise<void> {
    const { self, clock } = this.parts;
    const needed = ++this.changes;
    const version = await this.lock.within(() => this.versionWith(needed));
    const ownAges = this.ages();
    const stored = await this.parts.send(version);
    if (version.term !== this.parts.promisedTerm()) throw notTheController();
    stored.set(self, ownAges);
    requireQuorum(this.parts.entry(), (name) => stored.has(name));
    // This includes a member that was removed a moment ago.
    const ages = [...stored.values()].flatMap((of) =>
      [...of].flatMap(([name, ageMs]) => (stored.has(name) ? [] : ageMs)),
    );
    const leftMs = leaseMs + driftMs - Math.min(...ages);
    if (leftMs > 0) await clock.sleep(leftMs);
  }

  async receive(controller: string, version: CopyVersion): Promise<HeartbeatAges> {
    await this.catchUp(controller, version);
    const isDeposed = version.term < this.parts.promisedTerm();
    if (isDeposed || isNewerCopy(version, this.parts.store.version)) throw notTheController();
    return this.ages();
  }

  /**
   * Before the voters change: a quorum of the new voters must have every acknowledged change too.
   */
  async catchUpWith(member: string): Promise<void> {
    if (member === this.parts.self) return this.confirm();
    await this.lock.within(async () => {
      if (this.leading !== undefined) throw notTheController();
      await this.parts.store.fetch(member);
    });
  }

  /** Runs `repair` unless the control plane owns the file. */
  whileFollowing(repair: () => Promise<void>): Promise<void> {
    return this.lock.within(async () => {
      if (this.leading === undefined) await repair();
    });
  }

  /** Waiting changes share one version, so that a slow disk cannot make the queue grow. */
  private async versionWith(change: number): Promise<CopyVersion> {
    const { store } = this.parts;
    if (this.leading?.term !== this.parts.promisedTerm()) throw notTheController();
    if (change > this.versionedChanges) {
      const covered = this.changes;
      await store.setVersion({ ...this.leading, count: store.version.count + 1 });
      this.versionedChanges = covered;
    }
    return store.version;
  }

  private catchUp(member: string, version: CopyVersion): Promise<void> {
    const { store } = this.parts;
    return this.whileFollowing(async () => {
      if (isNewerCopy(version, store.version)) await store.fetch(member);
    });
  }

  /** An earlier process may have answered just before this one started. */
  private ages(): HeartbeatAges {
    const nowMs = this.parts.clock.monotonicMs();
    const ageOf = (name: string) => nowMs - (this.answeredMs.get(name) ?? this.startedMs);
    return new Map(
      [...this.parts.others(), ...this.answeredMs.keys()].map((name) => [name, ageOf(name)]),
    );
  }

  /** A member without a vote appears to have no copy. */
  private votingVersion(): CopyVersion {
    const { store, hasVote } = this.parts;
    return hasVote?.() === false ? { term: 0, serial: 0, count: 0 } : store.version;
  }

  private isConfirmedSince(sinceMs: number): boolean {
    const { self } = this.parts;
    // A member that has lost its copy does not count itself.
    const confirms = (name: string) =>
      name === self
        ? this.votingVersion().term > 0
        : (this.confirmedMs.get(name) ?? Number.NEGATIVE_INFINITY) >= sinceMs;
    const own = this.parts.entry();
    const { newestHeard = own } = this;
    return (
      isQuorum(own, confirms) && (!isNewer(newestHeard, own) || isQuorum(newestHeard, confirms))
    );
  }

  private async waitUntil(isDone: () => boolean): Promise<boolean> {
    const polling = { clock: this.parts.clock, everyMs: 50, limitMs: waitMsMax };
    return (await pollUntil(polling, isDone)) ?? false;
  }
}
