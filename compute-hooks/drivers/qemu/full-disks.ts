/**
 * Resumes guests after `ENOSPC`. By default (`werror=enospc`) QEMU pauses the guest, and repeats
 * the write when it is resumed. So a guest waits for a full cluster, and loses nothing.
 */
import { type Clock, isFailure } from '#common';
import type { Monitor } from './monitor.ts';

const retryMs = 10_000;

/** Resumes the guest after each such pause, until the monitor disconnects. */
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
  // The guest may have been paused before this process connected.
  tryLater();
}
