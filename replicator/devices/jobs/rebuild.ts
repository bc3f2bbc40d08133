/**
 * Checks erasure-coded blobs. One pass fetches the fragment digests of every machine, and has each
 * partition that is incomplete repaired by a machine that holds it (`copy/stripe-repairer.ts`).
 */
import type { Code } from '#quorum';
import { digestsMax } from '#wire';
import { type StripeGroup, stripeGroupsIn } from '../compare/fragment-digests.ts';
import type { DeviceClient } from '../device-client.ts';
import type { DeviceScan, PartitionRange } from '../machines/protocol.ts';
import type { Job } from '../machines/scheduler.ts';
import { type Pass, Passes, type PassesParts, type PassStrategy } from './passes.ts';

export interface RebuildProgress {
  /**
   * The time since the start of the last pass that reached every device; undefined before the
   * first.
   */
  readonly lagMs: number | undefined;
  /** Erasure-coded blobs seen by the last pass. */
  readonly stripes: number;
  /** The erasure codes of those blobs. */
  readonly codes: readonly Code[];
  /** Fragments missing from their primaries after the last pass, or so far in the current one. */
  readonly lacking: number;
  /** The last pass missed devices, so more fragments than `lacking` may be missing. */
  readonly isPartial: boolean;
  /** Returned or refilled devices whose fragments have not been checked yet. */
  readonly catchingUp: readonly number[];
  readonly passes: number;
  /** All acknowledged fragments that the running wave moves are on their new primaries. */
  readonly settled: boolean;
  /**
   * The devices that kept the last pass from settling the moved fragments: unreachable, or refusing
   * copies.
   */
  readonly waitsFor: readonly number[];
}

interface Counts {
  stripes: number;
  lacking: number;
  /** Not zero if a blob of a moving partition may be incomplete on its primaries. */
  unsettled: number;
  readonly waitsFor: Set<number>;
  readonly codes: Map<string, Code>;
}

interface Surveyed {
  readonly partition: number;
  readonly groups: readonly StripeGroup[];
  readonly away: number[];
}

const noCounts = (): Counts => ({
  stripes: 0,
  lacking: 0,
  unsettled: 0,
  waitsFor: new Set(),
  codes: new Map(),
});

export class Rebuild implements PassStrategy {
  readonly name = 'rebuild';
  readonly passes: Passes;
  private readonly parts: PassesParts;
  private readonly removedDevices: () => readonly number[];
  private wholeSinceMs: number | undefined;
  private isPartial = true;
  /** The devices of which the last pass listed every partition. */
  private scanned: ReadonlySet<number> = new Set();
  private last = noCounts();
  private lastGeneration = -1;
  private now = noCounts();
  private unconfirmed: ReadonlySet<number> = new Set();
  /** The devices that lack fragments, with their reconnections at the start of the pass. */
  private marked = new Map<DeviceClient, number>();
  /** The last layout generation under which all fragments were on their primaries. */
  private settledGeneration = -1;

  constructor(parts: PassesParts, removedDevices: () => readonly number[] = () => []) {
    this.parts = parts;
    this.removedDevices = removedDevices;
    this.passes = new Passes(parts, this);
  }

  progress(): RebuildProgress {
    const { wholeSinceMs, last, now, passes } = this;
    const nowMs = this.parts.clock.monotonicMs();
    const { generation } = this.parts.layout;
    return {
      lagMs: wholeSinceMs === undefined ? undefined : nowMs - wholeSinceMs,
      stripes: Math.max(last.stripes, now.stripes),
      codes: [...new Map([...last.codes, ...now.codes]).values()],
      lacking: Math.max(last.lacking, now.lacking),
      isPartial: this.isPartial,
      passes: passes.count,
      settled: this.isSettled,
      waitsFor: this.isSettled || this.lastGeneration !== generation ? [] : [...last.waitsFor],
      catchingUp: [...passes.catchUp.devices, ...[...this.marked.keys()].map((one) => one.device)],
    };
  }

  /** Covers only the devices that respond. `progress` reports these codes from then on. */
  async storedCodes(signal: AbortSignal): Promise<readonly Code[]> {
    return (await this.listCodes(this.parts.layout.peers, signal)).codes;
  }

  async learnCodes(devices: readonly number[], signal: AbortSignal): Promise<number[] | undefined> {
    const unscanned = this.parts.layout.peersOf(devices.filter((one) => !this.scanned.has(one)));
    return unscanned.length === 0 ? undefined : (await this.listCodes(unscanned, signal)).missed;
  }

