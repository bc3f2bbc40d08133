/**
 * Repairs the erasure-coded blobs of one partition, `batchMax` at a time:
 * 1. List the devices of the task, and note the fragments that are missing from their primary.
 * 2. Copy each from a handoff, or reconstruct it from k others. Blobs with the fewest fragments go
 *    first.
 * 3. Try the blobs with too few fragments again after `settleMs`: they may be writes in flight.
 * 4. Delete a handoff's fragment once its primary has it. A fragment that the running wave moves
 *    stays, since the handoff may be the primary of the previous ring.
 *
 * A blob with too few fragments is only a reason for verification: most are leftovers of deletions.
 */

import { assert, type Clock, type Gate, isFailure, type Logger, type MemoryBudget } from '#common';
import { codeOfId, fragmentId, fragmentOf, fragmentsToWrite } from '#quorum';
import type { BlobKey } from '#wire';
import type { ReplicatorSettings } from '../../settings.ts';
import { isCrowded, type Stripe, stripeDefects, stripesOn } from '../compare/stripes.ts';
import { type DeviceClient, nearFirst } from '../device-client.ts';
import type { Layout } from '../layout.ts';
import type { FragmentTask, TaskResult } from '../machines/protocol.ts';
import type { Throttle } from '../machines/throttle.ts';
import type { RepairCounters } from '../repair-counters.ts';
import { blobReplicaState, copyBlob } from './blob-copy.ts';
import { copyStep, slotsOf } from './copy-slots.ts';
import { reconstructFragment } from './fragment-copy.ts';
import type { CopyOutcome } from './row-copy.ts';
import { TaskResultBuilder } from './task-result-builder.ts';
import { inWindow } from './window.ts';

export interface StripeRepairerParts {
  readonly layout: Layout;
  readonly throttle: Throttle;
  readonly tally: RepairCounters;
  readonly clock: Clock;
  readonly log: Logger;
  readonly memoryBudget: MemoryBudget;
  /** Shared by all copies of this machine. */
  readonly slots: Gate;
  readonly settings: Pick<ReplicatorSettings, 'settleMs' | 'irreparableMax'>;
}

interface Run {
  readonly task: FragmentTask;
  readonly peers: readonly DeviceClient[];
  readonly findings: TaskResultBuilder;
  readonly signal: AbortSignal;
}

const batchMax = 2000;

export class StripeRepairer {
  private readonly parts: StripeRepairerParts;

  constructor(parts: StripeRepairerParts) {
    this.parts = parts;
  }

  async repair(task: FragmentTask, signal: AbortSignal): Promise<TaskResult> {
    const { layout, settings } = this.parts;
    const peers = nearFirst(layout.peersOf(task.devices));
    const run = { task, peers, signal, findings: new TaskResultBuilder(settings.irreparableMax) };
    try {
      let batch: Stripe[] = [];
      for await (const stripe of stripesOn(peers, layout.hashesOf(task.partition))) {
        signal.throwIfAborted();
        const { lacking, strange } = stripeDefects(layout, stripe);
        if (lacking.length > 0 || strange.length > 0) batch.push(stripe);
        if (batch.length < batchMax) continue;
        await this.repairBatch(batch, run);
        batch = [];
      }
      await this.repairBatch(batch, run);
    } catch (error) {
      if (!isFailure(error) || signal.aborted) throw error;
      run.findings.failed(task.devices, error);
      run.findings.unsettled += 1;
    }
    return run.findings.result;
  }

