/**
 * Why mirrors are in the status `error`. After a restart, the next round finds the faults again.
 */

import { Failure } from '#common';
import { findRow, updateRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { MirrorRow } from '../tables.ts';

/**
 * - `peer`: the other region was removed.
 * - `updates`: rounds fail, or the secondary has no working primary.
 * - `link`: the other region has not answered for a while. The lag is still known.
 * - `base`: the secondary lacks what it had confirmed, and is being refilled.
 * - `content`: the last comparison failed, or found differences.
 */
export type FaultKind = 'peer' | 'updates' | 'link' | 'base' | 'content';

const ofUnknownLag: readonly FaultKind[] = ['peer', 'updates', 'base', 'content'];

/** A failure that no retry resolves, so it is reported at once. */
export const brokenMirror = (message: string): Failure =>
  new Failure('conflict', 'mirror-broken', message);

export class MirrorFaults {
  private readonly core: VolumeCore;
  private readonly byVolume = new Map<string, Map<FaultKind, string>>();

  constructor(core: VolumeCore) {
    this.core = core;
  }

  /** The first fault of these kinds, with its remedy. */
  find(id: string, kinds = ofUnknownLag): string | undefined {
    const faults = this.byVolume.get(id);
    return kinds.map((kind) => faults?.get(kind)).find((text) => text !== undefined);
  }

  /** Cinder's `replication_status`. */
  statusOf({ id, role, pin, is_origin }: MirrorRow): string {
    if (role === 'ended') return 'disabled';
    if (this.find(id) !== undefined) return 'error';
    if (role !== 'primary' && role !== 'secondary') return 'failing-over';
    // An unreachable region is the usual reason for a failover, and is not an error of the
    // failover.
    if (pin !== null && (role === 'primary') !== (is_origin === 1)) return 'failed-over';
    if (this.find(id, ['link']) !== undefined) return 'error';
    return pin === null ? 'enabling' : 'enabled';
  }

  async set(id: string, kind: FaultKind, text: string): Promise<void> {
    const faults = this.byVolume.get(id) ?? new Map<FaultKind, string>();
    const isNew = !faults.has(kind);
    this.byVolume.set(id, faults.set(kind, text));
    if (!isNew) return;
    try {
      await this.publish(id);
    } catch (error) {
      faults.delete(kind);
      throw error;
    }
  }

  async clear(id: string, kinds: readonly FaultKind[]): Promise<void> {
    if (this.find(id, kinds) === undefined) return;
    this.drop(id, kinds);
    await this.publish(id);
  }

  /** For a caller that writes the status itself. */
  drop(id: string, kinds: readonly FaultKind[] = [...ofUnknownLag, 'link']): void {
    const faults = this.byVolume.get(id);
    for (const kind of kinds) faults?.delete(kind);
    if (faults?.size === 0) this.byVolume.delete(id);
  }

  private publish(id: string): Promise<void> {
    return this.core.change(async (transaction) => {
      const row = await findRow(transaction, 'volume_mirror', { id });
      if (row !== undefined)
        await updateRows(transaction, 'volume', { id }, { replication_status: this.statusOf(row) });
    });
  }
}
