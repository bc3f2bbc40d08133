/**
 * The volumes that have lost their last flushed writes, to a bad block of the only replica or with
 * the write log of a release up to 0.7. The record is in the storage, and stays until the operator
 * accepts the loss or the content is deleted.
 */
import { Type } from 'typebox';
import type { Tables } from '#quorum';
import { ControlRecords } from '#quorum/control-records';
import type { EngineContext } from '../engine/context.ts';
import { volumeIdBytes } from '../engine/encoding.ts';
import type { VolumeHead } from '../engine/head/head.ts';
import { findHead } from '../engine/head/head-row.ts';
import { volumeIdOf } from './contents/content-row.ts';
import { invalidateHolding } from './holder/holdings.ts';

export interface LostLog {
  readonly contentId: string;
  readonly volumeId: string;
  readonly name: string;
  readonly project: string;
  readonly foundUs: number;
}

const schema = Type.Object({ foundUs: Type.Number() });

/**
 * Call only for a volume that is not open. Its marker was synced before the head named this
 * gateway.
 */
export function hasLostLog(context: EngineContext, head: VolumeHead): boolean {
  const { gateway, openMarkers, oldLogs, sharedSegments } = context;
  if (head.durability !== 'local' || head.gateway !== gateway) return false;
  const hex = volumeIdBytes(head.id).toString('hex');
  return (
    !openMarkers.volumes.includes(head.id) &&
    ![...oldLogs.claimants(), ...sharedSegments.claimants()].includes(hex)
  );
}

export class LostLogs {
  private readonly tables: Tables;
  private readonly records: ControlRecords<typeof schema>;

  constructor(tables: Tables) {
    this.tables = tables;
    this.records = new ControlRecords(tables, 'lost-log', schema);
  }

  /** The volume has gone back in time, so its holders lose it. */
  async note(head: VolumeHead, foundUs: number): Promise<void> {
    await this.records.update(head.id, () => ({ foundUs }));
    await invalidateHolding({ tables: this.tables }, volumeIdOf(head));
  }

  async list(): Promise<LostLog[]> {
    const lost: LostLog[] = [];
    for await (const contentId of this.records.ids()) {
      const record = await this.records.find(contentId);
      const head = await findHead(this.tables, contentId);
      if (record === undefined || head?.state !== 'ready') continue;
      const { name, project } = head;
      lost.push({ contentId, volumeId: volumeIdOf(head), name, project, ...record });
    }
    return lost;
  }

  accept(contentId: string): Promise<void> {
    return this.records.delete(contentId);
  }
}
