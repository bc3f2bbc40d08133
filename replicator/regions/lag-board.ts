/**
 * The sender's lease and the lag that it reports. Both are one row of the ring, so every member can
 * show the lag.
 *
 * Invariant: lag is stored as a point in time, never as a duration. A report that is no longer
 * updated shows a growing lag. While the lag is unknown, that time does not advance either.
 */
import { type Static, Type } from 'typebox';
import { type Clock, isInFuture, messageOf, unlessLate } from '#common';
import type { Rows } from '#quorum';
import { ControlRecords } from '#quorum/control-records';
import { type LeaseStore, RowLease } from '../lease/row-lease.ts';
import type { RegionEntry } from './directory.ts';
import type { Lag } from './region-interfaces.ts';

const PeerReport = Type.Object({
  id: Type.String(),
  heardAtUs: Type.Number(),
  syncedUntilUs: Type.Number(),
  /** The peer's own `syncedUntilUs` towards this region, by the peer's clock. */
  receivedUntilUs: Type.Number(),
  pendingObjects: Type.Number(),
  pendingBytes: Type.Number(),
  /** Why the lag is unknown. It completes the sentence "The lag is unknown, because". */
  unknown: Type.Optional(Type.String()),
  /** By kind, the oldest `verifiedAtUs` of its resources, if they all have such a time. */
  verifiedAtUs: Type.Optional(Type.Record(Type.String(), Type.Number())),
  /** Sorted by lag: unknown lags first, then the greatest. */
  resources: Type.Array(
    Type.Object({
      kind: Type.String(),
      name: Type.String(),
      syncedUntilUs: Type.Number(),
      pendingObjects: Type.Optional(Type.Number()),
      pendingBytes: Type.Optional(Type.Number()),
      error: Type.Optional(Type.String()),
      unknown: Type.Optional(Type.String()),
      verifiedAtUs: Type.Optional(Type.Number()),
    }),
  ),
});
export type PeerReport = Static<typeof PeerReport>;

const SenderRecord = Type.Object({
  holder: Type.String(),
  renewals: Type.Integer(),
  peers: Type.Array(PeerReport),
});
type SenderRecord = Static<typeof SenderRecord>;

export interface LagBoardParts {
  readonly tables: Rows;
  readonly clock: Clock;
  /** Identifies this member. */
  readonly member: string;
  peers(): readonly RegionEntry[];
  isReachable(region: string): boolean;
  /** Describes the refill of this region or the peer, if one has not ended. */
  refillWith(peer: RegionEntry): string | undefined;
}

interface Source {
  readonly poll: () => Promise<readonly Lag[]>;
  /** The last result, and the time at which its poll began. */
  last?: { readonly lags: readonly Lag[]; readonly atUs: number; readonly peerIds: string[] };
  error?: string | undefined;
  polling?: Promise<void> | undefined;
}

const takeoverMs = 8_000;
const leaseMs = 7_000;
const claimMs = 3_000;
const pollMsMax = 500;
const storedResourcesMax = 48;
const errorLengthMax = 300;

export class LagBoard {
  private readonly parts: LagBoardParts;
  private readonly lease: RowLease<SenderRecord>;
  private readonly sources: Source[] = [];
  private readonly heartbeats = new Map<string, { atUs: number; receivedUntilUs: number }>();
  private stored: SenderRecord | undefined;
  /** When this member last saw that the lease had been renewed. */
  private renewedAtMs = Number.NEGATIVE_INFINITY;
  private claimedUntilMs = Number.NEGATIVE_INFINITY;
  private heldUntilMs = Number.NEGATIVE_INFINITY;

  constructor(parts: LagBoardParts) {
    this.parts = parts;
    this.lease = new RowLease(senderStore(parts.tables), {
      clock: parts.clock,
      holder: parts.member,
    });
  }

  get isSender(): boolean {
    return this.parts.clock.monotonicMs() < this.heldUntilMs;
  }

