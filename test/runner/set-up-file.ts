/** What happens before and after every test file. */
import { afterAll, inject } from 'vitest';
import './compare-bytes.ts';
import { refuseUndeclaredPrograms } from './base-programs.ts';
import { loadModulesDirectly } from './load-modules.ts';
import { processorSeconds, watchDetached } from './processor-time.ts';
import { guardSharedProcess } from './shared-process.ts';

declare module 'vitest' {
  interface ProvidedContext {
    run: { sharesProcess: boolean; isFirstTier: boolean; mayWatch: boolean };
  }
  interface TaskMeta {
    processorSeconds?: number;
  }
}

const { sharesProcess, isFirstTier, mayWatch } = inject('run');
if (!mayWatch) loadModulesDirectly();

/** The processor time of this process's earlier files. */
let countedSeconds = 0;

export async function setUpFile(): Promise<void> {
  const detachedSeconds = sharesProcess ? () => 0 : watchDetached();
  // The first hook runs last.
  // biome-ignore lint/correctness/noEmptyPattern: vitest reads the fixtures from this pattern.
  afterAll(({}, { meta }) => {
    const seconds = processorSeconds();
    meta.processorSeconds = seconds - countedSeconds + detachedSeconds();
    countedSeconds = seconds;
  });
  if (sharesProcess) {
    await import('./properties.ts');
    guardSharedProcess();
  }
  if (isFirstTier) refuseUndeclaredPrograms();
}
