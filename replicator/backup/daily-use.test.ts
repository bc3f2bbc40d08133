/** The time of day, the bandwidth and the passphrase. */
// @slow
import { expect, test, vi } from 'vitest';
import { Failure, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { limitBandwidth } from './limit-bandwidth.ts';
import { unlock } from './repository/key-file.ts';
import { memoryFiles, testAccess } from './testing/memory-files.ts';
import { idsOf, openSite, protectedSite } from './testing/site.ts';

const hourMs = 3_600_000;

test('starts at the time of day, also after a backup on request', async () => {
  const site = await protectedSite();
  await site.protect({ keepMs: 100 * hourMs, startMs: 2 * hourMs });
  const hours: number[] = [];
  for (let count = 0, passed = 0; passed < 48; passed++, site.skip(hourMs)) {
    const hour = new Date(site.clock.nowUs() / 1000).getUTCHours();
    await (passed === 5 ? site.backUp() : site.work());
    const { length } = await idsOf(site);
    if (length > count) hours.push(hour);
    count = length;
  }
  expect(hours).toEqual([8, 13, 2, 2]);
});

test('keeps the time and the limit until they are removed', async () => {
  const site = await protectedSite();
  const planAfter = async (change: object) => (await site.protect(change)).protection?.plan;
  const limits = { startMs: 0, bytesPerSecond: 2 ** 20 };
  await site.protect(limits);
  expect(await planAfter({ everyMs: 6 * hourMs })).toMatchObject(limits);
  await expect(planAfter({ everyMs: 7 * hourMs })).rejects.toThrow('cannot start at one time');
  const plan = await planAfter({ everyMs: 7 * hourMs, startMs: null, bytesPerSecond: 0 });
  expect(Object.keys(plan ?? {})).toEqual(['everyMs', 'keepMs', 'excluded']);
});

test('opens the target of the job with the limit', async () => {
  const site = await protectedSite();
  await site.protect({ bytesPerSecond: 2 ** 20 });
  const opened = vi.spyOn(site.parts, 'openStore');
  await site.work();
  expect(new Set(opened.mock.calls.map((call) => call[2]))).toContain(2 ** 20);
});

test('shares the bandwidth among the tasks, in each direction', async () => {
  const clock = new VirtualClock(0);
  const waitsMs: number[] = [];
  clock.sleep = async (ms) => void waitsMs.push(ms);
  const open = limitBandwidth(() => files, clock);
  const files = memoryFiles(new Map());
  const { signal } = new AbortController();
  const [backup, scrub] = [
    open(testAccess.target, signal, 1000),
    open(testAccess.target, signal, 1000),
  ];
  await backup.put('a', [Buffer.alloc(2000)]);
  await scrub.put('b', [Buffer.alloc(1000)]);
  await open(testAccess.target, signal).get('a');
  await scrub.get('b');
  await backup.get('a', { offset: 0, length: 10 });
  expect(waitsMs).toEqual([2000, 1000]);
});

test('changes the passphrase, at the latest with the next backup', async () => {
  const site = await protectedSite();
  await site.work();
  const keyBy = async (passphrase: string) =>
    (await unlock({ target: testAccess.target, store: site.store }, [passphrase])).key;
  vi.spyOn(site.store, 'put').mockRejectedValueOnce(
    new Failure('unreachable', 'backup-target-away', 'Down'),
  );
  await expect(site.call('backup-passphrase', { passphrase: 'first' })).rejects.toThrow(
    'Keep both',
  );
  await site.backUp();
  expect(await keyBy('first')).toBe(testAccess.key);
  await site.call('backup-passphrase', { passphrase: 'second' });
  expect(await keyBy('second')).toBe(testAccess.key);
  expect(site.files.get('key.copy')).toEqual(site.files.get('key'));
});

test('takes no target over with a plan that it refuses', async () => {
  const site = await protectedSite();
  const copy = openSite({ files: site.files, seed: 2 });
  await expect(copy.protect({ everyMs: 7 * hourMs, startMs: 0 })).rejects.toThrow(
    withCode('bad-backup-plan'),
  );
  expect((await site.work()).problems).toEqual([]);
});