  add(poll: Source['poll']): void {
    this.sources.push({ poll });
  }

  /**
   * Called on the controller. The controller sends the volumes, so it takes the lease too, and one
   * member enforces the whole bandwidth limit.
   */
  claim(): void {
    this.claimedUntilMs = this.parts.clock.monotonicMs() + claimMs;
  }

  noteHeartbeat(id: string, receivedUntilUs: number): void {
    this.heartbeats.set(id, { atUs: this.parts.clock.latestUs(), receivedUntilUs });
  }

  /** Renews the lease, or takes a lease that is unchanged for `takeoverMs`. Uses no wall clock. */
  async renew(): Promise<void> {
    const { member, peers } = this.parts;
    await this.poll();
    const observed = await this.lease.observe();
    this.stored = observed.value;
    this.renewedAtMs = observed.atMs - observed.unchangedMs;
    if (!observed.isFree) {
      this.heldUntilMs = Number.NEGATIVE_INFINITY;
      if (observed.unchangedMs < takeoverMs && observed.atMs > this.claimedUntilMs) return;
    }
    const reports = peers().map((peer, _at, all) => {
      const report = this.reportOf(peer);
      return { ...report, resources: report.resources.slice(0, storedResourcesMax / all.length) };
    });
    const next = { holder: member, renewals: observed.value.renewals + 1, peers: reports };
    if (await this.lease.take(observed, next)) this.heldUntilMs = observed.atMs + leaseMs;
  }

  /** Polls the lag sources. A slow source keeps its previous result. */
  async poll(): Promise<void> {
    if (!this.isSender) return;
    const polls = this.sources.map(
      (source) =>
        (source.polling ??= this.pollSource(source).finally(() => {
          source.polling = undefined;
        })),
    );
    await unlessLate(this.parts.clock, pollMsMax, Promise.all(polls));
  }

  reportOf(peer: RegionEntry): PeerReport {
    const report = this.measure(peer);
    const refill = this.parts.refillWith(peer);
    if (refill !== undefined) {
      const { joinedAtUs } = peer;
      return { ...report, unknown: refill, syncedUntilUs: joinedAtUs, receivedUntilUs: joinedAtUs };
    }
    const unknown = this.findDoubt(peer);
    return unknown === undefined ? report : { ...report, unknown };
  }

  /** Whether the lag of all resources is unknown, whatever their sources report. */
  isInDoubt(peer: RegionEntry): boolean {
    return (this.parts.refillWith(peer) ?? this.findDoubt(peer)) !== undefined;
  }

  private findDoubt({ id, name }: RegionEntry): string | undefined {
    if (!this.heartbeats.has(id))
      return `this region has not reached ${name} since it started, so neither was checked for a rollback`;
    if (this.isSender || this.parts.clock.monotonicMs() - this.renewedAtMs < takeoverMs)
      return undefined;
    return 'no member of this region is sending. Check its quorum with pileus status';
  }

