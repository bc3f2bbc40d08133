/**
 * Anti-entropy of rows and replicated blobs. One pass over the ring:
 * 1. Fetch the digests of a range of partitions from every machine.
 * 2. Compare differing partitions again after `settleMs`, since most differences are writes in
 *    flight.
 * 3. Have each remaining one repaired by a machine that holds it.
 * 4. End a device's refill after a complete pass without failures in which enough others took part:
 *    with n primaries and a write quorum of m, any n − m + 1 others hold all acknowledged data.
 *
 * When a machine returns, a pass starts at once and runs at the speed of a refill (`catch-up.ts`).
 */
import { type Difference, differencesIn, emptyDigest } from '../compare/ring-digests.ts';
import { copyFences } from '../copy/fence-copy.ts';
import type { DeviceScan, PartitionRange, TaskResult } from '../machines/protocol.ts';
import type { Job } from '../machines/scheduler.ts';
import type { Moves } from './moves.ts';
import { type Pass, Passes, type PassesParts, type PassStrategy } from './passes.ts';

export interface RepairParts extends PassesParts {
  readonly moves: Moves;
  /** Called when a replaced device is detected. */
  readonly onRefill: () => void;
  /** A refill may have ended. The device has all replicas then, but may still lack fragments. */
  readonly onRefilled: () => void;
}

export interface RepairProgress {
  /** Partitions compared in this pass, of `partitions`. */
  readonly done: number;
  readonly partitions: number;
  readonly refilling: readonly number[];
  readonly catchingUp: readonly number[];
  readonly away: readonly number[];
  /**
   * The time since the start of the last pass that compared all replicas; undefined before the
   * first.
   */
  readonly lagMs: number | undefined;
  readonly passes: number;
}

interface Refill {
  /** The number of the device's partitions that are finished. */
  done: number;
  total: number;
  /**
   * The other primaries that took part in the device's partitions; all devices where it is the only
   * primary.
   */
  readonly partners: Set<number>;
  /** The device's `returns` at the pass's start: a restarted machine may have a new empty disk. */
  readonly returns: number;
}

/** During a ring change the whole ring is scanned at least this often, or a tenth of the time. */
const wholeEveryMs = 600_000;

export class Repair implements PassStrategy {
  readonly name = 'repair';
  readonly passes: Passes;
  refills = new Map<number, Refill>();
  /** Resolves once a pass has found every row on its primaries, and none on any other device. */
  readonly handoffsEmptied = Promise.withResolvers<void>();
  private readonly parts: RepairParts;
  private hasFoundHandoff = false;
  private wholeSinceMs: number | undefined;
  private wholeScanDueMs = 0;
  private unconfirmed: ReadonlySet<number> = new Set();
  private accepted = { generation: -1, devices: new Set<number>() };

  constructor(parts: RepairParts) {
    this.parts = parts;
    this.passes = new Passes(parts, this);
  }

  progress(): RepairProgress {
    const { clock, layout } = this.parts;
    const { wholeSinceMs, passes } = this;
    return {
      done: passes.isOvertaken ? 0 : Math.floor(passes.current?.done ?? layout.partitionCount),
      catchingUp: passes.catchUp.devices,
      partitions: layout.partitionCount,
      refilling: [...this.refills.keys()],
      away: [...(passes.current?.away ?? [])],
      lagMs: wholeSinceMs === undefined ? undefined : clock.monotonicMs() - wholeSinceMs,
      passes: passes.count,
    };
  }

  acceptLoss(devices: readonly number[]): void {
    this.accepted = { generation: this.parts.layout.generation, devices: new Set(devices) };
    this.passes.hurry();
  }

  isBehind(): boolean {
    return this.parts.layout.moves.size > 0;
  }

  confirm(atMs: number): void {
    this.wholeSinceMs = atMs;
  }

  begin(pass: Pass): void {
    const { layout, machines, onRefill } = this.parts;
    if ([...pass.refilling].some((device) => !this.refills.has(device))) onRefill();
    this.unconfirmed = machines.unconfirmed;
    this.hasFoundHandoff = false;
    this.refills = new Map(
      layout
        .peersOf([...pass.refilling])
        .map(({ device, returns }) => [
          device,
          { done: 0, total: 0, partners: new Set(), returns },
        ]),
    );
    if (this.refills.size === 0) return;
    for (let partition = 0; partition < layout.partitionCount; partition++) {
      const owners = layout.primariesOf(partition);
      for (const refill of owners.flatMap((device) => this.refills.get(device) ?? [])) {
        refill.total += 1;
        if (owners.length > 1 || refill.partners.size > 0) continue;
        for (const { device } of layout.peers) refill.partners.add(device);
      }
    }
  }