  /** Replaces a corrupt fragment. Handoffs are searched only if the primaries have too few. */
  async heal(target: DeviceClient, fragment: BlobKey, signal: AbortSignal): Promise<CopyOutcome> {
    const { layout } = this.parts;
    const code = codeOfId(fragment.id);
    const owners = code === undefined ? [] : layout.fragmentOwners(code, fragment.hash);
    const from = async (peers: readonly DeviceClient[]): Promise<CopyOutcome> => {
      const hashes = [fragment.hash, fragment.hash + 1] as const;
      for await (const stripe of stripesOn(await answering(peers), hashes))
        if (fragment.id.startsWith(stripe.blobId))
          return this.make(stripe, fragmentOf(fragment.id).index, target, signal);
      return { outcome: 'irreparable', reason: 'no other fragment is left' };
    };
    const outcome = await from([...new Set(owners.filter((owner) => owner !== undefined))]);
    return outcome.outcome === 'irreparable' ? from(layout.peers) : outcome;
  }

  private async repairBatch(batch: Stripe[], run: Run): Promise<void> {
    const { clock, settings } = this.parts;
    if (batch.length === 0) return;
    batch.sort((a, b) => a.holders.size - a.code.k - (b.holders.size - b.code.k));
    const incomplete = await this.repairAll(batch, run, false);
    if (incomplete.length === 0) return;
    await clock.sleep(settings.settleMs, run.signal);
    const retries: Stripe[] = [];
    for (const { blobId, hash } of incomplete)
      for await (const stripe of stripesOn(run.peers, [hash, hash + 1]))
        if (stripe.blobId === blobId) retries.push(stripe);
    await this.repairAll(retries, run, true);
  }

  /** Returns the blobs that had too few fragments, unless this is their last attempt. */
  private async repairAll(stripes: readonly Stripe[], run: Run, isLast: boolean) {
    const incomplete: Stripe[] = [];
    await inWindow(this.parts.slots, async (window) => {
      for (const stripe of stripes) {
        run.signal.throwIfAborted();
        const repair = async () => {
          if ((await this.repairOne(stripe, run, isLast)) === 'doubtful') incomplete.push(stripe);
        };
        await window.run(repair, slotsOf(stripe.fragmentLength * stripe.code.k));
      }
    });
    return incomplete;
  }

  private async repairOne(stripe: Stripe, run: Run, isLast: boolean): Promise<'doubtful' | 'done'> {
    const { layout } = this.parts;
    const { findings, peers, signal } = run;
    const owners = layout.fragmentOwners(stripe.code, stripe.hash);
    const { lacking, strange } = stripeDefects(layout, stripe);
    const ownerOf = (index: number) => peers.find((peer) => peer === owners[index]);
    const moving = layout.movingFragments(stripe.code, stripe.hash);
    const stranded = new Set(lacking);
    let isSettled = true;
    let isIrreparable: boolean | undefined;
    for (const index of lacking) {
      const owner = ownerOf(index);
      if (owner === undefined) {
        isSettled = false;
        continue;
      }
      const outcome = findings.isGivenUp(owner.device)
        ? undefined
        : await this.bring(stripe, index, owner, signal);
      if (outcome?.outcome === 'copied') {
        findings.copied(owner.device);
        stranded.delete(index);
        continue;
      }
      if (outcome?.outcome === 'irreparable') {
        if (!isLast) return 'doubtful';
        isIrreparable ??= this.isIrreparable(
          stripe,
          { device: owner.device, reason: outcome.reason },
          run,
        );
        // The blob's other fragments still move to their primaries, or a drain would never finish.
        if (isIrreparable) continue;
        findings.behind.add(owner.device);
      } else if (outcome !== undefined) findings.failed([owner.device], outcome.error);
      findings.lacking += 1;
      // A wave changes nothing for a full primary that stays: its fragment remains on a handoff.
      if (moving.includes(index) || !findings.isFull(owner.device)) isSettled = false;
    }
    if (!isSettled && isIrreparable !== true) findings.unsettled += 1;
    for (const index of strange)
      if (!isCrowded(layout, stripe, { index, stranded }))
        await this.handBack(stripe, index, ownerOf(index), signal);
    return 'done';
  }