  private async listCodes(peers: readonly DeviceClient[], signal: AbortSignal) {
    const { layout } = this.parts;
    const codes = new Map<string, Code>();
    const missed = new Set<number>();
    for (let first = 0; first < layout.partitionCount; first += digestsMax) {
      const chunks = [{ first, count: Math.min(digestsMax, layout.partitionCount - first) }];
      const scan = peers.map(({ device }) => ({ device, chunks }));
      const { entries, answered } = await this.digests(scan, signal);
      for (const { k, m } of entries) codes.set(nameOf({ k, m }), { k, m });
      for (const { device } of peers) if (!answered.includes(device)) missed.add(device);
    }
    for (const [name, code] of codes) this.now.codes.set(name, code);
    return { codes: [...codes.values()], missed: [...missed] };
  }

  noteRefill(): void {
    this.passes.isOutdated = true;
  }

  isBehind(rebuilding: Pass['rebuilding']): boolean {
    return rebuilding.size > 0 || this.last.lacking > 0 || !this.isSettled;
  }

  confirm(atMs: number): void {
    this.wholeSinceMs = atMs;
  }

  begin(pass: Pass): void {
    const marked = this.parts.layout.peersOf([...pass.rebuilding]);
    this.marked = new Map(marked.map((peer) => [peer, peer.returns]));
    this.unconfirmed = this.parts.machines.unconfirmed;
    for (const [name, code] of this.now.codes) this.last.codes.set(name, code);
    this.now = noCounts();
  }

  async survey(pass: Pass, chunk: PartitionRange, signal: AbortSignal): Promise<Job[]> {
    const scan = this.passes.surveyOf(pass, chunk);
    const surveyed = await this.digests(scan, signal);
    signal.throwIfAborted();
    this.passes.noteAnswers(pass, scan, surveyed.answered);
    if (pass.whole && chunk.first + chunk.count === this.parts.layout.partitionCount)
      this.scanned = new Set(pass.reachable);
    const partitions = [...stripeGroupsIn(this.parts.layout, surveyed)];
    const away = [...pass.away].filter((device) => !this.parts.layout.isRemoved(device));
    const jobs = partitions.flatMap(([partition, groups]) =>
      this.jobOf(pass, { partition, groups, away }),
    );
    if (jobs.length > 0 && !pass.isFilling) await this.passes.settle(pass, signal);
    return jobs;
  }

  async end(pass: Pass, signal: AbortSignal): Promise<boolean> {
    const { now } = this;
    if (pass.whole) [this.last, this.lastGeneration] = [now, pass.generation];
    if (pass.whole) this.isPartial = pass.away.size > 0;
    if (pass.whole && now.unsettled === 0) this.settledGeneration = pass.generation;
    if (pass.whole && pass.away.size === 0) this.wholeSinceMs = pass.startedMs;
    if (pass.whole) await this.clearMarks(pass, signal);
    return now.lacking > 0 || !this.isSettled;
  }

  private async clearMarks(pass: Pass, signal: AbortSignal): Promise<void> {
    const { layout } = this.parts;
    // A device that was refilled again, or has reconnected, may have lost what this pass saw.
    if (this.passes.isOutdated) return;
    // A wave rebuilds fragments on their next primaries, but verdicts rely on the former primaries.
    if (layout.fragmentsMove && this.now.codes.size > 0) return;
    const cutOff = this.findCutOff(pass);
    const rebuilt = [...this.marked].filter(
      ([{ device, returns }, atStart]) =>
        returns === atStart && ![pass.away, pass.behind, cutOff].some((one) => one.has(device)),
    );
    await Promise.all(
      rebuilt.map(async ([peer]) => {
        await layout.commit(signal, () => peer.survey({ what: 'rebuilt' }));
        this.marked.delete(peer);
      }),
    );
  }

  /** The owners of partitions without a quorum, where all fragments of a blob may be hidden. */
  private findCutOff({ away }: Pass): ReadonlySet<number> {
    const { layout } = this.parts;
    const cutOff = new Set<number>();
    if (away.size === 0 || this.marked.size === 0) return cutOff;
    for (let partition = 0; partition < layout.partitionCount; partition++) {
      const owners = layout.primariesOf(partition);
      const expected = owners.filter((one) => away.has(one) && !layout.isRemoved(one));
      if (expected.length >= owners.length / 2) for (const one of owners) cutOff.add(one);
    }
    return cutOff;
  }

  private get isSettled(): boolean {
    const { fragmentsMove, generation } = this.parts.layout;
    return !fragmentsMove || this.settledGeneration === generation;
  }

  private digests(scan: DeviceScan, signal: AbortSignal) {
    return this.parts.machines.survey(scan, (one, part) => one.fragmentDigests(part), signal);
  }

