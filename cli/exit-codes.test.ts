// @slow
import { spawn } from 'node:child_process';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';

async function pileus(...args: readonly string[]) {
  const program = spawn(process.execPath, [join(import.meta.dirname, 'main.ts'), ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const ended = new Promise<number | null>((resolve) => program.once('close', resolve));
  const [output, complained] = await Promise.all([text(program.stdout), text(program.stderr)]);
  return { code: await ended, said: output, complained };
}

test('a failed command prints one line, and its exit code gives the kind of failure', async () => {
  const nowhere = join(tmpdir(), 'no-cloud-is-here');
  const [missing, invalid, usage] = await Promise.all([
    pileus('volume', 'list', '--json', '--data', nowhere),
    pileus('backup', 'restore', 'nothing://of/the-kind', '--data', nowhere),
    pileus('volume', 'sing'),
  ]);
  expect(missing).toEqual({
    code: 5,
    said: '',
    complained: expect.stringMatching(/^pileus: No cloud runs on .*\n$/),
  });
  expect([invalid.code, usage.code]).toEqual([3, 2]);
});
