/** Repairs one ring partition: copies missing rows and blobs to its primaries, and empties its handoffs. */
import { type Gate, isFailure, type Logger, messageOf } from '#common';
import type { Pace } from '#common/shares/pace';
import { type BlobInfo, compareVersions, type Row, type RowKey, type Version } from '#wire';
import { type BlobDifference, blobDifferences } from '../compare/blob-differences.ts';
import type { Difference } from '../compare/ring-digests.ts';
import {
  type KeptRow,
  type RowDifference,
  type RowSides,
  rowDifferences,
  type SentRow,
} from '../compare/row-differences.ts';
import { type IrreparableList, rowName } from '../irreparable.ts';
import { isLasting } from '../lasting-error.ts';
import type { Layout } from '../layout.ts';
import type { Peer } from '../peer.ts';
import type { Tally } from '../tally.ts';
import { copyBlob, holdingOf } from './blob-copy.ts';
import { copySlots, slotsOf } from './copy-slots.ts';
import { type CopyOutcome, copyRow, type RenewRow } from './row-copy.ts';
import { Window } from './window.ts';

export interface PartitionRepairerParts {
  readonly layout: Layout;
  readonly pace: Pace;
  readonly tally: Tally;
  readonly irreparable: IrreparableList;
  readonly log: Logger;
  readonly copiesInFlightMax: number;
  readonly nowUs: () => number;
  readonly renew: RenewRow | undefined;
}

const sentMsMax = 30_000;

/** What became of it: devices that something could not be brought to, or that could not be compared. */
export type Behind = ReadonlySet<number>;

export class PartitionRepairer {
  /** The last error that kept something from being compared or copied; `Repair` resets it with each pass. */
  lastError: unknown;
  private readonly parts: PartitionRepairerParts;
  /** For all partitions that are repaired at a time. */
  private readonly room: Gate;

  constructor(parts: PartitionRepairerParts) {
    this.parts = parts;
    this.room = copySlots(parts.copiesInFlightMax);
  }

  /** `reachable`: who answered; the others are left for a later pass. */
  async repair(
    difference: Difference,
    reachable: ReadonlySet<number>,
    signal: AbortSignal,
  ): Promise<Behind> {
    const { layout } = this.parts;
    const among = (devices: readonly number[]) =>
      layout.peersOf(devices.filter((device) => reachable.has(device)));
    const sides: RowSides = {
      owners: among(layout.primariesOf(difference.partition)),
      strangers: among(difference.strangers),
    };
    const hashes = layout.hashesOf(difference.partition);
    const behind = new Set<number>();
    const strange = difference.strangers.length > 0;
    try {
      if (difference.rows || strange)
        await this.repairRows(rowDifferences(sides, hashes), behind, signal);
      if (difference.blobs || strange)
        await this.repairBlobs(blobDifferences(sides, hashes), sides.owners, behind, signal);
    } catch (error) {
      if (!isFailure(error) || signal.aborted) throw error;
      const facts = { partition: difference.partition, reason: messageOf(error) };
      this.parts.log.info(facts, 'a partition could not be compared');
      if (isLasting(error)) this.lastError = error;
      for (const { device } of sides.owners) behind.add(device);
    }
    return behind;
  }

  private async repairRows(
    differences: AsyncIterable<RowDifference>,
    behind: Set<number>,
    signal: AbortSignal,
  ): Promise<void> {
    const window = new Window(this.room);
    const wait = (bytes: number) => this.parts.pace.wait(bytes, signal);
    for await (const { key, holders, behind: targets, kept, sent } of differences) {
      signal.throwIfAborted();
      await window.run(async () => {
        if (targets.length > 0) {
          const outcome = await copyRow(key, holders, targets, {
            wait,
            held: stillFresh(sent, targets),
            renew: this.parts.renew,
            isNewcomer: ({ device }) => this.isNewcomer(device, key.hash),
          });
          this.settle('row', rowName(key), key.hash, { targets, outcome, behind });
          if (outcome.outcome !== 'copied') return;
        }
        if (kept.length > 0) await this.handBackRow(key, kept);
      });
    }
    await window.drained();
  }

