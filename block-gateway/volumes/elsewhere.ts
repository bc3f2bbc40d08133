/**
 * Volumes that another gateway has open. What was flushed there and is not in the store lies on that gateway's disk only, unless the volume's
 * durability is `replicated`, and what a guest was told is written may lie in its memory: so it is not taken from there but by force, or, when
 * it is `replicated`, after that gateway has had the time to close it.
 */
import { type Clock, Failure } from '#common';
import { nobody, type VolumeHead } from '../volume/head/head.ts';

function isElsewhere(head: VolumeHead, gateway: string): boolean {
  return !['', nobody, gateway].includes(head.gateway);
}

export function checkOurs(head: VolumeHead, gateway: string): void {
  if (!isElsewhere(head, gateway)) return;
  const message =
    'Another gateway has the volume open. Detach it there, or use `pileus volume detach --force`';
  throw new Failure('conflict', 'volume-open-elsewhere', message, {
    facts: { volumeId: head.id, gateway: head.gateway },
  });
}

/** Whether opening the volume here would lose what was flushed there. */
export function checkFlushed(head: VolumeHead, gateway: string): void {
  if (head.durability === 'local') checkOurs(head, gateway);
}

export interface Awaited {
  readonly clock: Clock;
  readonly gateway: string;
  readonly head: () => Promise<VolumeHead>;
  readonly waitMs: number;
}

const lookMs = 250;

/** A gateway closes what nobody uses after a while: whoever comes from there finds it open still, and waits for that. */
export async function closedElsewhere({ clock, gateway, head, waitMs }: Awaited): Promise<void> {
  const untilMs = clock.monotonicMs() + waitMs;
  for (;;) {
    const now = await head();
    if (!isElsewhere(now, gateway)) return;
    if (clock.monotonicMs() >= untilMs) return checkFlushed(now, gateway);
    await clock.sleep(lookMs);
  }
}
