/** Fails a test file that leaves a shared process changed, before it can break a later file. */
import { flushCompileCache } from 'node:module';
import { afterAll, expect, vi } from 'vitest';

const stateOfProcess = () => ({
  environment: { ...process.env },
  folder: process.cwd(),
  hasFakeTimers: vi.isFakeTimers(),
  exitCode: process.exitCode,
  globals: [
    Date,
    Date.now,
    Math.random,
    globalThis.fetch,
    process.stdout.write,
    process.stderr.write,
  ],
});

export function guardSharedProcess(): void {
  const before = stateOfProcess();
  afterAll(() => expect(stateOfProcess(), 'the file changed its process').toEqual(before));
  // Node.js would write it at exit, too late for the other processes that load the same modules.
  afterAll(() => flushCompileCache());
}
