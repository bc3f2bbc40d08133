/**
 * Keeps a device that was rolled back from spreading rows whose tombstones were purged meanwhile.
 *
 * 1. A version is suspect if it is no newer than the purge fence, and each of its holders is being
 *    refilled, or lacks a fence that all devices had stored.
 * 2. With n primaries and a write quorum of m, an acknowledged version is on at least one of any n
 *    − m + 1 intact primaries. If that many primaries lack the version, its holders forget it. If a
 *    holder serves, those primaries must also be a majority.
 * 3. Otherwise the version may be the last copy, and is kept. It is copied only from a device that
 *    serves, and only when no unreachable primary could decide.
 */
import { isFailure } from '#common';
import { compareVersions, confirmedPurgeFenceScope, purgeFenceScope, type Row } from '#wire';
import type { RowDifference, RowReplicas } from '../compare/row-differences.ts';
import type { DeviceClient } from '../device-client.ts';
import type { Layout } from '../layout.ts';
import type { TaskResultBuilder } from './task-result-builder.ts';

interface Standing {
  readonly isRefilling: boolean;
  readonly fenceUs: number;
  /** A purge fence that every device of the ring has stored. */
  readonly everywhereUs: number;
}

/**
 * An instance serves one task. The devices are asked for their fences at the task's first
 * difference.
 */
export class PurgedRows {
  private readonly layout: Layout;
  private readonly sides: RowReplicas;
  private readonly findings: TaskResultBuilder;
  private standings: Promise<Map<DeviceClient, Standing>> | undefined;

  constructor(layout: Layout, sides: RowReplicas, findings: TaskResultBuilder) {
    this.layout = layout;
    this.sides = sides;
    this.findings = findings;
  }

  async isSuspect({ holders, version: { timeUs } }: RowDifference): Promise<boolean> {
    this.standings ??= fetchStandings([...this.sides.owners, ...this.sides.strangers]);
    const standings = await this.standings;
    let [fenceUs, everywhereUs] = [0, 0];
    for (const one of standings.values()) {
      fenceUs = Math.max(fenceUs, one.fenceUs);
      everywhereUs = Math.max(everywhereUs, one.everywhereUs);
    }
    return holders.every((holder) => {
      const own = standings.get(holder);
      if (own?.isRefilling === true) return timeUs <= fenceUs;
      return timeUs <= everywhereUs && (own?.fenceUs ?? 0) < everywhereUs;
    });
  }

  /** False if the version must be copied after all. */
  async settle(difference: RowDifference, signal: AbortSignal): Promise<boolean> {
    const { layout, findings } = this;
    const { key, version, holders } = difference;
    const partition = layout.partitionOfHash(key.hash);
    const primaries = layout
      .primariesOf(partition)
      .filter((device) => !layout.isNewcomer(device, partition));
    // A removed device has no vote, so it is neither asked nor waited for.
    const others = primaries.filter(
      (device) => !layout.isRemoved(device) && holders.every((one) => one.device !== device),
    );
    const answers = await Promise.all(
      others.map((device) =>
        readVersion(
          this.sides.owners.find((owner) => owner.device === device),
          difference,
        ),
      ),
    );
    if (answers.includes('has')) return false;
    const lacking = answers.filter((answer) => answer === 'none' || answer === 'older').length;
    const standings = await this.standings;
    const isServing = holders.some((holder) => standings?.get(holder)?.isRefilling !== true);
    // After `pileus recover`, a serving device may be the last resort beside an empty minority.
    const half = primaries.length / 2;
    const needed = isServing ? Math.max(Math.floor(half) + 1, 2) : Math.max(Math.ceil(half), 1);
    const keepBehind = (peers: readonly DeviceClient[]) => {
      for (const { device } of peers) findings.behind.add(device);
    };
    if (lacking < needed) {
      const isOpen = answers.includes('unknown');
      if (isOpen) keepBehind([...holders, ...difference.behind]);
      return isOpen || !isServing;
    }
    for (const holder of holders)
      await layout.commit(signal, () =>
        holder.survey({ what: 'forget', rows: [{ key, version }] }),
      );
    // The next pass copies the older version.
    if (answers.includes('older')) keepBehind(holders);
    return true;
  }
}

async function fetchStandings(peers: readonly DeviceClient[]) {
  const fetch = async (peer: DeviceClient): Promise<[DeviceClient, Standing]> => {
    const [{ refilling }, { fences }] = await Promise.all([
      peer.call((service) => service.status()),
      peer.survey({ what: 'fences', after: purgeFenceScope.slice(0, -1), limit: 2 }),
    ]);
    const epochOf = (name: string) => fences.find(({ scope }) => scope === name)?.epoch ?? 0;
    const [fenceUs, everywhereUs] = [epochOf(purgeFenceScope), epochOf(confirmedPurgeFenceScope)];
    return [peer, { isRefilling: refilling === true, fenceUs, everywhereUs }];
  };
  return new Map(await Promise.all(peers.map(fetch)));
}

/** Only an intact primary answers a read, so its answer is proof. */
async function readVersion(
  peer: DeviceClient | undefined,
  { key, version }: RowDifference,
): Promise<'has' | 'older' | 'none' | 'refilling' | 'unknown'> {
  if (peer === undefined) return 'unknown';
  let row: Row | undefined;
  try {
    row = await peer.call((service) => service.readRow(key, { body: false }));
  } catch (error) {
    if (!isFailure(error)) throw error;
    return error.code === 'device-refilling' ? 'refilling' : 'unknown';
  }
  if (row === undefined) return 'none';
  return compareVersions(row.version, version) < 0 ? 'older' : 'has';
}
