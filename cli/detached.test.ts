import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

test('who gives up waiting for a start ends, and leaves what it started', async () => {
  const program = `
    import { openSync } from 'node:fs';
    import { runDetached } from ${JSON.stringify(join(import.meta.dirname, 'detached.ts'))};
    const stays = ['--eval', 'setInterval(() => {}, 1000)'];
    console.log(runDetached([process.execPath, ...stays], openSync('/dev/null', 'w')).pid);
  `;
  const args = ['--input-type=module', '--eval', program];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  // Fails when there is no such process any more.
  expect(process.kill(Number(stdout), 'SIGKILL')).toBe(true);
});
