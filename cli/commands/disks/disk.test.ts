/** `--wait` succeeds only when the old disk is no longer needed. */
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { folderThatAnswers, line } from '../../testing/answering-folder.ts';
import { diskCommand } from './disk.ts';

async function run(verb: string, ...results: object[]): Promise<void> {
  const { root } = await folderThatAnswers(...results.map((result) => line({ result })));
  const words = [verb, 'd1', '--wait', '--force', '--json', '--data', root];
  await diskCommand().parseAsync(words, { from: 'user' });
}

const statusOf = (device: object) => ({
  devices: [{ name: 'd1', state: 'ok', ...device }],
  lostDevices: [],
});

test('a removal fails if a change is done but the disk is still in the ring', async () => {
  const answers = [statusOf({}), {}, { state: 'done', waits_for: [] }];
  await run('remove', ...answers, statusOf({ name: 'd2' }));
  await expect(run('remove', ...answers, statusOf({}))).rejects.toThrow(
    withCode('ring-change-stopped', 'still uses d1'),
  );
});

test('a replacement fails if the disk does so before it has caught up', async () => {
  const statuses = [statusOf({ catchingUp: true }), statusOf({ condition: 'failed' })];
  await expect(run('replace', {}, ...statuses)).rejects.toThrow(withCode('refill-blocked'));
});

test('a replacement is complete only if it still is once a controller answers', async () => {
  const answers = [{}, statusOf({}), { state: 'none' }];
  await run('replace', ...answers, statusOf({}));
  await expect(run('replace', ...answers, statusOf({ condition: 'failed' }))).rejects.toThrow(
    withCode('refill-blocked'),
  );
});

test('a replacement fails if the new disk has no room for its fragments', async () => {
  const full = statusOf({ state: 'full' });
  const rest = [full, { state: 'none' }, full];
  await run('replace', {}, ...rest);
  const lacking = statusOf({ state: 'full', catchingUp: true, lacksFragments: true });
  await expect(run('replace', {}, lacking, ...rest)).rejects.toThrow(withCode('refill-blocked'));
});
