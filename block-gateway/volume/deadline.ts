import { Failure } from '#common';
import type { EngineContext } from './context.ts';

/** Waits no longer than closing a volume may take; what is not done by then goes on by itself, and `givenUp` tells it that nobody waits. */
export async function withinDeadline(
  { clock, settings }: Pick<EngineContext, 'clock' | 'settings'>,
  work: (givenUp: AbortSignal) => Promise<void>,
): Promise<void> {
  const late = new Failure('unreachable', 'close-timeout', 'The store took too long');
  const givingUp = new AbortController();
  await new Promise<void>((resolve, reject) => {
    const timer = clock.after(settings.closeTimeoutMs, () => {
      givingUp.abort(late);
      reject(late);
    });
    work(givingUp.signal)
      .then(resolve, reject)
      .finally(() => timer.cancel());
  });
}