  /**
   * In a large ring, a wave starts with the partitions that it moves, and the last wave's former
   * primaries.
   */
  async first(pass: Pass, signal: AbortSignal): Promise<Job[]> {
    const { layout, clock } = this.parts;
    const isSmall = pass.chunkCount >= layout.partitionCount;
    const isWholeDue = clock.monotonicMs() >= this.wholeScanDueMs;
    if (layout.moves.size === 0 || isSmall || isWholeDue) return [];
    if (pass.refilling.size > 0 || this.passes.catchUp.isUrgent) return [];
    const moves = [...layout.formerMoves.values(), ...layout.moves.values()];
    const partitions = new Map<number, Set<number>>();
    for (const { partition, before } of moves)
      for (const device of [...before, ...layout.primariesOf(partition)])
        if (pass.reachable.has(device))
          partitions.set(device, (partitions.get(device) ?? new Set()).add(partition));
    const scan = [...partitions].map(([device, own]) => ({
      device,
      chunks: [...own].map((first) => ({ first, count: 1 })),
    }));
    const differences = await this.differences(pass, scan, signal);
    this.noteAgreed(pass, layout.moves.keys(), differences);
    return differences.flatMap((difference) => this.jobOf(pass, difference));
  }

  async survey(pass: Pass, chunk: PartitionRange, signal: AbortSignal): Promise<Job[]> {
    const { clock, layout } = this.parts;
    let differences = await this.differences(pass, this.passes.surveyOf(pass, chunk), signal);
    if (differences.length > 0 && !pass.isFilling) {
      const before = new Set(differences.map(({ partition }) => partition));
      await this.passes.settle(pass, signal);
      const first = Math.min(...before);
      const rescan = this.passes.surveyOf(pass, { first, count: Math.max(...before) - first + 1 });
      differences = await this.differences(pass, rescan, signal);
      differences = differences.filter(({ partition }) => before.has(partition));
    }
    const partitions = Array.from({ length: chunk.count }, (_, at) => chunk.first + at);
    this.judgeRefills(pass, partitions);
    this.noteAgreed(pass, partitions, differences);
    if (chunk.first + chunk.count === layout.partitionCount) {
      const nowMs = clock.monotonicMs();
      const tookMs = pass.isFilling ? nowMs - pass.startedMs : pass.surveyMs;
      this.wholeScanDueMs = nowMs + Math.max(wholeEveryMs, 10 * tookMs);
    }
    return differences.flatMap((difference) => this.jobOf(pass, difference));
  }

  async end(pass: Pass, signal: AbortSignal): Promise<boolean> {
    const { layout } = this.parts;
    const isWhole = pass.whole && pass.away.size === 0 && pass.behind.size === 0;
    if (isWhole) this.wholeSinceMs = pass.startedMs;
    if (isWhole && this.rulesOutHandoffs(pass)) this.handoffsEmptied.resolve();
    for (const peer of layout.peersOf([...pass.refilling])) {
      // A scan that the device missed may have hidden stale rows of partitions that it no longer
      // owns.
      if (!pass.whole || pass.behind.has(peer.device) || pass.away.has(peer.device)) continue;
      const { partners = new Set(), returns } = this.refills.get(peer.device) ?? {};
      const others = layout.peers.filter(({ device }) => !pass.refilling.has(device));
      // An active fence is on a majority of each partition, so at least one partner has it.
      const responded = others.filter(
        ({ device }) => pass.reachable.has(device) || partners.has(device),
      );
      await copyFences(responded, peer);
      if (peer.returns !== returns) continue;
      await layout
        .commit(signal, () => peer.survey({ what: 'refilled' }))
        .finally(this.parts.onRefilled);
      this.refills.delete(peer.device);
    }
    // Other API nodes may have resumed writing to a returned machine a moment later than this one.
    const hasCaughtUp = pass.isFilling && pass.returns.size > 0;
    return this.refills.size > 0 || layout.moves.size > 0 || hasCaughtUp;
  }

  private async differences(pass: Pass, scan: DeviceScan, signal: AbortSignal) {
    const { machines, layout } = this.parts;
    const surveyed = await machines.survey(scan, (one, part) => one.replicaDigests(part), signal);
    signal.throwIfAborted();
    this.passes.noteAnswers(pass, scan, surveyed.answered);
    const differences = differencesIn(layout, surveyed);
    this.hasFoundHandoff ||= differences.some(({ strangers }) => strangers.length > 0);
    return differences;
  }

  /** An absent or refilling device hides rows, and a wave counts some handoffs as primaries. */
  private rulesOutHandoffs({ generation, refilling, error }: Pass): boolean {
    const { layout } = this.parts;
    const isSteady = generation === layout.generation && !layout.isJoint && refilling.size === 0;
    return isSteady && layout.reachesAll && error === undefined && !this.hasFoundHandoff;
  }

