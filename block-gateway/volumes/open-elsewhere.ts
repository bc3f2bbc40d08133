/**
 * Volumes that another gateway has open. Acknowledged writes may be only in that gateway's memory
 * and, with durability `local`, flushed writes only on its disk. A volume is therefore taken over
 * only by force or, if `replicated`, after that gateway has had time to close it.
 */
import { type Clock, Failure, pollUntil } from '#common';
import { noHolder, type VolumeHead } from '../engine/head/head.ts';

export function isOpenElsewhere(head: VolumeHead, gateway: string): boolean {
  return !['', noHolder, gateway].includes(head.gateway);
}

export function checkNotOpenElsewhere(head: VolumeHead, gateway: string): void {
  if (!isOpenElsewhere(head, gateway)) return;
  const message =
    'Another gateway has the volume open. Detach it there, or use `pileus volume detach --force`';
  throw new Failure('conflict', 'volume-open-elsewhere', message, {
    facts: { volumeId: head.id, gateway: head.gateway },
  });
}

/** Fails if opening the volume here could lose flushed writes, or a running guest's writes. */
export function checkTakeoverSafe(head: VolumeHead, gateway: string): void {
  if (head.durability === 'local') checkNotOpenElsewhere(head, gateway);
  if (head.writeBack !== undefined) checkNotOpenElsewhere(head, gateway);
}

export interface HolderWait {
  readonly clock: Clock;
  readonly gateway: string;
  readonly head: () => Promise<VolumeHead>;
  /** Asks the holder not to keep the volume open for cleaning. */
  readonly announce: (head: VolumeHead) => Promise<unknown>;
  readonly waitMs: number;
}

const everyMs = 250;

/** Waits for the holder to close the idle volume, for a client that has just moved here. */
export async function waitForHolderClose({
  clock,
  gateway,
  head,
  announce,
  waitMs,
}: HolderWait): Promise<void> {
  const isClosed = async () => {
    const now = await head();
    if (!isOpenElsewhere(now, gateway)) return true;
    if (now.awaitedEpoch !== now.epoch) await announce(now);
    return false;
  };
  if (await pollUntil({ clock, everyMs, limitMs: waitMs }, isClosed)) return;
  checkTakeoverSafe(await head(), gateway);
}
