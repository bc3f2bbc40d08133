import { afterAll, expect, test } from 'vitest';
import { ToolShells } from './tool-shells.ts';

const shells = new ToolShells();
afterAll(() => shells.close());

const usual = { env: { PATH: '/usr/bin:/bin' }, timeoutMs: 600_000, outputBytesMax: 10_000 };
const run = (...command: string[]) => shells.launch({ ...usual, command });

test('arguments reach the tool verbatim, also in concurrent calls', async () => {
  const words = ["it's", '$(echo x) `echo y`', 'a\nb; *', '\\', '', ')"é'];
  const results = await Promise.all(words.map((word) => run('printf', '%s', word)));
  expect(results).toEqual(words.map((stdout) => ({ stdout, stderr: '' })));
});

test('a failure, a timeout or too much output is reported, and the next call works', async () => {
  expect(await run('sh', '-c', 'echo out; echo bad >&2; exit 3')).toEqual({
    stdout: 'out\n',
    stderr: 'bad',
    failure: 'exit status 3',
  });
  const slow = await shells.launch({ ...usual, timeoutMs: 50, command: ['sleep', '600'] });
  expect(slow.failure).toBe('it timed out');
  expect((await run('yes')).failure).toBe('its output is too long');
  expect(await run('echo', 'fine')).toEqual({ stdout: 'fine\n', stderr: '' });
});
