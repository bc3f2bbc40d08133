/**
 * Anti-entropy. One pass over the ring:
 * 1. Fetch the digests of a range of partitions from every device.
 * 2. Compare differing partitions again after `settleMs`, since most differences are writes in flight.
 * 3. Repair the remaining ones, one partition per step.
 * 4. End a device's refill after a complete pass without failures in which enough others took part:
 *    with n primaries and a write quorum of m, any n − m + 1 others hold all acknowledged data.
 *
 * When a machine returns, a pass starts at once and runs at the speed of a refill (`catch-up.ts`).
 */
import { type Clock, isFailure, type StepOutcome } from '#common';
import { CatchUp, type Returns } from '../catch-up.ts';
import {
  askDigests,
  type Chunk,
  chunkAt,
  type Difference,
  differencesIn,
} from '../compare/ring-digests.ts';
import { copyFences } from '../copy/fence-copy.ts';
import type { PartitionRepairer } from '../copy/partition-repairer.ts';
import type { CursorStore } from '../cursor.ts';
import type { Layout } from '../layout.ts';
import type { Peer } from '../peer.ts';
import type { ReplicatorSettings } from '../settings.ts';
import type { Moves } from './moves.ts';

export interface RepairParts {
  readonly layout: Layout;
  readonly repairer: PartitionRepairer;
  readonly moves: Moves;
  readonly clock: Clock;
  readonly cursors: CursorStore;
  readonly settings: Pick<
    ReplicatorSettings,
    'settleMs' | 'passEveryMs' | 'restRatio' | 'refillRestRatio'
  >;
}

interface Pass {
  /** Of the layout that it goes by. */
  readonly generation: number;
  readonly startedMs: number;
  /** The pass began with the ring's first partition. */
  readonly whole: boolean;
  /** Devices that were being refilled when it began. */
  readonly refilling: ReadonlySet<number>;
  readonly returns: Returns;
  /** Some device lacks more than the writes in flight, so the pass neither waits for those nor pauses as usual. */
  readonly isFilling: boolean;
  /** Devices that may lack something after it. */
  readonly behind: Set<number>;
  readonly away: Set<number>;
  chunk: Chunk | undefined;
  reachable: ReadonlySet<number>;
  waiting: Difference[];
  next: number;
  differing: number;
}

export interface RepairProgress {
  /** Partitions compared in this pass, of `partitions`. */
  readonly done: number;
  readonly partitions: number;
  readonly refilling: readonly number[];
  readonly catchingUp: readonly number[];
  readonly away: readonly number[];
  /** How long ago the last pass began that compared everything with everything; undefined when none has yet. */
  readonly lagMs: number | undefined;
  readonly passes: number;
}

const cursorName = 'repair';
/** Partitions that are filled side by side, so that no disk waits for the last row of one of them. */
const filledAtOnce = 16;
const fillingStepMs = 1000;
const restMsMax = 60_000;
const restStepMs = 1000;

export class Repair {
  passes = 0;
  /** Why the last pass left something behind. */
  lastError: unknown;
  private readonly parts: RepairParts;
  private readonly catchUp: CatchUp;
  private pass: Pass | undefined;
  private nextPassMs = 0;
  private wholeSinceMs: number | undefined;
  private refillingNow: ReadonlySet<number> = new Set();
  private accepted = { generation: -1, devices: new Set<number>() };
  private running: Promise<unknown> = Promise.resolve();

  constructor(parts: RepairParts) {
    this.parts = parts;
    this.catchUp = new CatchUp(parts.layout);
  }

  progress(): RepairProgress {
    const { clock, layout } = this.parts;
    const { wholeSinceMs, pass } = this;
    const done = pass === undefined ? layout.partitionCount : pass.next - pass.waiting.length;
    return {
      done: this.isOvertaken ? 0 : done,
      catchingUp: this.catchUp.devices,
      partitions: layout.partitionCount,
      refilling: [...this.refillingNow],
      away: [...(pass?.away ?? [])],
      lagMs: wholeSinceMs === undefined ? undefined : clock.monotonicMs() - wholeSinceMs,
      passes: this.passes,
    };
  }

  /** A machine has returned, and no pass is running at full speed. */
  private get isOvertaken(): boolean {
    return this.pass?.isFilling !== true && this.catchUp.isUrgent;
  }

