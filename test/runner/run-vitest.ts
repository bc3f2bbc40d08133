/** Runs the selected files of one tier in one pool of vitest's processes. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitForProcess } from './checks.ts';
import {
  failedOf,
  folderVariable,
  type Outcome,
  readOutcome,
  selectionFile,
  withRunFailure,
} from './outcome.ts';
import { startKept } from './start-kept.ts';
import { root, type TestFile, type Tier } from './test-files.ts';

export interface RunOptions {
  readonly tier: Tier;
  readonly seed: number | undefined;
  readonly thorough: boolean;
  /** Only tests whose title matches. */
  readonly name: string | undefined;
  /** On the clock of `performance`. */
  readonly endMs: number;
}

const environmentOf: Readonly<Record<Tier, NodeJS.ProcessEnv>> = {
  // Their clouds find the declared packages, and must not start apt in the middle of a run.
  first: { PILEUS_INSTALLS: 'no' },
  second: { PILEUS_INSTALLS: 'no' },
  // Their figures are stated for one worker.
  'on-request': { PILEUS_TEST_WORKERS: process.env.PILEUS_TEST_WORKERS ?? '1' },
};

export async function runVitest(
  files: readonly TestFile[],
  options: RunOptions,
  output: number | 'inherit' = 'inherit',
): Promise<Outcome> {
  const { tier, seed, thorough, name, endMs } = options;
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-test-'));
  fs.writeFileSync(selectionFile(folder), JSON.stringify(files));
  // Vite's own loader would write the compiled configuration into `node_modules`.
  const args = [
    'run',
    '--configLoader',
    'native',
    ...(name === undefined ? [] : ['--testNamePattern', name]),
  ];
  const child = startKept([join(root, 'node_modules/.bin', 'vitest'), ...args], {
    output,
    hasOwnMounts: files.some(({ needs }) => needs.includes('root')),
    ...(Number.isFinite(endMs) && {
      timeoutMs: Math.max(1, Math.round(endMs - performance.now())),
    }),
    env: {
      ...process.env,
      ...environmentOf[tier],
      [folderVariable]: folder,
      ...(seed === undefined ? {} : { PILEUS_TEST_SEED: String(seed) }),
      ...(thorough ? { PILEUS_TEST_THOROUGH: '1' } : {}),
    },
  });
  const { status, description } = await waitForProcess(child);
  const outcome = readOutcome(folder);
  fs.rmSync(folder, { recursive: true, force: true });
  if (failedOf(outcome) > 0 || (status === 0 && outcome.files.length === files.length))
    return outcome;
  const ran = `${outcome.files.length} of ${files.length} files`;
  return withRunFailure(outcome, `vitest ${description} after ${ran}, though no test failed`);
}
