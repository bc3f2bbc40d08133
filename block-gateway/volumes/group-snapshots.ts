/** Snapshots of several volumes at one instant. */
import type { VolumeHead } from '../engine/head/head.ts';
import { findPin, isSamePin, type Pin, publishPin } from '../engine/points/pin-rows.ts';
import { contended, type PinRequest } from '../engine/points/pinning.ts';
import { isSnapshot, type Points, type PointsOptions } from './points.ts';

/** Snapshot IDs by volume. */
type SnapshotIds = ReadonlyMap<string, string>;

type Label = Pick<PinRequest, 'name' | 'expiresUs'>;

export class GroupSnapshots {
  private readonly points: Points;
  private readonly options: Pick<PointsOptions, 'context' | 'router'>;
  /** Serializes group snapshots, since two groups with common volumes would deadlock. */
  private together: Promise<unknown> = Promise.resolve();

  constructor(points: Points, options: GroupSnapshots['options']) {
    this.points = points;
    this.options = options;
  }

  /**
   * Snapshots several volumes at one instant, all or none. Attempts may run concurrently. Each
   * attempt marks the rows (`isTold`) before it returns them. It rolls back only rows that it read
   * before it found the set incomplete, and that are unchanged since. So no attempt rolls back a
   * snapshot that another attempt has returned.
   */
  async take(
    heads: readonly VolumeHead[],
    ids: SnapshotIds,
    label: Label,
  ): Promise<readonly Pin[]> {
    const left = await this.findAll(ids);
    const present = await this.publish(ids);
    if (present !== undefined) return present;
    for (const pin of left) await this.takeBack(pin);
    const mine = this.together.then(() => this.pinAll(heads, ids, label));
    this.together = mine.catch(() => undefined);
    await mine;
    const created = await this.publish(ids);
    if (created === undefined) throw contended();
    return created;
  }

  private async pinAll(
    heads: readonly VolumeHead[],
    ids: SnapshotIds,
    label: Label,
  ): Promise<void> {
    const meeting = this.options.router().groupCut(heads.length);
    const outcomes = await Promise.allSettled(
      heads.map(async (head) => {
        try {
          const request: PinRequest = {
            id: ids.get(head.id) ?? '',
            ...label,
            state: 'live',
            meeting: meeting.join(),
          };
          return await this.points.pin(head, request);
        } catch (error) {
          meeting.cancel(error);
          throw error;
        }
      }),
    );
    const failed = outcomes.find((outcome) => outcome.status === 'rejected');
    const pins = outcomes.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
    if (failed === undefined) return;
    for (const pin of pins) await this.undo(pin);
    throw failed.reason;
  }

  /** Another attempt may since have returned the pin to a client, or recreated it. */
  private async undo({ volume, id, createdUs }: Pin): Promise<void> {
    const isOurs = (present: Pin) => present.createdUs === createdUs && present.isTold !== true;
    await this.points.change(volume, id, (present) =>
      isOurs(present) && present.state === 'live' ? { ...present, state: 'hidden' } : present,
    );
  }

  /** The existing rows, in any state. */
  private async findAll(ids: SnapshotIds): Promise<Pin[]> {
    const { tables } = this.options.context;
    const pins = await Promise.all([...ids].map(([volume, id]) => findPin(tables, volume, id)));
    return pins.flatMap((pin) => pin ?? []);
  }

  /** Marks and returns the snapshots, if all of them exist. */
  private async publish(ids: SnapshotIds): Promise<readonly Pin[] | undefined> {
    const pins = (await this.findAll(ids)).filter(isSnapshot);
    if (pins.length < ids.size) return undefined;
    for (const pin of pins) {
      const published = await publishPin(this.options.context.tables, pin.volume, pin.id);
      if (published === undefined || !isSnapshot(published) || !isSamePin(published, pin))
        return undefined;
    }
    return pins;
  }

  /** Removes an earlier attempt's pin, which may be hidden already but still blocks its ID. */
  private async takeBack(left: Pin): Promise<void> {
    const now = await this.points.change(left.volume, left.id, (present) => {
      const isAsSeen = isSamePin(present, left) && present.isTold === left.isTold;
      return isAsSeen && present.state === 'live' ? { ...present, state: 'hidden' } : present;
    });
    if (now?.state === 'live') throw contended();
  }
}