  /** Invariant: a handoff's row is deleted only when every primary has that version or a newer one. */
  private async handBackRow(key: RowKey, kept: readonly KeptRow[]): Promise<void> {
    const { layout, tally } = this.parts;
    const devices = layout.primariesOfHash(key.hash);
    const owners = layout.peersOf(devices);
    if (owners.length < devices.length) return;
    const held = await Promise.all(owners.map((owner) => versionAt(owner, key)));
    for (const { peer, version } of kept) {
      if (!held.every((one) => one !== undefined && compareVersions(one, version) >= 0)) continue;
      const { records } = await peer.survey({ what: 'forget', rows: [{ key, version }] });
      tally.handedBack += records;
    }
  }

  private async repairBlobs(
    differences: AsyncIterable<BlobDifference>,
    owners: readonly Peer[],
    behind: Set<number>,
    signal: AbortSignal,
  ): Promise<void> {
    const window = new Window(this.room);
    const wait = (bytes: number) => this.parts.pace.wait(bytes, signal);
    for await (const { blob, behind: lacking, strangers } of differences) {
      signal.throwIfAborted();
      const repair = async () => {
        // The primaries' copies are verified before a handoff's is deleted. Otherwise corrupt copies are left to `workers/heal.ts`.
        const targets = strangers.length > 0 ? await withoutGood(owners, blob) : lacking;
        const sources = [...owners.filter((owner) => !targets.includes(owner)), ...strangers];
        for (const owner of targets) {
          const outcome = await copyBlob(blob, sources, owner, wait);
          this.settle('blob', blob.id, blob.hash, { targets: [owner], outcome, behind });
        }
        if (strangers.length > 0) await this.handBack(blob, strangers);
      };
      await window.run(repair, slotsOf(blob.length));
    }
    await window.drained();
  }

  /** Invariant: a handoff's blob is deleted only when every primary has an intact copy. */
  private async handBack(blob: BlobInfo, strangers: readonly Peer[]): Promise<void> {
    const { layout, tally } = this.parts;
    const devices = layout.primariesOfHash(blob.hash);
    const owners = layout.peersOf(devices);
    if (owners.length < devices.length) return;
    for (const owner of owners) if ((await holdingOf(owner, blob)) !== 'good') return;
    for (const stranger of strangers) {
      await stranger.call((service) => service.deleteBlob({ id: blob.id, hash: blob.hash }));
      tally.handedBack += 1;
    }
  }

  private isNewcomer(device: number, hash: number): boolean {
    const { layout } = this.parts;
    return layout.isNewcomer(device, layout.partitionOfHash(hash));
  }

  private settle(
    what: 'row' | 'blob',
    name: string,
    hash: number,
    { targets, outcome, behind }: Copied,
  ): void {
    const { tally, irreparable, nowUs, log } = this.parts;
    for (const { device } of targets) {
      if (outcome.outcome === 'copied') {
        const bytes = outcome.bytes / targets.length;
        if (outcome.written > 0) tally.copied(what, bytes);
        if (this.isNewcomer(device, hash)) tally.movedBytes += bytes;
        irreparable.remove({ what, name, device });
        continue;
      }
      behind.add(device);
      if (outcome.outcome === 'irreparable') {
        irreparable.add({ what, name, device, reason: outcome.reason, sinceUs: nowUs() });
        log.warn({ what, name, device, reason: outcome.reason }, 'no intact replica found');
      } else {
        log.debug({ what, name, device, err: outcome.error }, 'could not copy a replica');
        if (isLasting(outcome.error)) this.lastError = outcome.error;
      }
    }
  }
}

/**
 * A row that waited here for long, because little may be copied in a second, is read again: its tombstone may have come and been forgotten
 * since (`tombstoneSettleMs`).
 */
function stillFresh(sent: SentRow | undefined, [target]: readonly Peer[]): Row | undefined {
  if (sent === undefined || target === undefined) return undefined;
  return target.nowMs() - sent.askedMs < sentMsMax ? sent.row : undefined;
}

async function withoutGood(owners: readonly Peer[], blob: BlobInfo): Promise<Peer[]> {
  const held = await Promise.all(owners.map((owner) => holdingOf(owner, blob)));
  return owners.filter((_, at) => held[at] !== 'good');
}

interface Copied {
  readonly targets: readonly Peer[];
  readonly outcome: CopyOutcome;
  readonly behind: Set<number>;
}

/** Undefined when the device has none, has a bad one, or cannot be asked. */
async function versionAt(owner: Peer, key: RowKey): Promise<Version | undefined> {
  try {
    const row = await owner.call((service) => service.readRow(key, { body: false }));
    return row?.version;
  } catch (error) {
    if (!isFailure(error)) throw error;
    return undefined;
  }
}