  /**
   * Whether too few fragments exist, even counting unreachable devices. The usual causes are a
   * deletion that missed a device, and a write that was never acknowledged.
   */
  private isIrreparable(
    { blobId: name, code, hash, holders }: Stripe,
    why: { readonly device: number; readonly reason: string },
    { task, findings }: Run,
  ): boolean {
    if (task.away.length === 0)
      findings.lost({ what: 'blob', name, ...why, sinceUs: this.parts.clock.nowUs() });
    const elsewhere = this.parts.layout.fragmentsOnMax(task.away, { code, hash });
    return Math.min(holders.size, code.k - 1) + elsewhere < fragmentsToWrite(code);
  }

  private async bring(
    stripe: Stripe,
    index: number,
    owner: DeviceClient,
    signal: AbortSignal,
  ): Promise<CopyOutcome> {
    const { layout, tally, throttle } = this.parts;
    const key = keyOf(stripe, index);
    try {
      if ((await owner.call((service) => service.statBlob(key))) !== undefined)
        return { outcome: 'copied', bytes: 0, written: 0 };
    } catch (error) {
      if (!isFailure(error)) throw error;
      // A refilling device cannot confirm that a fragment is missing, but accepts it.
      if (error.code !== 'device-refilling') return { outcome: 'failed', error };
    }
    const strangers = (stripe.holders.get(index) ?? []).filter((holder) => holder !== owner);
    const info = { ...key, length: stripe.fragmentLength };
    let outcome = await copyStep(this.parts.memoryBudget, info.length, () =>
      copyBlob(info, strangers, owner, (bytes) => throttle.wait(bytes, signal)),
    );
    if (outcome.outcome !== 'copied' || outcome.written === 0)
      outcome = await copyStep(this.parts.memoryBudget, stripe.code.k * info.length, () =>
        this.make(stripe, index, owner, signal),
      );
    if (outcome.outcome !== 'copied') return outcome;
    tally.copied('blob', outcome.bytes);
    if (layout.movingFragments(stripe.code, stripe.hash).includes(index))
      tally.movedBytes += outcome.bytes;
    return outcome;
  }

  private async make(
    stripe: Stripe,
    index: number,
    target: DeviceClient,
    signal: AbortSignal,
  ): Promise<CopyOutcome> {
    const sources = [...stripe.holders].flatMap(([at, peers]) =>
      at === index ? [] : peers.map((peer) => ({ index: at, peer })),
    );
    const outcome = await reconstructFragment({
      key: keyOf(stripe, index),
      length: stripe.fragmentLength,
      sources: sources.sort((one, other) => one.peer.remoteness - other.peer.remoteness),
      target,
      wait: (bytes) => this.parts.throttle.wait(bytes, signal),
    });
    if (outcome.outcome === 'copied') this.parts.tally.rebuilt += 1;
    return outcome;
  }

  /** Invariant: a handoff's fragment is deleted only when its primary has an intact copy. */
  private async handBack(
    stripe: Stripe,
    index: number,
    owner: DeviceClient | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const { layout, tally, throttle } = this.parts;
    const key = keyOf(stripe, index);
    await throttle.wait(0, signal);
    if (owner === undefined || (await blobReplicaState(owner, key)) !== 'good') return;
    for (const handoff of stripe.holders.get(index) ?? []) {
      if (handoff === owner) continue;
      try {
        await layout.commit(signal, () => {
          const primary = layout.fragmentOwners(stripe.code, stripe.hash)[index];
          assert(handoff.device !== primary?.device, 'only a handoff gives up its fragment');
          return handoff.call((service) => service.deleteBlob(key));
        });
        tally.handedBack += 1;
      } catch (error) {
        // The next pass retries the device.
        if (!isFailure(error) || error.kind === 'bug') throw error;
      }
    }
  }
}

function keyOf({ blobId, hash }: Stripe, index: number): BlobKey {
  return { id: fragmentId(blobId, index), hash };
}

async function answering(peers: readonly DeviceClient[]): Promise<DeviceClient[]> {
  const statuses = await Promise.all(peers.map((peer) => peer.findStatus()));
  return peers.filter((_, at) => statuses[at] !== undefined);
}