  private jobOf(pass: Pass, { owners: digests, ...difference }: Difference): Job[] {
    const { layout, settings } = this.parts;
    const { partition, strangers } = difference;
    const owners = [...digests.keys()];
    const isEmptied = (device: number) =>
      pass.refilling.has(device) ||
      layout.isNewcomer(device, partition) ||
      digests.get(device) === emptyDigest;
    const intact = owners.filter((device) => !isEmptied(device));
    const agreeing = [...Map.groupBy(intact, (device) => digests.get(device)).values()].reduce(
      (largest, group) => (group.length > largest.length ? group : largest),
      [],
    );
    const isMajority = agreeing.length > intact.length / 2;
    const targets = isMajority ? owners.filter((device) => !agreeing.includes(device)) : owners;
    const done = ({ behind, full }: Pick<TaskResult, 'behind' | 'full'>) => {
      const lacking = { behind: new Set(behind), full: new Set(full) };
      this.noteComparison(pass, partition, { reachable: new Set(owners), ...lacking });
    };
    const isFull = (device: number) => pass.full.has(device);
    const isRefused = (device: number) => isFull(device) && digests.get(device) === emptyDigest;
    if (targets.length > 0 && strangers.length === 0 && targets.every(isRefused)) {
      for (const device of targets) pass.behind.add(device);
      for (const device of targets) pass.refused.add(device);
      done({ behind: targets, full: targets });
      return [];
    }
    // A handoff can be emptied only when every primary responds and has space.
    const canFinish =
      owners.length === layout.primariesOf(partition).length && !owners.some(isFull);
    const isLarge = canFinish && (strangers.length > 0 || intact.length < owners.length);
    const isBlocked = targets.length > 0 && targets.every(isFull);
    const isUrgent = pass.isAwaited || ((pass.isFilling || isLarge) && !isBlocked);
    return [
      {
        task: { kind: 'replicas', ...difference, strangers: [...strangers], owners },
        spare: (intact.length + agreeing.length) / 2 - 1,
        sources: intact.length === 0 ? strangers : isMajority ? agreeing : intact,
        targets,
        isUrgent,
        restRatio: isUrgent ? settings.refillRestRatio : settings.restRatio,
        done,
      },
    ];
  }

  private noteAgreed(
    pass: Pass,
    partitions: Iterable<number>,
    differences: readonly Difference[],
  ): void {
    if (this.parts.layout.moves.size + this.refills.size === 0) return;
    const differing = new Set(differences.map(({ partition }) => partition));
    const comparison = {
      reachable: pass.reachable,
      behind: new Set<number>(),
      full: new Set<number>(),
    };
    for (const partition of partitions)
      if (!differing.has(partition)) this.noteComparison(pass, partition, comparison);
  }

  private noteComparison(
    { generation, refilling }: Pass,
    partition: number,
    comparison: Readonly<Record<'reachable' | 'behind' | 'full', ReadonlySet<number>>>,
  ): void {
    const { layout, moves } = this.parts;
    moves.note(partition, { generation, refilling, unconfirmed: this.unconfirmed, ...comparison });
    for (const device of layout.primariesOf(partition)) {
      const refill = this.refills.get(device);
      if (refill !== undefined && !comparison.behind.has(device)) refill.done += 1;
    }
  }

  /** A refill cannot end if too few other primaries of a partition took part. */
  private judgeRefills(pass: Pass, partitions: readonly number[]): void {
    if (pass.refilling.size === 0) return;
    const { layout } = this.parts;
    const isAccepted = (device: number) =>
      this.accepted.generation === pass.generation &&
      this.accepted.devices.has(device) &&
      pass.reachable.has(device);
    for (const partition of partitions) {
      const primaries = layout.primariesOf(partition);
      // A device to which the partition is moving may still be empty, so it proves nothing.
      const owners = primaries.filter((device) => !layout.isNewcomer(device, partition));
      // The only replica is lost, so waiting cannot recover any data.
      if (owners.length === 1) continue;
      const others = owners.filter(
        (device) =>
          pass.reachable.has(device) && !pass.refilling.has(device) && !layout.isRemoved(device),
      );
      const majority = Math.floor(owners.length / 2) + 1;
      const enough =
        others.length >= owners.length - majority + 1 ||
        owners.every((device) => others.includes(device) || isAccepted(device));
      for (const device of primaries)
        for (const other of others) this.refills.get(device)?.partners.add(other);
      for (const device of primaries)
        if (pass.refilling.has(device) && !(enough && pass.reachable.has(device)))
          pass.behind.add(device);
    }
  }
}
