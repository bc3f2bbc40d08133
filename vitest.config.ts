import { availableParallelism, totalmem } from 'node:os';
import { defineConfig } from 'vitest/config';
import { isClientVariable } from './cli/client-variables.ts';
import { bufferFlags } from './server/process/supervisor.ts';
import { FileOrder } from './test/runner/file-order.ts';
import { startsClouds } from './test/runner/kinds.ts';
import { folderVariable, outcomeFile, readSelection } from './test/runner/outcome.ts';
import { OutcomeReporter } from './test/runner/outcome-reporter.ts';
import { listTestFiles, type TestFile } from './test/runner/test-files.ts';

// Tests must not reach a cloud whose `openrc` this shell has sourced.
for (const name of Object.keys(process.env).filter(isClientVariable)) delete process.env[name];

// `./pileus test` selects the files. Started directly, as by an editor, vitest sees them all.
const run = process.env[folderVariable];
const files = run === undefined ? listTestFiles() : readSelection(run);
const isFirstTier = files.every(({ tier }) => tier === 'first');

/**
 * Tests also wait for disks, timers and other programs, so more files run than there are cores.
 * Those of the second tier wait more.
 */
const filesAtOnce = Math.max(
  2,
  Math.min(availableParallelism() + (isFirstTier ? 1 : 2), Math.floor(totalmem() / 2 ** 31), 12),
);

/**
 * With V8's defaults, garbage collection takes a third of a simulation's processor time. There is
 * no `--max-semi-space-size`, which would override the limits of the product's threads.
 */
const sharedProcessFlags = ['--min-semi-space-size=64', ...bufferFlags];

/** Vitest reuses processes only within a project, so kinds that can share one are one project. */
function projectOf({ kind, tier, onPostgresql }: TestFile) {
  if (tier === 'on-request') return 'serial';
  if (onPostgresql) return 'postgresql';
  return startsClouds(kind) ? 'isolated' : 'shared';
}

function project(name: ReturnType<typeof projectOf>, own: readonly TestFile[]) {
  const sharesProcess = name === 'shared' || name === 'postgresql';
  const isOnRequest = name === 'serial';
  // These limits only end a test that hangs. A busy machine takes many times as long.
  const timeoutMs = isOnRequest ? 900_000 : 600_000;
  return {
    test: {
      name,
      include: own.map(({ path }) => path),
      setupFiles: ['test/runner/set-up.ts'],
      env: {
        ...(name === 'postgresql' && { PILEUS_TEST_ENGINE: 'postgres' }),
        // Poisoning returned buffers would distort what release tests measure.
        ...(!isOnRequest && { PILEUS_TEST_POISON: '1' }),
      },
      provide: { run: { sharesProcess, isFirstTier, mayWatch: run === undefined } },
      pool: 'forks' as const,
      // Node.js loads the sources as it does for the product.
      experimental: { viteModuleRunner: false, nodeLoader: false },
      isolate: !sharesProcess,
      execArgv: sharesProcess ? sharedProcessFlags : [],
      // `--long` decides which of these run side by side, and starts a vitest for each.
      maxWorkers: isOnRequest ? 1 : filesAtOnce,
      sequence: { groupOrder: Number(isOnRequest) },
      testTimeout: timeoutMs,
      hookTimeout: timeoutMs,
    },
  };
}

export default defineConfig({
  test: {
    cache: false,
    sequence: { sequencer: FileOrder },
    reporters: ['default', ...(run === undefined ? [] : [new OutcomeReporter(outcomeFile(run))])],
    projects: [...Map.groupBy(files, projectOf)].map(([name, own]) => project(name, own)),
  },
});
