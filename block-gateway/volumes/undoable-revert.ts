/**
 * A revert that keeps the state before it as an expiring snapshot, its *undo point*:
 *   1. The holder hands the volume over, so that nothing writes between the pin and the revert.
 *   2. While the volume is closed here, its state is pinned.
 *   3. The compare-and-set fails if the volume was opened since, so the pin has all writes.
 *
 * Each attempt names its pin by the epoch. The last pin therefore belongs to the attempt that
 * reverted, and a stalled attempt cannot replace it.
 */
import { Failure } from '#common';
import type { VolumeHead } from '../engine/head/head.ts';
import { scheduleExpiry } from '../engine/points/expiry-rows.ts';
import type { Router } from './holder/router.ts';
import type { RouterParts } from './holder/sole-router.ts';
import { checkSnapshot, expiryAfter } from './new-volume.ts';
import { isOpenElsewhere } from './open-elsewhere.ts';
import type { Points } from './points.ts';
import { openedDuringRevert, type RevertTarget, revertsOf } from './revert.ts';
import type { UndoPoint } from './service.ts';

interface Parts extends Pick<RouterParts, 'context' | 'heads'> {
  readonly points: Points;
  readonly router: Router;
}

interface Request {
  readonly id: string;
  readonly to: RevertTarget;
  readonly undo: UndoPoint;
}

export async function revertUndoably(
  parts: Parts,
  before: VolumeHead,
  { id, to, undo }: Request,
): Promise<VolumeHead> {
  const { heads, points } = parts;
  let head = before;
  if (!revertsOf(before).includes(id)) {
    await takeOver(parts, before);
    head = await heads.revertAfter(before, { id, to }, (closed) => pin(parts, closed, undo));
  }
  const epochOf = (pinId: string) => Number(pinId.slice(undo.prefix.length));
  const attempts = (await points.snapshots(before.id))
    .filter((one) => one.id.startsWith(undo.prefix))
    .sort((a, b) => epochOf(a.id) - epochOf(b.id));
  for (const earlier of attempts.slice(0, -1)) await points.hide(before.id, earlier.id);
  return head;
}

function takeOver({ router, context }: Parts, head: VolumeHead): Promise<void> {
  return router.atHolder(head, async (holder, now) => {
    await holder.checkUnused(now);
    if (!isOpenElsewhere(now, context.gateway) || (await holder.handOver(now))) return;
    const message = 'The gateway that has the volume open cannot close it yet. Retry later';
    throw new Failure('busy', 'volume-not-stored', message, { facts: { volumeId: now.id } });
  });
}

async function pin({ context, points }: Parts, closed: VolumeHead, undo: UndoPoint): Promise<void> {
  const request = {
    id: `${undo.prefix}${closed.epoch}`,
    name: undo.name,
    state: 'live',
    expiresUs: expiryAfter(context.clock, undo.keepS),
  } as const;
  checkSnapshot(request.id, request.name);
  // Scheduled before the pin too, so that a failure leaves no pin without a timer.
  await scheduleExpiry(context.tables, closed.id, request.expiresUs);
  if ((await points.pinAtRest(closed, request)) === undefined) throw openedDuringRevert(closed);
  await scheduleExpiry(context.tables, closed.id, request.expiresUs);
}
