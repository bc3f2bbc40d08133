import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

test('a process ends normally while it holds pooled memory', async () => {
  const program = `
    import { alignedPool } from '${new URL('./aligned-pool.ts', import.meta.url)}';
    globalThis.held = alignedPool.take(1024 * 1024);
    console.log(held.length);`;
  const args = ['--input-type=module', '--eval', program];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  expect(stdout).toMatch(/1048576/);
});
