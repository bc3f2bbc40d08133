/** The sender's work for the witness: it runs the refills, and renews the positions. */
import { backoffMs, type Clock, type Logger, messageOf } from '#common';
import type { JoinedRegions } from '../joined-regions.ts';
import type { Region } from '../region-interfaces.ts';
import { compareWith } from '../verification.ts';
import type { Witness } from './witness.ts';

export interface RefillsParts {
  readonly regions: JoinedRegions;
  readonly witness: Witness;
  readonly clock: Clock;
  readonly log: Logger;
}

/** The comparisons of all kinds with one peer, under one pair of epochs. */
interface Round {
  readonly epochs: string;
  /** This region had been refilled by all peers before the round began. */
  readonly isWhole: boolean;
  readonly kinds: Set<string>;
  readonly stopping: AbortController;
  failures: number;
  dueMs: number;
}

/** Bounds how long urgent calls and unsent writes stay unwitnessed. */
const renewalMs = 10_000;
const backoff = { firstMs: 1_000, maxMs: 15_000 };
const errorLengthMax = 300;

export class Refills {
  private readonly parts: RefillsParts;
  private readonly rounds = new Map<string, Round>();
  private readonly renewalsDueMs = new Map<string, number>();

  constructor(parts: RefillsParts) {
    this.parts = parts;
  }

  /** Called every second. Starts what is due, and does not wait for it. */
  tick(): void {
    const { regions, witness, clock } = this.parts;
    const peers = regions.list();
    for (const [id, round] of this.rounds) {
      const peer = peers.find((one) => one.id === id);
      if (peer && this.isOwed(peer) && round.epochs === witness.epochsWith(peer)) continue;
      round.stopping.abort();
      this.rounds.delete(id);
    }
    if (!regions.isSender()) return;
    for (const peer of peers.filter(({ name }) => regions.isReachable(name))) {
      this.renewPositions(peer);
      if (!this.isOwed(peer)) continue;
      const round = this.rounds.get(peer.id) ?? this.beginRound(peer);
      if (round.dueMs <= clock.monotonicMs()) void this.attempt(peer, round);
    }
  }

  close(): void {
    for (const round of this.rounds.values()) round.stopping.abort();
  }

  private isOwed(region: Region): boolean {
    const { witness } = this.parts;
    const { peer, refilled, stage } = witness.pairWith(region);
    const mayForward = stage === 'forwarding' && witness.awaited.length === 0;
    return mayForward || (peer.isRefilling && refilled !== peer.epoch);
  }

  private renewPositions({ id, name }: Region): void {
    const { regions, clock, log } = this.parts;
    if (clock.monotonicMs() < (this.renewalsDueMs.get(id) ?? 0)) return;
    this.renewalsDueMs.set(id, clock.monotonicMs() + renewalMs);
    void regions
      .exchangePositions(name)
      .catch((err: unknown) => log.debug({ err, region: name }, 'cannot exchange positions'));
  }

  private beginRound(peer: Region): Round {
    const { regions, witness, log } = this.parts;
    const round = {
      epochs: witness.epochsWith(peer),
      isWhole: witness.awaited.length === 0,
      kinds: new Set(regions.comparisons.keys()),
      stopping: new AbortController(),
      failures: 0,
      dueMs: 0,
    };
    this.rounds.set(peer.id, round);
    log.warn({ region: peer.name }, 'comparing everything with a region after a rollback');
    return round;
  }

  private async attempt(peer: Region, round: Round): Promise<void> {
    const { clock, log } = this.parts;
    const startedMs = clock.monotonicMs();
    round.dueMs = Number.POSITIVE_INFINITY;
    let error: string;
    try {
      error = await this.compare(peer, round);
      if (round.stopping.signal.aborted) return;
      await this.storeOutcome(peer, round, error);
    } catch (failure) {
      error = messageOf(failure);
    }
    if (error === '') {
      log.info({ region: peer.name }, 'the region has everything that this one has');
      if (this.rounds.get(peer.id) === round) this.rounds.delete(peer.id);
      return;
    }
    log.warn({ region: peer.name, reason: error }, 'a refill failed and will be repeated');
    const nowMs = clock.monotonicMs();
    round.dueMs = nowMs + Math.max(backoffMs(round.failures++, backoff), nowMs - startedMs);
  }

  /** Returns the first error, or the empty string. A kind that has succeeded is not repeated. */
  private async compare({ name: region }: Region, round: Round): Promise<string> {
    const run = { signal: round.stopping.signal, report: () => {} };
    let error = '';
    for (const kind of [...round.kinds]) {
      const resources = await compareWith(this.parts, { region, kind, isRefill: true }, run);
      const failed = resources.find((resource) => resource.error !== null);
      if (failed === undefined) round.kinds.delete(kind);
      else error ||= `${kind} ${failed.name}: ${failed.error}`.slice(0, errorLengthMax);
    }
    return error;
  }

  private storeOutcome(region: Region, round: Round, error: string): Promise<void> {
    return this.parts.witness.update(region, ({ peer, stage }, epoch) => {
      if (`${epoch} ${peer.epoch}` !== round.epochs) return {};
      if (error !== '') return { error };
      return { error, refilled: peer.epoch, stage: round.isWhole ? 'done' : stage };
    });
  }
}
