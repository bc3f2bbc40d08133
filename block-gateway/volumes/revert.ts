/**
 * Reverts a volume's head to an earlier point. Segment numbers keep increasing, so pins stay
 * ordered. Later segments are `abandoned`, and the next open adopts those that pins need.
 */
import { Failure } from '#common';
import { nextSegmentOf, type VolumeHead } from '../engine/head/head.ts';
import { isHeldBy } from '../engine/head/head-row.ts';
import { closeRuns, rebase } from '../engine/points/history.ts';
import type { Pin } from '../engine/points/pin-rows.ts';

const revertsMax = 16;

export type RevertTarget = { readonly snapshot: string } | { readonly atMs: number };

export interface Revert {
  readonly id: string;
  readonly pin: Pin;
  /** The head when the request began. */
  readonly before: VolumeHead;
  readonly closed: VolumeHead;
  readonly nowUs: number;
  readonly passedUs: number;
}

/** A request that a retry or another revert has overtaken must not discard later writes. */
export function afterRevert(present: VolumeHead, revert: Revert): VolumeHead {
  const { id, before, closed } = revert;
  const facts = { volumeId: present.id };
  if (revertsOf(present).includes(id)) return present;
  if (present.revertedBy !== before.revertedBy) {
    const message = 'Another request reverted the volume. Check its content before retrying';
    throw new Failure('conflict', 'volume-reverted', message, { facts });
  }
  if (!isHeldBy(present, closed) || present.gateway !== '') throw openedDuringRevert(present);
  const earlier = revertsOf(present).slice(0, revertsMax - 1);
  return {
    ...revertedHead(present, revert),
    revertedBy: id,
    ...(earlier.length === 0 ? {} : { revertedEarlierBy: earlier }),
  };
}

export function openedDuringRevert({ id }: VolumeHead): Failure {
  const message = 'The volume was opened during the revert. Detach it and retry';
  return new Failure('conflict', 'volume-in-use', message, { facts: { volumeId: id } });
}

/** The IDs of the last reverts, newest first. */
export function revertsOf({ revertedBy, revertedEarlierBy = [] }: VolumeHead): readonly string[] {
  return revertedBy === undefined ? [] : [revertedBy, ...revertedEarlierBy];
}

/** The volume must be closed. */
function revertedHead(head: VolumeHead, { pin, nowUs, passedUs }: Revert): VolumeHead {
  const end = nextSegmentOf(head);
  const { checkpoint } = head;
  const left = {
    ...(checkpoint === undefined ? {} : { checkpoint }),
    tail: closeRuns(head.tail, end),
  };
  // An earlier reader of the head must not mistake it for unchanged.
  const epoch = head.epoch + 1;
  const manifest = {
    ...(pin.checkpoint === undefined ? {} : { checkpoint: pin.checkpoint }),
    tail: [...pin.tail, { epoch, first: end }],
  };
  const isInstant = pin.tail.some(({ entries }) => entries !== undefined);
  const base = { manifest, next: end, nowUs, passedUs, abandons: left };
  const reverted = rebase({ ...head, epoch }, base);
  return isInstant ? { ...reverted, revertedUs: nowUs } : reverted;
}
