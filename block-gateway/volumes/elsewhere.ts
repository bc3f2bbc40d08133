/**
 * Volumes that another gateway has open. Acknowledged writes may be only in that gateway's memory
 * and, with durability `local`, flushed ones only on its disk. A volume is therefore taken over
 * only by force or, if `replicated`, after that gateway has had time to close it.
 */
import { type Clock, Failure, pollUntil } from '#common';
import { nobody, type VolumeHead } from '../volume/head/head.ts';

export function isElsewhere(head: VolumeHead, gateway: string): boolean {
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

/** Fails if opening the volume here could lose flushed writes, or a running guest's. */
export function checkFlushed(head: VolumeHead, gateway: string): void {
  if (head.durability === 'local') checkOurs(head, gateway);
  if (head.writeBack !== undefined) checkOurs(head, gateway);
}

export interface Awaited {
  readonly clock: Clock;
  readonly gateway: string;
  readonly head: () => Promise<VolumeHead>;
  readonly waitMs: number;
}

const everyMs = 250;

/** Waits for the holder to close the idle volume, for a client that has just moved here. */
export async function closedElsewhere({ clock, gateway, head, waitMs }: Awaited): Promise<void> {
  const isClosed = async () => !isElsewhere(await head(), gateway);
  if (await pollUntil({ clock, everyMs, limitMs: waitMs }, isClosed)) return;
  checkFlushed(await head(), gateway);
}
