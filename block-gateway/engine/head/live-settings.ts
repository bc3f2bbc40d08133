/** Applies changes of size, QoS and retention to an open volume. */
import { type Clock, Gate } from '#common';
import { QosLimits } from '../qos.ts';
import type { SegmentQueue } from '../segments/segment-queue.ts';
import type { VolumeHead } from './head.ts';
import type { HeadWriter } from './head-writer.ts';

export interface LiveSettingsOptions {
  readonly clock: Clock;
  readonly headWriter: HeadWriter;
  readonly queue: SegmentQueue;
  /** Throws when the volume is closed or lost. */
  readonly check: () => void;
}

export class LiveSettings {
  limits: QosLimits;
  private readonly options: LiveSettingsOptions;
  /**
   * Changes are serialized: a finishing change applies its head, which would undo the start of the
   * next change.
   */
  private readonly changes = new Gate({ name: 'volume-changes', inFlightMax: 1, waitingMax: 1024 });
  /**
   * The head whose limits and size were last applied. `headWriter` may have the head of a failed
   * change.
   */
  private inForce: VolumeHead;

  constructor(options: LiveSettingsOptions) {
    this.options = options;
    this.limits = this.limitsNow();
    this.inForce = options.headWriter.now;
  }

  change(change: (head: VolumeHead) => VolumeHead): Promise<VolumeHead> {
    const { check } = this.options;
    return this.changes.within(async () => {
      check();
      return await this.changeNow(change);
    });
  }

  private async changeNow(change: (head: VolumeHead) => VolumeHead): Promise<VolumeHead> {
    const { headWriter, queue } = this.options;
    const head = await headWriter.change((present) => {
      const changed = change(present);
      // Timestamps start here, because the update may succeed without a reply.
      if ((changed.retentionS ?? 0) > 0) queue.timed = true;
      return changed;
    });
    queue.timed = (head.retentionS ?? 0) > 0;
    const before = this.inForce;
    this.inForce = head;
    const limited = ({ qos, sizeBytes }: VolumeHead) => JSON.stringify([qos, sizeBytes]);
    if (limited(head) !== limited(before)) this.limits = this.limitsNow();
    return head;
  }

  private limitsNow(): QosLimits {
    const { qos = {}, sizeBytes } = this.options.headWriter.now;
    return new QosLimits(this.options.clock, qos, sizeBytes);
  }
}