  /** The next pass begins at once: something is known to be amiss. */
  hurry(): void {
    this.nextPassMs = 0;
  }

  acceptLoss(devices: readonly number[]): void {
    this.accepted = { generation: this.parts.layout.generation, devices: new Set(devices) };
    this.hurry();
  }

  step(signal: AbortSignal): Promise<StepOutcome> {
    const step = this.running.then(() => this.stepNow(signal));
    // Its failure is its caller's; the next step waits for its end alone.
    this.running = step.catch(() => undefined);
    return step;
  }

  /** Another ring is in force: what was found by the one before is worth nothing. Resolves when nothing is done by it any more. */
  async changed(): Promise<void> {
    this.hurry();
    await this.running;
    this.hurry();
  }

  private async stepNow(signal: AbortSignal): Promise<StepOutcome> {
    const { clock, settings, layout } = this.parts;
    const nowMs = clock.monotonicMs();
    if (this.pass?.generation !== layout.generation || this.isOvertaken) this.pass = undefined;
    if (this.pass === undefined) {
      if (nowMs < this.nextPassMs && !this.catchUp.isUrgent) return 'idle';
      this.pass = await this.begin(nowMs);
    }
    const { isFilling, generation } = this.pass;
    await this.advance(this.pass, signal);
    const ratio = isFilling ? settings.refillRestRatio : settings.restRatio;
    const workedMs = clock.monotonicMs() - nowMs;
    if (workedMs * ratio > 1)
      await this.rest(Math.min(workedMs * ratio, restMsMax), generation, signal);
    return this.pass === undefined ? 'idle' : 'busy';
  }

  /** Ends early when a machine returns or the ring changes. */
  private async rest(restMs: number, generation: number, signal: AbortSignal): Promise<void> {
    const { clock, layout } = this.parts;
    for (let leftMs = restMs; leftMs > 0; leftMs -= restStepMs) {
      if (this.isOvertaken || layout.generation !== generation) return;
      await clock.sleep(Math.min(leftMs, restStepMs), signal);
    }
  }

  private async begin(nowMs: number): Promise<Pass> {
    const { isUrgent } = this.catchUp;
    const returns = this.catchUp.begin();
    const refilling = new Set<number>();
    const away = new Set<number>();
    const ask = async (peer: Peer) => {
      const status = peer.isSilent
        ? undefined
        : await peer.call((service) => service.status()).catch(ignoreFailure);
      if (status === undefined) away.add(peer.device);
      if (status?.refilling === true) refilling.add(peer.device);
    };
    await Promise.all(this.parts.layout.peers.map(ask));
    this.refillingNow = refilling;
    const { generation, moves } = this.parts.layout;
    const isFilling = refilling.size > 0 || moves.size > 0 || isUrgent;
    const next = isFilling ? 0 : await this.parts.cursors.load(cursorName);
    const from = Number(next ?? 0) % this.parts.layout.partitionCount;
    return {
      generation,
      startedMs: nowMs,
      whole: from === 0,
      refilling,
      returns,
      isFilling,
      behind: new Set(),
      away,
      chunk: undefined,
      reachable: new Set(),
      waiting: [],
      next: from,
      differing: 0,
    };
  }

  private async advance(pass: Pass, signal: AbortSignal): Promise<void> {
    const { layout, cursors } = this.parts;
    if (pass.waiting.length > 0) {
      await this.repairNext(pass, signal);
      return;
    }
    if (pass.next >= layout.partitionCount) {
      await this.end(pass);
      return;
    }
    // A restart compares this range once more: what was repaired in it agrees by then.
    await cursors.save(cursorName, pass.next);
    await this.compare(pass, signal);
  }

  /** One partition, or several between regions; while a device is being filled as many as can be begun within a moment, side by side. */
  private async repairNext(pass: Pass, signal: AbortSignal): Promise<void> {
    const { clock, layout, repairer, moves } = this.parts;
    const { isFilling } = pass;
    const untilMs = isFilling ? clock.monotonicMs() + fillingStepMs : 0;
    const lane = async () => {
      do {
        const difference = pass.waiting.shift();
        if (difference === undefined) return;
        const behind = await repairer.repair(difference, pass.reachable, signal);
        for (const device of behind) pass.behind.add(device);
        moves.note(difference.partition, { ...pass, behind });
      } while (clock.monotonicMs() < untilMs);
    };
    const isParallel = isFilling || layout.peers.some(({ isDistant }) => isDistant);
    const lanes = Array.from({ length: isParallel ? filledAtOnce : 1 }, lane);
    // All come to their end, so that nothing is under way after the step.
    for (const end of await Promise.allSettled(lanes))
      if (end.status === 'rejected') throw end.reason;
  }

