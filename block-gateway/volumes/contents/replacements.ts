/**
 * Replaces the content of a volume:
 *   1. The content row names the new content, so that deleting the volume finds it.
 *   2. The new content is built beside the old content, which stays in use.
 *   3. One compare-and-set makes the new content current. The old content is retained.
 *   4. The caller settles the replacement, which deletes either content and keeps the other.
 *
 * Every step is idempotent, also for a controller that resumes after its successor finished.
 */

import { Failure, isFailure } from '#common';
import type { RowChange, Tables } from '#quorum';
import { isVolumeId, type VolumeHead } from '../../engine/head/head.ts';
import { findHead } from '../../engine/head/head-row.ts';
import { settleIndex } from '../index-rows.ts';
import { badVolume } from '../new-volume.ts';
import type { OpenVolumes } from '../open-volumes.ts';
import type { Points } from '../points.ts';
import type { Replacement } from '../snapshot-types.ts';
import {
  type Contents,
  contentRef,
  decodeContents,
  encodeContents,
  findContents,
  findCurrentHead,
  volumeIdOf,
} from './content-row.ts';
import { confirmed, deleted, staged, swapped, undone, withoutSpares } from './transitions.ts';

export interface ReplacementParts {
  readonly tables: Tables;
  readonly points: Points;
  readonly held: OpenVolumes;
  /** Disconnects the volume's clients, which get the current content when they reconnect. */
  readonly disconnect: (volumeId: string) => Promise<void>;
  readonly checkUnused: (head: VolumeHead) => Promise<void>;
  readonly isChangedSince: (head: VolumeHead, snapshot: string) => Promise<boolean>;
}

export class Replacements {
  private readonly parts: ReplacementParts;

  constructor(parts: ReplacementParts) {
    this.parts = parts;
  }

  /**
   * Steps 1 to 3. A volume that has no content, because its creation failed, gets the new content.
   */
  async replace(
    volumeId: string | undefined,
    replacement: Replacement,
    build: (content: { readonly id: string; readonly contentOf: string }) => Promise<VolumeHead>,
  ): Promise<VolumeHead> {
    const { id } = replacement;
    if (volumeId === undefined || !isVolumeId(volumeId) || !isVolumeId(id) || id === volumeId)
      throw badVolume('A replacement needs the UUID of its volume and a UUID of its own');
    await this.checkReplaceable(volumeId, replacement);
    await this.change(volumeId, (contents) => staged(contents, id));
    const head = await build({ id, contentOf: volumeId });
    await this.checkReplaceable(volumeId, replacement);
    try {
      await this.switchContent(volumeId, (contents) => swapped(contents, id));
    } catch (error) {
      if (isFailure(error) && error.code === 'replacement-ended')
        await this.deleteIfUnnamed(volumeId, id);
      throw error;
    }
    return head;
  }

  /** Step 4. */
  async settle(volumeId: string, id: string, keep: 'new' | 'old'): Promise<void> {
    if (keep === 'new') await this.change(volumeId, (contents) => confirmed(contents, id));
    else await this.switchContent(volumeId, (contents) => undone(contents, id));
    await this.deleteRetired(volumeId);
  }

  /** Deletes all contents except the current content, as part of the volume's deletion. */
  async deleteSpares(volumeId: string): Promise<void> {
    if ((await findContents(this.parts.tables, volumeId)) === undefined) return;
    await this.change(volumeId, withoutSpares);
    await this.deleteRetired(volumeId);
  }

  /** The last step of a volume's deletion. */
  async forget(volumeId: string): Promise<void> {
    const { tables } = this.parts;
    const seen = await findContents(tables, volumeId);
    if (seen === undefined) return;
    await tables.update(contentRef(volumeId), (row) =>
      row !== undefined && decodeContents(row.meta).current === seen.current ? 'delete' : 'keep',
    );
  }

  /** Fails if the old content has snapshots or writes that the request does not account for. */
  private async checkReplaceable(volumeId: string, replacement: Replacement): Promise<void> {
    const { tables, points, checkUnused, isChangedSince } = this.parts;
    const { id, snapshots, copyOf } = replacement;
    const old = await findCurrentHead(tables, volumeId);
    if (old?.state !== 'ready' || old.id === id) return;
    const unknown = (await points.lastingSnapshots(old.id)).find(
      (pin) => pin.id !== copyOf && !snapshots.includes(pin.id),
    );
    if (unknown !== undefined)
      throw new Failure(
        'conflict',
        'snapshot-in-use',
        'The volume has a snapshot that would be lost with its content; delete the snapshot first',
        { facts: { volumeId, snapshot: unknown.id } },
      );
    if (copyOf === undefined) return;
    if (await isChangedSince(old, copyOf))
      throw new Failure(
        'conflict',
        'volume-changed',
        'The volume was written to while it was being copied; disconnect its clients and try again',
        { facts: { volumeId } },
      );
    await checkUnused(old);
  }

  /** Updates clients and index even without a change: an earlier try may have stopped midway. */
  private async switchContent(
    volumeId: string,
    change: (contents: Contents) => Contents,
  ): Promise<void> {
    const { tables, disconnect } = this.parts;
    const { before, after } = await this.change(volumeId, change);
    if (before.current !== after.current || after.previous !== undefined)
      await disconnect(volumeId);
    for (const content of new Set([before.current, after.current])) {
      const head = await findHead(tables, content);
      if (head !== undefined) await settleIndex(tables, head);
    }
  }

  private async change(
    volumeId: string,
    change: (contents: Contents) => Contents,
  ): Promise<{ readonly before: Contents; readonly after: Contents }> {
    const first: Contents = { current: volumeId, retired: [], ended: [] };
    let outcome = { before: first, after: first };
    const apply: RowChange = (row) => {
      const before = row === undefined ? first : decodeContents(row.meta);
      const after = change(before);
      outcome = { before, after };
      if (after === before) return 'keep';
      return { meta: encodeContents(after), bytes: 0, body: Buffer.alloc(0) };
    };
    // The row is small, and a replacement must be undoable on a full cluster.
    await this.parts.tables.update(contentRef(volumeId), apply, { frees: true });
    return outcome;
  }

  private async deleteRetired(volumeId: string): Promise<void> {
    for (const id of (await findContents(this.parts.tables, volumeId))?.retired ?? []) {
      await this.deleteContent(volumeId, id);
      await this.change(volumeId, (contents) => deleted(contents, id));
    }
  }

  /** The controller that ended the replacement may have done so before the content existed. */
  private async deleteIfUnnamed(volumeId: string, id: string): Promise<void> {
    const { current, next, previous } = (await findContents(this.parts.tables, volumeId)) ?? {};
    if (![current, next, previous].includes(id)) await this.deleteContent(volumeId, id);
  }

  /** Also deletes the content's snapshots. Clones keep the segments that they share. */
  private async deleteContent(volumeId: string, id: string): Promise<void> {
    const { tables, points, held } = this.parts;
    const head = await findHead(tables, id);
    if (head === undefined || volumeIdOf(head) !== volumeId) return;
    await held.end(id, 'unwanted');
    await points.purge(head);
  }
}
