/** Repairs one partition: copies missing rows and blobs to primaries, and empties handoffs. */
import { assert, type Gate, isFailure, type Logger, type MemoryBudget, messageOf } from '#common';
import { type BlobInfo, compareVersions, type Row, type RowKey, type Version } from '#wire';
import type { ReplicatorSettings } from '../../settings.ts';
import { type BlobDifference, blobDifferences } from '../compare/blob-differences.ts';
import {
  type HandoffRow,
  type PrefetchedRow,
  type RowDifference,
  type RowReplicas,
  rowDifferences,
} from '../compare/row-differences.ts';
import { type DeviceClient, nearFirst } from '../device-client.ts';
import { rowName } from '../irreparable.ts';
import type { Layout } from '../layout.ts';
import type { ReplicaTask, TaskResult } from '../machines/protocol.ts';
import type { Throttle } from '../machines/throttle.ts';
import type { RepairCounters } from '../repair-counters.ts';
import { blobReplicaState, copyBlob } from './blob-copy.ts';
import { copyStep, slotsOf } from './copy-slots.ts';
import { PurgedRows } from './purged-rows.ts';
import { type CopyOutcome, copyRow, type RenewRow } from './row-copy.ts';
import { TaskResultBuilder } from './task-result-builder.ts';
import { inWindow, type TaskWindow } from './window.ts';

export interface PartitionRepairerParts {
  readonly layout: Layout;
  readonly throttle: Throttle;
  readonly tally: RepairCounters;
  readonly log: Logger;
  readonly memoryBudget: MemoryBudget;
  /** Shared by all copies of this machine. */
  readonly slots: Gate;
  readonly settings: Pick<ReplicatorSettings, 'irreparableMax'>;
  readonly nowUs: () => number;
  readonly renew: RenewRow | undefined;
}

interface Run {
  readonly window: TaskWindow;
  readonly findings: TaskResultBuilder;
  readonly signal: AbortSignal;
}

const sentMsMax = 30_000;

export class PartitionRepairer {
  private readonly parts: PartitionRepairerParts;

  constructor(parts: PartitionRepairerParts) {
    this.parts = parts;
  }

  async repair(task: ReplicaTask, signal: AbortSignal): Promise<TaskResult> {
    const { layout, slots, settings } = this.parts;
    const sides: RowReplicas = {
      owners: nearFirst(layout.peersOf(task.owners)),
      strangers: layout.peersOf(task.strangers),
    };
    const hashes = layout.hashesOf(task.partition);
    const findings = new TaskResultBuilder(settings.irreparableMax);
    const strange = task.strangers.length > 0;
    try {
      if (task.rows || strange)
        await inWindow(slots, (window) =>
          this.repairRows(rowDifferences(sides, hashes), sides, { window, findings, signal }),
        );
      if (task.blobs || strange)
        await inWindow(slots, (window) =>
          this.repairBlobs(blobDifferences(sides, hashes), sides.owners, {
            window,
            findings,
            signal,
          }),
        );
    } catch (error) {
      if (!isFailure(error) || signal.aborted) throw error;
      const facts = { partition: task.partition, reason: messageOf(error) };
      this.parts.log.info(facts, 'a partition could not be compared');
      findings.failed(task.owners, error);
      // The refill of a device that was rolled back must not end while it has unexamined handoff
      // rows.
      for (const device of task.strangers) findings.behind.add(device);
    }
    return findings.result;
  }

  private async repairRows(
    differences: AsyncIterable<RowDifference>,
    sides: RowReplicas,
    { window, findings, signal }: Run,
  ): Promise<void> {
    const wait = (bytes: number) => this.parts.throttle.wait(bytes, signal);
    // A storage node has no cluster client.
    const leaveRenewal = async () => {
      findings.needsCoordinator = true;
    };
    const purged = new PurgedRows(this.parts.layout, sides, findings);
    for await (const difference of differences) {
      const { key, holders, behind, handoffRows, sent } = difference;
      signal.throwIfAborted();
      const isSuspect = await purged.isSuspect(difference);
      await window.run(async () => {
        if (isSuspect && (await purged.settle(difference, signal))) return;
        for (;;) {
          const targets = behind.filter(({ device }) => !findings.isGivenUp(device));
          if (targets.length === 0) break;
          const outcome = await copyRow(key, holders, targets, {
            wait,
            held: stillFresh(sent, targets),
            renew: this.parts.renew ?? leaveRenewal,
            isNewcomer: ({ device }) => this.isNewcomer(device, key.hash),
          });
          // A wave must know which devices are full, and that the others have the row.
          if (outcome.outcome === 'failed' && outcome.full !== undefined) {
            for (const device of outcome.full) findings.failed([device], outcome.error);
            continue;
          }
          this.settle('row', rowName(key), key.hash, { targets, outcome, findings });
          if (outcome.outcome !== 'copied') return;
          break;
        }
        if (handoffRows.length > 0) await this.handBackRow(key, handoffRows, signal);
      });
    }
  }

