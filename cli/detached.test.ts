import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

test('a command that stops waiting for a start exits, and the started process keeps running', async () => {
  const program = `
    import { openSync } from 'node:fs';
    import { runDetached } from ${JSON.stringify(join(import.meta.dirname, 'detached.ts'))};
    const stays = ['--eval', 'setInterval(() => {}, 1000)'];
    console.log(runDetached([process.execPath, ...stays], openSync('/dev/null', 'w')).pid);
  `;
  const args = ['--input-type=module', '--eval', program];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  // This throws if the process has exited.
  expect(process.kill(Number(stdout), 'SIGKILL')).toBe(true);
});