  /** Blobs that need a device that is away would otherwise be taken for unfinished writes. */
  private judgeSources(pass: Pass, { code, owners, targets }: StripeGroup): void {
    const emptied = targets.filter((one) => pass.rebuilding.has(one) || pass.refilling.has(one));
    if (owners.length - emptied.length < code.k)
      for (const device of emptied) pass.behind.add(device);
  }

  /** The wave waits too, because nothing tells afterwards where the fragments were. */
  private judgeFormerSources(pass: Pass, { partition, groups, away }: Surveyed): void {
    const { layout } = this.parts;
    if (away.length === 0 || pass.rebuilding.size + pass.refilling.size === 0) return;
    for (const { code } of groups) {
      const owners = layout.formerFragmentOwners(code, layout.hashesOf(partition)[0]);
      const emptied = owners.filter((one) => pass.rebuilding.has(one) || pass.refilling.has(one));
      const missing = owners.filter((one) => pass.away.has(one) || emptied.includes(one));
      if (missing.length <= code.m || !owners.some((one) => away.includes(one))) continue;
      for (const device of emptied) pass.behind.add(device);
      if (emptied.length > 0) this.holdWave(owners.filter((one) => away.includes(one)));
    }
  }

  private holdWave(devices: readonly number[], counts = this.now): void {
    counts.unsettled += 1;
    for (const device of devices) counts.waitsFor.add(device);
  }

  private jobOf(pass: Pass, { partition, groups, away }: Surveyed): Job[] {
    const { layout, settings } = this.parts;
    const { now } = this;
    const all = (of: (group: StripeGroup) => readonly number[]) => [...new Set(groups.flatMap(of))];
    for (const { code, stripes } of groups) {
      now.codes.set(nameOf(code), code);
      now.stripes += stripes;
    }
    if (away.length > 0) for (const group of groups) this.judgeSources(pass, group);
    const [hash] = layout.hashesOf(partition);
    const moving = groups.filter(({ code }) => layout.movingFragments(code, hash).length > 0);
    if (moving.length > 0) this.judgeFormerSources(pass, { partition, groups, away });
    const owners = all((group) => group.owners);
    const targets = all((group) => group.targets);
    const holders = all((group) => group.holders);
    const strangers = all((group) => group.strangers);
    const isIncomplete = groups.some((group) => group.isIncomplete);
    const unconfirmed = moving
      .flatMap((one) => one.owners)
      .filter((one) => this.unconfirmed.has(one));
    if (unconfirmed.length > 0) this.holdWave(unconfirmed);
    const absent = moving
      .flatMap(({ code }) => layout.fragmentOwners(code, hash))
      .flatMap((peer) => (peer === undefined || owners.includes(peer.device) ? [] : peer.device));
    const receivers = moving.flatMap(({ code }) =>
      layout.movingFragments(code, hash).map((at) => layout.fragmentOwners(code, hash)[at]?.device),
    );
    if (targets.length === 0 && !groups.some((group) => group.canHandBack)) {
      if (moving.some((group) => group.isIncomplete)) this.holdWave(absent);
      return [];
    }
    const lacking = groups.reduce((sum, group) => sum + group.lacking, 0);
    now.lacking += lacking;
    const isFull = targets.length > 0 && targets.every((device) => pass.full.has(device));
    const isLarge =
      groups.some((group) => group.lacking >= group.stripes) ||
      (strangers.length > 0 && !isIncomplete);
    const isUrgent = pass.isAwaited || ((pass.isFilling || isLarge) && !isFull);
    const intact = holders.filter((device) => !targets.includes(device));
    // Otherwise the leftover of a write or deletion would wait for a removed member for ever.
    const removed = away.length > 0 ? this.removedDevices() : [];
    return [
      {
        task: {
          kind: 'fragments',
          partition,
          devices: [...new Set([...owners, ...holders])],
          // While a device may return, removed ones count too: they may have acknowledged writes.
          away: away.every((device) => removed.includes(device)) ? [] : [...pass.away],
        },
        spare: Math.min(...groups.map(({ spare }) => spare)),
        sources: strangers.length > 0 ? strangers : intact,
        targets,
        isUrgent,
        restRatio: isUrgent ? settings.refillRestRatio : settings.restRatio,
        done: (result) => {
          now.lacking += result.lacking - lacking;
          if (moving.length === 0 || result.unsettled === 0) return;
          // Without a full or absent primary, the missing fragments are on devices that are away.
          const failing = result.behind.filter((one) => !result.full.includes(one));
          const blocking = [...absent, ...result.full.filter((one) => receivers.includes(one))];
          this.holdWave(blocking.length > 0 ? blocking : [...away, ...failing], now);
        },
      },
    ];
  }
}

const nameOf = ({ k, m }: Code): string => `${k}+${m}`;