  /** Invariant: a handoff's row is deleted only when every primary has it or a newer version. */
  private async handBackRow(
    key: RowKey,
    handoffRows: readonly HandoffRow[],
    signal: AbortSignal,
  ): Promise<void> {
    const { layout, tally, throttle } = this.parts;
    await throttle.wait(0, signal);
    const devices = layout.primariesOfHash(key.hash);
    const owners = layout.peersOf(devices);
    if (owners.length < devices.length) return;
    const held = await Promise.all(owners.map((owner) => versionAt(owner, key)));
    for (const { peer, version } of handoffRows) {
      if (!held.every((one) => one !== undefined && compareVersions(one, version) >= 0)) continue;
      const { records } = await this.release(peer, key.hash, signal, () =>
        peer.survey({ what: 'forget', rows: [{ key, version }] }),
      );
      tally.handedBack += records;
    }
  }

  private async repairBlobs(
    differences: AsyncIterable<BlobDifference>,
    owners: readonly DeviceClient[],
    { window, findings, signal }: Run,
  ): Promise<void> {
    const wait = (bytes: number) => this.parts.throttle.wait(bytes, signal);
    for await (const { blob, behind: lacking, strangers } of differences) {
      signal.throwIfAborted();
      const repair = async () => {
        await wait(0);
        // The primaries' copies are verified before a handoff's is deleted. Otherwise corrupt
        // copies are left to `jobs/heal.ts`.
        const targets = strangers.length > 0 ? await withoutGood(owners, blob) : lacking;
        const sources = [...owners.filter((owner) => !targets.includes(owner)), ...strangers];
        for (const owner of targets) {
          if (findings.isGivenUp(owner.device)) continue;
          const outcome = await copyStep(this.parts.memoryBudget, blob.length, () =>
            copyBlob(blob, sources, owner, wait),
          );
          this.settle('blob', blob.id, blob.hash, { targets: [owner], outcome, findings });
        }
        if (strangers.length > 0) await this.handBack(blob, strangers, signal);
      };
      await window.run(repair, slotsOf(blob.length));
    }
  }

  /** Invariant: a handoff's blob is deleted only when every primary has an intact copy. */
  private async handBack(
    blob: BlobInfo,
    strangers: readonly DeviceClient[],
    signal: AbortSignal,
  ): Promise<void> {
    const { layout, tally } = this.parts;
    const devices = layout.primariesOfHash(blob.hash);
    const owners = layout.peersOf(devices);
    if (owners.length < devices.length) return;
    for (const owner of owners) if ((await blobReplicaState(owner, blob)) !== 'good') return;
    for (const handoff of strangers) {
      const key = { id: blob.id, hash: blob.hash };
      await this.release(handoff, blob.hash, signal, () =>
        handoff.call((service) => service.deleteBlob(key)),
      );
      tally.handedBack += 1;
    }
  }

  private release<T>(
    { device }: DeviceClient,
    hash: number,
    signal: AbortSignal,
    remove: () => Promise<T>,
  ): Promise<T> {
    const { layout } = this.parts;
    return layout.commit(signal, () => {
      // Invariant: the copy that is deleted is not one of the copies that were checked.
      assert(!layout.primariesOfHash(hash).includes(device), 'only a handoff gives up its copy');
      return remove();
    });
  }

  private isNewcomer(device: number, hash: number): boolean {
    const { layout } = this.parts;
    return layout.isNewcomer(device, layout.partitionOfHash(hash));
  }

  private settle(
    what: 'row' | 'blob',
    name: string,
    hash: number,
    { targets, outcome, findings }: Copied,
  ): void {
    const { tally, nowUs, log } = this.parts;
    const devices = targets.map(({ device }) => device);
    if (outcome.outcome === 'failed') {
      log.debug({ what, name, devices, err: outcome.error }, 'could not copy a replica');
      findings.failed(devices, outcome.error);
      return;
    }
    for (const device of devices) {
      if (outcome.outcome === 'copied') {
        const bytes = outcome.bytes / targets.length;
        if (outcome.written > 0) tally.copied(what, bytes);
        if (this.isNewcomer(device, hash)) tally.movedBytes += bytes;
        findings.copied(device);
        continue;
      }
      findings.behind.add(device);
      findings.lost({ what, name, device, reason: outcome.reason, sinceUs: nowUs() });
      log.warn({ what, name, device, reason: outcome.reason }, 'no intact replica found');
    }
  }
}

/**
 * A row that the throttle delayed for long is read again: it may have been deleted, and its
 * tombstone purged, in the meantime (`tombstoneSettleMs`).
 */
function stillFresh(
  sent: PrefetchedRow | undefined,
  [target]: readonly DeviceClient[],
): Row | undefined {
  if (sent === undefined || target === undefined) return undefined;
  return target.nowMs() - sent.requestedMs < sentMsMax ? sent.row : undefined;
}

async function withoutGood(
  owners: readonly DeviceClient[],
  blob: BlobInfo,
): Promise<DeviceClient[]> {
  const held = await Promise.all(owners.map((owner) => blobReplicaState(owner, blob)));
  return owners.filter((_, at) => held[at] !== 'good');
}

interface Copied {
  readonly targets: readonly DeviceClient[];
  readonly outcome: CopyOutcome;
  readonly findings: TaskResultBuilder;
}

/** Undefined if the row is missing or corrupt, or the device is unreachable. */
async function versionAt(owner: DeviceClient, key: RowKey): Promise<Version | undefined> {
  try {
    const row = await owner.call((service) => service.readRow(key, { body: false }));
    return row?.version;
  } catch (error) {
    if (!isFailure(error)) throw error;
    return undefined;
  }
}
