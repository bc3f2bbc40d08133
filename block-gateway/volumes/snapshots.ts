/** Checks requests for snapshots, and pins them. */
import { type Random, randomUuid } from '#common';
import type { VolumeHead } from '../engine/head/head.ts';
import { scheduleExpiry } from '../engine/points/expiry-rows.ts';
import { volumeIdOf } from './contents/content-row.ts';
import { GroupSnapshots } from './group-snapshots.ts';
import { checkSnapshot, expiryAfter } from './new-volume.ts';
import { checkReady, type Points, type PointsOptions } from './points.ts';
import type { CreateSnapshot } from './service.ts';
import type { SnapshotInfo } from './snapshot-types.ts';
import { snapshotOf } from './views.ts';

interface SnapshotsParts extends Pick<PointsOptions, 'context' | 'router'> {
  readonly points: Points;
  readonly random: Random;
}

export class Snapshots {
  private readonly parts: SnapshotsParts;
  private readonly groups: GroupSnapshots;

  constructor(parts: SnapshotsParts) {
    this.parts = parts;
    this.groups = new GroupSnapshots(parts.points, parts);
  }

  async take(head: VolumeHead, request: CreateSnapshot): Promise<SnapshotInfo> {
    const { context, points, random } = this.parts;
    checkReady(head);
    const { name = '', id = randomUuid(random), atMs, keepS } = request;
    checkSnapshot(id, name);
    const expiresUs = keepS === undefined ? undefined : expiryAfter(context.clock, keepS);
    const times = { ...(atMs !== undefined && { atMs }), ...(expiresUs && { expiresUs }) };
    const pin = await points.pin(head, { id, name, state: 'live', ...times });
    if (pin.expiresUs !== undefined) await scheduleExpiry(context.tables, head.id, pin.expiresUs);
    return snapshotOf(volumeIdOf(head), pin);
  }

  async takeTogether(
    request: ReadonlyMap<string, string>,
    headOf: (id: string) => Promise<VolumeHead>,
    { name = '', keepS }: Pick<CreateSnapshot, 'name' | 'keepS'> = {},
  ): Promise<readonly SnapshotInfo[]> {
    const { clock, tables } = this.parts.context;
    const heads: VolumeHead[] = [];
    const byContent = new Map<string, string>();
    for (const [id, snapshot] of request) {
      checkSnapshot(snapshot, name);
      const head = await headOf(id);
      checkReady(head);
      heads.push(head);
      byContent.set(head.id, snapshot);
    }
    const volumes = new Map(heads.map((head) => [head.id, volumeIdOf(head)]));
    const expiry = keepS !== undefined && { expiresUs: expiryAfter(clock, keepS) };
    const pins = await this.groups.take(heads, byContent, { name, ...expiry });
    for (const { volume, expiresUs } of pins)
      if (expiresUs !== undefined) await scheduleExpiry(tables, volume, expiresUs);
    return pins.map((pin) => snapshotOf(volumes.get(pin.volume) ?? pin.volume, pin));
  }
}