  private async compare(pass: Pass, signal: AbortSignal): Promise<void> {
    const { layout, clock, settings } = this.parts;
    const chunk = chunkAt(layout, pass.next);
    const first = await askDigests(layout, chunk);
    let asked = first;
    let found = differencesIn(layout, chunk, first.digests);
    if (found.length > 0 && !pass.isFilling) {
      const before = new Set(found.map(({ partition }) => partition));
      await clock.sleep(settings.settleMs, signal);
      asked = await askDigests(layout, chunk);
      found = differencesIn(layout, chunk, asked.digests).filter(({ partition }) =>
        before.has(partition),
      );
    }
    for (const [device] of asked.failures) pass.away.add(device);
    pass.reachable = new Set(asked.digests.keys());
    this.judgeRefills(pass, chunk);
    this.noteAgreed(pass, chunk, found);
    pass.waiting = found;
    pass.differing += found.length;
    pass.next += chunk.count;
  }

  private noteAgreed(pass: Pass, { first, count }: Chunk, found: readonly Difference[]): void {
    const { moves, layout } = this.parts;
    const differing = new Set(found.map(({ partition }) => partition));
    for (const { partition } of layout.moves.values())
      if (partition >= first && partition < first + count && !differing.has(partition))
        moves.note(partition, { ...pass, behind: new Set() });
  }

  /** A device can't be whole again when too few of those who hold the same took part. */
  private judgeRefills(pass: Pass, chunk: Chunk): void {
    if (pass.refilling.size === 0) return;
    for (let partition = chunk.first; partition < chunk.first + chunk.count; partition++) {
      const owners = this.parts.layout.primariesOf(partition);
      // Its only replica is lost, and waiting brings nothing back.
      if (owners.length === 1) continue;
      const others = owners.filter(
        (device) => pass.reachable.has(device) && !pass.refilling.has(device),
      );
      const majority = Math.floor(owners.length / 2) + 1;
      const isAccepted = (device: number) =>
        this.accepted.generation === pass.generation && this.accepted.devices.has(device);
      const enough =
        others.length >= owners.length - majority + 1 ||
        owners.every((one) => others.includes(one) || (isAccepted(one) && pass.reachable.has(one)));
      for (const device of owners)
        if (pass.refilling.has(device) && !(enough && pass.reachable.has(device)))
          pass.behind.add(device);
    }
  }

  private async end(pass: Pass): Promise<void> {
    const { clock, settings, layout } = this.parts;
    await this.parts.cursors.save(cursorName, undefined);
    this.pass = undefined;
    this.passes += 1;
    this.lastError = this.parts.repairer.lastError;
    this.parts.repairer.lastError = undefined;
    this.nextPassMs = clock.monotonicMs() + settings.passEveryMs;
    const isWhole = pass.whole && pass.away.size === 0 && pass.behind.size === 0;
    if (isWhole) this.wholeSinceMs = pass.startedMs;
    this.catchUp.end(
      pass.returns,
      (device) => pass.whole && !pass.away.has(device) && !pass.behind.has(device),
    );
    const left = new Set(pass.refilling);
    for (const peer of layout.peersOf([...pass.refilling])) {
      if (!pass.whole || pass.behind.has(peer.device)) continue;
      const others = layout.peers.filter(({ device }) => !pass.refilling.has(device));
      // A fence that one device missed may be in force by the others' word: all who are left must be heard.
      await copyFences(others, peer);
      await peer.survey({ what: 'refilled' });
      left.delete(peer.device);
    }
    this.refillingNow = left;
    // Other API nodes may have resumed writing to a returned machine a moment later than this one.
    const hasCaughtUp = pass.isFilling && pass.returns.size > 0;
    const soon = left.size > 0 || layout.moves.size > 0 || hasCaughtUp;
    if (soon) this.nextPassMs = clock.monotonicMs() + Math.min(1000, settings.passEveryMs);
  }
}

function ignoreFailure(error: unknown): undefined {
  if (!isFailure(error)) throw error;
  return undefined;
}
