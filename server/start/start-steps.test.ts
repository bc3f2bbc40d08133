import { expect, onTestFinished, test, vi } from 'vitest';
import { showWelcome } from './start-steps.ts';

test('a welcome that fails is a warning, and the start goes on', async () => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  await showWelcome(() => Promise.reject(new Error('EIO')));
  expect(write.mock.calls).toEqual([[expect.stringMatching(/^warning: Pileus is up, .*: EIO/)]]);
});
