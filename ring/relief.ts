/** Chooses the moves of a wave: first from the fullest devices, and towards those with room. */
import { sumOf } from '#common';
import type { Ring } from './placement.ts';

export interface DeviceSpace {
  readonly usedBytes: number;
  readonly freeBytes: number;
}

/** What moves in one partition. */
export interface Candidate {
  readonly moves: readonly { readonly from: number; readonly to: number }[];
}

/** Entries differ in size, and a wave that fills a device is copied in vain. */
const entryMargin = 2;

/**
 * The share of its data that a device must give up to accept writes again: twice the dead share at
 * which its log files are compacted. A small device must also make up for what rows took of its
 * reserve.
 */
function shareToFree({ usedBytes, freeBytes }: DeviceSpace): number {
  const wantedBytes = Math.min(Math.max(usedBytes / 50, 8 * 2 ** 20), usedBytes / 12);
  return wantedBytes > freeBytes ? (wantedBytes - freeBytes) / usedBytes : 0;
}

export class Relief {
  private readonly space: ReadonlyMap<number, DeviceSpace>;
  /** The estimated size of an entry of any table. */
  private readonly entryBytes: number;
  private readonly arriving = new Map<number, number>();
  private readonly leaving = new Map<number, number>();

  constructor({ rows, tables }: Ring, space: ReadonlyMap<number, DeviceSpace> = new Map()) {
    const entries = [rows, ...tables.map((table) => table.rows)].flat().map(({ length }) => length);
    this.space = space;
    this.entryBytes = sumOf([...space.values()].map((one) => one.usedBytes)) / sumOf(entries);
  }

  /** How many entries of a table have to move so that the full devices accept writes again. */
  countToFree(rows: readonly Uint16Array[]): number {
    const shares = new Map([...this.space].map(([id, one]) => [id, shareToFree(one)]));
    const sumOfRow = (row: Uint16Array) => row.reduce((sum, id) => sum + (shares.get(id) ?? 0), 0);
    return Math.ceil(sumOf(rows.map(sumOfRow)));
  }

  /**
   * Chooses up to `count` candidates. Moves to devices without room wait for a later wave, when
   * there may be room.
   */
  choose<T extends Candidate>(candidates: readonly T[], count: number): T[] {
    const fullestOf = ({ moves }: T) =>
      moves.reduce((a, b) => (this.fullness(b.from) > this.fullness(a.from) ? b : a)).from;
    const queues = Map.groupBy(candidates.toReversed(), fullestOf);
    const chosen: T[] = [];
    while (chosen.length < count && queues.size > 0) {
      let [source, most] = [0, Number.NEGATIVE_INFINITY];
      for (const id of queues.keys()) {
        const fullness = this.fullness(id);
        if (fullness > most) [source, most] = [id, fullness];
      }
      const candidate = queues.get(source)?.pop();
      if (candidate === undefined) queues.delete(source);
      else if (this.take(candidate)) chosen.push(candidate);
    }
    return chosen;
  }

  /**
   * Assigns an entry to the emptiest of these devices. A device that `hasData` for the entry needs
   * no room.
   */
  takeEmptiest(ids: readonly number[], hasData: (id: number) => boolean): number | undefined {
    const fullnessWith = (id: number) => {
      const { usedBytes = 0, freeBytes = 0 } = this.space.get(id) ?? {};
      const arriving = hasData(id) ? 0 : (this.arriving.get(id) ?? 0) + 1;
      return (usedBytes + arriving * this.entryBytes) / Math.max(1, usedBytes + freeBytes);
    };
    const [emptiest] = ids
      .filter((id) => hasData(id) || this.hasRoom(id))
      .sort((one, other) => fullnessWith(one) - fullnessWith(other));
    if (emptiest !== undefined && !hasData(emptiest))
      this.arriving.set(emptiest, (this.arriving.get(emptiest) ?? 0) + 1);
    return emptiest;
  }

  private take({ moves }: Candidate): boolean {
    if (!moves.every(({ to }) => this.hasRoom(to))) return false;
    for (const { from, to } of moves) {
      this.leaving.set(from, (this.leaving.get(from) ?? 0) + 1);
      this.arriving.set(to, (this.arriving.get(to) ?? 0) + 1);
    }
    return true;
  }

  /**
   * Data that leaves a device is released only after the wave, and so makes no room during the
   * wave.
   */
  private hasRoom(id: number): boolean {
    const freeBytes = this.space.get(id)?.freeBytes ?? Number.POSITIVE_INFINITY;
    return freeBytes > ((this.arriving.get(id) ?? 0) + 1) * this.entryBytes * entryMargin;
  }

  /**
   * The device's fullness after the moves so far. Devices of unknown size are chosen in rotation.
   */
  private fullness(id: number): number {
    const left = this.leaving.get(id) ?? 0;
    const { usedBytes = 0, freeBytes = 0 } = this.space.get(id) ?? {};
    if (usedBytes === 0) return -left;
    return (usedBytes - left * this.entryBytes) / (usedBytes + freeBytes);
  }
}