  private measure({ id, name, joinedAtUs }: RegionEntry): PeerReport {
    const stored = this.stored?.peers.find((peer) => peer.id === id);
    const heartbeat = this.heartbeats.get(id);
    const heard = [heartbeat?.atUs ?? 0, stored?.heardAtUs ?? joinedAtUs];
    // The time of the join is by the inviter's clock, and this region's clock may have been set
    // back.
    const syncedUntilUs = stored?.syncedUntilUs ?? joinedAtUs;
    const known: PeerReport = {
      ...(stored ?? { id, pendingObjects: 0, pendingBytes: 0, resources: [] }),
      syncedUntilUs: isInFuture(this.parts.clock, syncedUntilUs) ? 0 : syncedUntilUs,
      heardAtUs: Math.max(0, ...heard.filter((atUs) => !isInFuture(this.parts.clock, atUs))),
      receivedUntilUs: heartbeat?.receivedUntilUs ?? stored?.receivedUntilUs ?? joinedAtUs,
    };
    if (!this.isSender) return known;
    const resources = this.sources
      .flatMap((source) => resourcesOf(source, name, known.syncedUntilUs))
      .sort(
        (one, other) =>
          Number(!one.unknown) - Number(!other.unknown) || one.syncedUntilUs - other.syncedUntilUs,
      );
    const [worst] = resources;
    const { unknown: _formerReason, ...rest } = known;
    const bounds = [
      this.parts.isReachable(name) ? this.parts.clock.latestUs() : known.heardAtUs,
      // A result does not cover resources or peers that were added after its poll began.
      ...this.sources.map(({ last }) =>
        last?.peerIds.includes(id) ? last.atUs : known.syncedUntilUs,
      ),
      resources.reduce((us, lag) => Math.min(us, lag.syncedUntilUs), Number.POSITIVE_INFINITY),
    ];
    return {
      ...rest,
      ...(worst?.unknown && {
        unknown: `${worst.name ? `of ${worst.kind} ${worst.name}: ` : ''}${worst.unknown}`,
      }),
      verifiedAtUs: oldestVerifications(resources),
      syncedUntilUs: Math.min(...bounds),
      pendingObjects: resources.reduce((sum, lag) => sum + (lag.pendingObjects ?? 0), 0),
      pendingBytes: resources.reduce((sum, lag) => sum + (lag.pendingBytes ?? 0), 0),
      resources,
    };
  }

  private async pollSource(source: Source): Promise<void> {
    const atUs = this.parts.clock.latestUs();
    const peerIds = this.parts.peers().map(({ id }) => id);
    try {
      source.last = { lags: await source.poll(), atUs, peerIds };
      source.error = undefined;
    } catch (error) {
      source.error = messageOf(error);
    }
  }
}

function senderStore(tables: Rows): LeaseStore<SenderRecord> {
  const records = new ControlRecords(tables, 'region', SenderRecord);
  const leaseOf = (record: SenderRecord | undefined) => ({
    value: record ?? { holder: '', renewals: 0, peers: [] },
    revision: record?.renewals,
  });
  return {
    read: async () => leaseOf(await records.find('sender')),
    writeIf: async (value, condition) => {
      let isWritten = false;
      await records.update('sender', (present) => {
        isWritten = condition(leaseOf(present));
        return isWritten ? value : undefined;
      });
      return isWritten;
    },
  };
}

/** A source reports 0 until it has loaded its position. The last stored time is used instead. */
function resourcesOf(source: Source, peer: string, storedUs: number): PeerReport['resources'] {
  const lags = (source.last?.lags ?? []).filter(({ region }) => region === peer);
  if (lags.length === 0 && source.error !== undefined)
    lags.push({ region: peer, kind: 'unknown', name: '', syncedUntilUs: source.last?.atUs ?? 0 });
  const failure = source.error && `it cannot be measured: ${source.error}`;
  return lags.map(({ region: _region, error = source.error, unknown = failure, ...lag }) => {
    const reportedUs = lag.syncedUntilUs || storedUs;
    const isDoubted = unknown !== undefined && unknown !== failure;
    return {
      ...lag,
      syncedUntilUs: isDoubted ? Math.min(reportedUs, storedUs) : reportedUs,
      ...(error !== undefined && { error: error.slice(0, errorLengthMax) }),
      ...(unknown !== undefined && { unknown: unknown.slice(0, errorLengthMax) }),
    };
  });
}

function oldestVerifications(resources: PeerReport['resources']): Record<string, number> {
  const oldest = new Map<string, number>();
  for (const { kind, verifiedAtUs = 0 } of resources)
    oldest.set(kind, Math.min(verifiedAtUs, oldest.get(kind) ?? verifiedAtUs));
  return Object.fromEntries([...oldest].filter(([, atUs]) => atUs > 0));
}
