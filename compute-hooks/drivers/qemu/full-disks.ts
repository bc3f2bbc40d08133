/**
 * A disk without space for what a guest writes (`ENOSPC`). QEMU stops the guest then and keeps the request; that is its default, `werror=enospc`. Told to go on it sends the
 * request again, and stops again when there is still no space. So a guest waits for a full cluster, and loses nothing.
 */
import { type Clock, isFailure } from '#common';
import type { Monitor } from './monitor.ts';

const retryMs = 10_000;

/** Lets the guest try again, as often as it is stopped by its disks, until the monitor's connection ends. */
export function resumeAfterNoSpace(
  monitor: Pick<Monitor, 'run' | 'on' | 'isOver'>,
  clock: Clock,
): void {
  let isWaiting = false;
  const tryLater = () => {
    if (isWaiting) return;
    isWaiting = true;
    clock.after(retryMs, () => {
      isWaiting = false;
      tryNow().catch((error: unknown) => {
        if (!isFailure(error) || error.kind === 'bug') throw error;
        if (!monitor.isOver) tryLater();
      });
    });
  };
  const tryNow = async () => {
    const { status } = (await monitor.run('query-status')) as { status: string };
    if (status === 'io-error') await monitor.run('cont');
  };
  monitor.on(({ event, data }) => {
    if (event === 'BLOCK_IO_ERROR' && data.action === 'stop') tryLater();
  });
  // It may have been stopped while nobody listened.
  tryLater();
}
