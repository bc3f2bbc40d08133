/**
 * The volumes that have lost their last flushed writes, to a bad block of the only replica or with
 * the write log of a release up to 0.7. The record is in the storage, and stays until the operator
 * accepts the loss or the content is deleted.
 */
import { Type } from 'typebox';
import { ControlRecords } from '#quorum/control-records';
import type { EngineContext } from '../engine/context.ts';
import { volumeIdBytes } from '../engine/encoding.ts';
import type { VolumeHead } from '../engine/head/head.ts';
import { findHead } from '../engine/head/head-row.ts';
import type { Attachments } from './attachments.ts';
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
function hasLostLog(context: EngineContext, head: VolumeHead): boolean {
  const { gateway, openMarkers, oldLogs, sharedSegments } = context;
  if (head.durability !== 'local' || head.gateway !== gateway) return false;
  const hex = volumeIdBytes(head.id).toString('hex');
  return (
    !openMarkers.volumes.includes(head.id) &&
    ![...oldLogs.claimants(), ...sharedSegments.claimants()].includes(hex)
  );
}

export class LostLogs {
  private readonly context: EngineContext;
  private readonly attachments: Attachments;
  private readonly records: ControlRecords<typeof schema>;
  /** The contents that the previous process had open, and that this process has not opened yet. */
  private readonly leftOpen: Set<string>;
  readonly hasLogGap: () => Promise<boolean>;

  constructor(context: EngineContext, attachments: Attachments, hasLogGap = async () => false) {
    this.context = context;
    this.attachments = attachments;
    this.records = new ControlRecords(context.tables, 'lost-log', schema);
    this.leftOpen = new Set(context.openMarkers.volumes);
    this.hasLogGap = hasLogGap;
  }

  /** Records each loss before `open` removes its evidence. */
  async during<T>(head: VolumeHead, open: (onLostWrites: () => Promise<void>) => Promise<T>) {
    // The gap may have held any row, also the head's open run or the holders.
    if (this.leftOpen.has(head.id) && (await this.hasLogGap())) {
      const all = await this.attachments.list(volumeIdOf(head));
      await this.note(
        head,
        all.filter(({ mode }) => mode === 'rw'),
      );
    } else if (hasLostLog(this.context, head)) await this.note(head);
    const opened = await open(() => this.note(head));
    this.leftOpen.delete(head.id);
    return opened;
  }

  /** The volume has gone back in time, so its holders lose it, and so do `exports`. */
  private async note(head: VolumeHead, exports: readonly { readonly id: string }[] = []) {
    await this.records.update(head.id, () => ({ foundUs: this.context.clock.latestUs() }));
    await invalidateHolding(this.context, volumeIdOf(head), exports);
  }

  async list(): Promise<LostLog[]> {
    const lost: LostLog[] = [];
    for await (const contentId of this.records.ids()) {
      const record = await this.records.find(contentId);
      const head = await findHead(this.context.tables, contentId);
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
