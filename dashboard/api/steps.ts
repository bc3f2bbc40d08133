/** A task of several requests, which no single call of the APIs replaces. */

import { textOf } from '../components/toasts.tsx';
import { w } from '../i18n/index.ts';

export type Step = readonly [label: string, work: () => Promise<unknown>];

/**
 * After a partial failure, the error says what is done and what remains. The caller must make a
 * second attempt harmless for the steps that are done.
 */
export async function inSteps(all: readonly (Step | false)[]): Promise<void> {
  const steps = all.filter((step) => step !== false);
  const labels = (some: readonly Step[]) => some.map(([label]) => label).join(', ');
  for (const [at, [, work]] of steps.entries())
    try {
      await work();
    } catch (cause) {
      if (at === 0) throw cause;
      const state = w.partlyDone(labels(steps.slice(0, at)), labels(steps.slice(at)));
      throw new Error(`${textOf(cause)} ${state}`, { cause });
    }
}
