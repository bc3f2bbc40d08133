/** Polling for commands that wait. A probe returns `false` or `undefined` to be called again. */
import { systemClock } from '#common/clock';
import { assert } from '#common/failure';
import { pollUntil } from '#common/time/poll';
import { type ProgressLine, progressLine } from './progress.ts';

type Probe<T> = (line: ProgressLine) => T | false | undefined | Promise<T | false | undefined>;

/** Returns undefined at the limit. The progress line ends even if the probe fails. */
export function waitWithin<T>(
  { everyMs, limitMs }: { readonly everyMs: number; readonly limitMs: number },
  probe: Probe<T>,
): Promise<T | undefined> {
  const line = progressLine();
  return pollUntil({ clock: systemClock, everyMs, limitMs }, () => probe(line)).finally(line.end);
}

export async function waitFor<T>(everyMs: number, probe: Probe<T>): Promise<T> {
  const result = await waitWithin({ everyMs, limitMs: Infinity }, probe);
  assert(result !== undefined, 'a wait without a limit ends with a result');
  return result;
}
