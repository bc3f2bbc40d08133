/** Damage is found in time, reaches no new backup, and displaces no good copy. */
// @slow
import { expect, test, vi } from 'vitest';
import { Failure, messageOf, seededRandom } from '#common';
import { defaultScrubMs } from './default-plan.ts';
import { findScrub, markDamage, marksMax } from './marks.ts';
import { chunkBytes } from './repository/bodies.ts';
import { listBackupStates } from './repository/damage-file.ts';
import { damaged, Repository } from './repository/repository.ts';
import { testAccess, withBallast } from './testing/memory-files.ts';
import {
  account,
  dataOf,
  idsOf,
  keepMs,
  largestOf,
  openSite,
  protectedSite,
  restored,
  type Site,
} from './testing/site.ts';

const dayMs = 86_400_000;
const down = new Failure('unreachable', 'backup-target-away', 'Down');

const numbersOf = async (site: Site) => (await idsOf(site)).map((id) => Number.parseInt(id, 10));
const statesOf = async (site: Site) =>
  (await site.call('backup-list', {})).map(({ isDamaged }) => (isDamaged ? 'damaged' : 'good'));
const countDamage = async (site: Site, choice = {}) =>
  (await site.call('backup-verify', { isFull: true, ...choice })).damage.count;

/** The second of two backups has replaced an object. The target is too large for one run. */
async function twoBackups() {
  const site = await protectedSite();
  withBallast(site.store);
  await site.put('a', 'first');
  await site.put('shared', 'y'.repeat(20_000));
  await site.work();
  const shared = largestOf(site);
  await site.clock.advance(1);
  await site.put('a', 'x'.repeat(50_000));
  await site.backUp();
  const [pack, bytes] = largestOf(site);
  return { site, shared, pack, bytes };
}

test('each file is read once in a period, a share each day, and `status` tells the share', async () => {
  const site = await protectedSite();
  withBallast(site.store);
  await site.protect({ everyMs: 100 * dayMs });
  await site.put('large', Buffer.alloc(chunkBytes + 1));
  await site.work();
  const get = vi.spyOn(site.store, 'get');
  const shares: number[] = [];
  while (!(await site.work()).protection?.scrub?.wholeSinceUs) {
    shares.push((await findScrub(site.parts, testAccess)).share);
    site.skip(dayMs);
  }
  expect(shares.length).toBeLessThan(defaultScrubMs / dayMs);
  expect(shares[14]).toBeCloseTo(0.5, 1);
  const [chunk] = largestOf(site);
  expect(get.mock.calls.filter(([name]) => name === chunk)).toHaveLength(1);
});

test.each(['is cut short', 'is missing', 'has a mark'])(
  'a file that %s is sent again, and nothing else is read or sent',
  async (how) => {
    const { site, shared, pack, bytes } = await twoBackups();
    if (how === 'is missing') site.files.delete(pack);
    else site.files.set(pack, how === 'is cut short' ? bytes.subarray(1) : bytes.reverse());
    if (how === 'has a mark') expect(await countDamage(site)).toBe(1);
    const get = vi.spyOn(site.store, 'get');
    const { problems, notes, protection } = await site.backUp();
    expect([problems, notes]).toEqual([[], [expect.stringContaining('damaged or gone: 1')]]);
    expect(protection?.newest?.sentBytes).toBeLessThan(55_000);
    expect(get.mock.calls.map(([name]) => name)).not.toContain(shared[0]);
    expect(await statesOf(site)).toEqual(['good', 'damaged', 'good']);
    expect(await (await restored(site)).read()).toEqual(await site.read());
  },
);

test('damage in the newest backup is a problem, and is repaired within an hour', async () => {
  const { site, bytes } = await twoBackups();
  bytes.reverse();
  await countDamage(site);
  for (const { problems } of [await site.call('backup-status', {}), await site.work()])
    expect(problems).toEqual([expect.stringContaining('photos/a'), expect.stringContaining('run')]);
  site.skip(3_600_001);
  expect([(await site.work()).problems, await countDamage(site)]).toEqual([[], 0]);
});

test.each([
  ['adds damage', [1, 2, 3]],
  ['has the damage of the first', [2, 3]],
])('the first backup stays if the second %s: %j', async (how, left) => {
  const { site, bytes, shared } = await twoBackups();
  (how === 'adds damage' ? bytes : shared[1]).reverse();
  await countDamage(site, { id: (await idsOf(site))[how === 'adds damage' ? 1 : 0] });
  await site.clock.advance(keepMs + 1);
  await site.backUp();
  expect(await numbersOf(site)).toEqual(left);
  await site.clock.advance(keepMs + 1);
  await site.backUp();
  expect(await numbersOf(site)).toEqual([3, 4]);
  expect((await site.backUp()).notes).toEqual([]);
  expect((await findScrub(site.parts, testAccess)).marks).toEqual([]);
});

test('a prune reads no object, and gives up if damage is found meanwhile', async () => {
  const { site, bytes, pack } = await twoBackups();
  await site.clock.advance(keepMs + 1);
  await site.call('backup-run', {});
  const get = vi.spyOn(site.store, 'get');
  while (site.job.activity?.task !== 'prune') await site.job.step(site.signal);
  bytes.reverse();
  await markDamage(site.parts, testAccess, damaged(pack, 'is damaged'));
  await site.work();
  expect(await numbersOf(site)).toEqual([1, 2, 3]);
  expect(get.mock.calls.map(([name]) => name)).not.toContain(pack);
});

test('a backup does not wait for a run of the scrub', async () => {
  const { site } = await twoBackups();
  const { volumes } = site.parts;
  volumes.findNext = async (_, after) => (after === '' ? { id: 'v', name: 'v' } : undefined);
  volumes.backUp = async () => ({ name: 'v', sizeBytes: 1, record: '' });
  volumes.filesOf = async function* () {
    for (;;) yield { name: 'endless' };
  };
  site.files.set('volumes/endless', Buffer.alloc(99));
  for (const count of [3, 4]) {
    await site.call('backup-run', {});
    for (let steps = 0; steps < 30; steps++) await site.job.step(site.signal);
    expect([(await idsOf(site)).length, site.job.activity?.task]).toEqual([count, 'verify']);
  }
});

test('marks outlast a pause, and one whose file is sound again is dropped', async () => {
  const { site, bytes } = await twoBackups();
  await site.call('backup-unprotect', {});
  bytes.reverse();
  await countDamage(site, { repository: testAccess });
  await site.protect({ keepMs: 100 * dayMs, everyMs: 100 * dayMs });
  await site.work();
  expect(await statesOf(site)).toEqual(['good', 'damaged', 'good']);
  bytes.reverse();
  site.skip(defaultScrubMs);
  await site.work();
  expect(await statesOf(site)).toEqual(['good', 'good', 'good']);
});

test('with too many marks, one backup sends everything, and none before it counts', async () => {
  const { site } = await twoBackups();
  for (let at = 0; at <= marksMax; at++)
    await markDamage(site.parts, testAccess, damaged(`data/${at}`, 'is damaged'));
  expect((await site.work()).problems[0]).toContain('any file');
  await site.clock.advance(keepMs + 1);
  const sent = async () => (await site.backUp()).protection?.newest?.sentBytes ?? 0;
  expect([(await sent()) > 70_000, (await sent()) > 5_000]).toEqual([true, false]);
  expect(await statesOf(site)).toEqual(['damaged', 'damaged', 'good', 'good']);
});

test('after too many marks, a damaged backup displaces none of those before it', async () => {
  const { site, shared } = await twoBackups();
  for (let at = 0; at < marksMax; at++)
    await markDamage(site.parts, testAccess, damaged(`data/${at}`, 'is damaged'));
  await site.clock.advance(1);
  await site.backUp();
  site.files.delete(largestOf(site)[0]);
  await site.clock.advance(keepMs + 1);
  await site.backUp();
  expect([await numbersOf(site), site.files.has(shared[0])]).toEqual([[1, 2, 3, 4], true]);
});

test('damage that release 0.6 recorded is searched for at once, and repaired', async () => {
  const { site, bytes } = await twoBackups();
  bytes.reverse();
  await site.parts.records.scrub(testAccess.id).update(() => undefined);
  const loss = { epoch: { id: 'after the damage' }, lossUs: site.clock.latestUs() };
  await site.parts.records.protection.update((present) => present && { ...present, ...loss });
  await site.clock.advance(keepMs + 1);
  expect((await site.call('backup-status', {})).problems).toEqual([expect.stringContaining('0.6')]);
  expect((await site.backUp()).problems[0]).toContain('photos/a');
  expect((await site.backUp()).problems).toEqual([]);
  expect(await statesOf(site)).toEqual(['good', 'damaged', 'damaged', 'good']);
});

test("after a takeover, the former writer's backups displace none until all is read", async () => {
  const { site, bytes } = await twoBackups();
  bytes.reverse();
  const heir = openSite({ files: site.files, seed: 3 });
  withBallast(heir.store);
  await heir.clock.advance(keepMs + 2);
  await heir.protect();
  await heir.work();
  expect(await numbersOf(heir)).toEqual([1, 2, 3]);
});

test('a vanished backup is reported, and its number is not used again', async () => {
  const { site } = await twoBackups();
  site.files.delete(`backups/${(await idsOf(site))[1]}`);
  expect((await site.backUp()).notes).toEqual([expect.stringContaining('damaged or gone')]);
  expect([await numbersOf(site), await countDamage(site)]).toEqual([[1, 3], 0]);
});

test('a backup that vanishes between two others is reported until it would be pruned', async () => {
  const { site } = await twoBackups();
  await site.backUp();
  site.files.delete(`backups/${(await idsOf(site))[1]}`);
  expect((await site.backUp()).notes).toEqual([expect.stringContaining('damaged or gone: 1')]);
  await site.clock.advance(keepMs + 1);
  await site.backUp();
  expect([(await site.backUp()).notes, await numbersOf(site)]).toEqual([[], [4, 5, 6]]);
});

test('a damaged object that could not be read for its repair is repaired later', async () => {
  const { site, bytes } = await twoBackups();
  bytes.reverse();
  await countDamage(site);
  const { stream } = site.blobs;
  site.blobs.stream = () => {
    throw new Failure('unreachable', 'down', 'Down');
  };
  expect((await site.backUp()).protection?.newest?.failures.count).toBe(1);
  site.blobs.stream = stream;
  await site.backUp();
  expect(await countDamage(site)).toBe(0);
});

test('a full target gets room from a shorter retention', async () => {
  const { site, pack } = await twoBackups();
  await site.protect({ keepMs: 9 * keepMs });
  await site.put('a', 'third');
  await site.backUp();
  const [{ put }, full] = [site.store, new Failure('denied', 'backup-target-refused', 'Full')];
  site.store.put = (...file) => (site.files.has(pack) ? Promise.reject(full) : put(...file));
  await site.clock.advance(keepMs + 1);
  expect((await site.backUp()).notes[0]).toContain('protect --keep 7d');
  await site.call('backup-protect', { keepMs, exclude: [] });
  await site.work();
  await site.clock.advance(31_000);
  expect((await site.work()).problems).toEqual([]);
  expect(site.files.has(pack)).toBe(false);
});

test.each([
  ['one file', 1],
  ['every file', 'Down'],
  ['one request', 0],
])('a target that fails for %s has the damage: %s', async (what, expected) => {
  const { site, pack } = await twoBackups();
  const { get } = site.store;
  site.store.get = (name, range) => {
    if (name !== pack) return get(name, range);
    if (what !== 'one file')
      site.store.get = what === 'every file' ? () => Promise.reject(down) : get;
    return Promise.reject(down);
  };
  expect(await countDamage(site).catch(messageOf)).toBe(expected);
  if (what === 'every file') site.store.get = get;
  expect([(await site.backUp()).problems, await countDamage(site)]).toEqual([[], 0]);
});

test('damage that a restore finds is marked', async () => {
  const { site, bytes } = await twoBackups();
  bytes.reverse();
  await site.call('backup-restore-bucket', { name: 'photos', to: 'copy' });
  await expect(site.read('copy')).rejects.toMatchObject({ code: 'import-source-failed' });
  await (await site.parts.imports()).change({ account, name: 'copy' }, { state: 'cancelled' });
  await site.backUp();
  expect([await statesOf(site), await countDamage(site)]).toEqual([['good', 'damaged', 'good'], 0]);
});

test('a prune deletes nothing if the index of the backup that would stay is lost', async () => {
  const { site } = await twoBackups();
  for (const [name] of dataOf(site)) if (name.includes('/00000002-')) site.files.delete(name);
  const before = [...site.files.keys()];
  await site.clock.advance(keepMs + 1);
  await site.backUp();
  expect([...site.files.keys()]).toEqual(expect.arrayContaining(before));
});

test('the target alone tells which backups are damaged, until they are repaired', async () => {
  const { site, pack, bytes } = await twoBackups();
  const repository = new Repository(site.store, testAccess.key, seededRandom(1));
  const atTarget = async () =>
    (await listBackupStates(repository)).slice(0, 2).map((one) => one.isDamaged);
  site.files.set(pack, Buffer.from(bytes).reverse());
  expect(await atTarget()).toEqual([false, false]);
  expect(await countDamage(site)).toBe(1);
  expect(await atTarget()).toEqual([false, true]);
  site.files.set(pack, bytes);
  expect(await countDamage(site)).toBe(0);
  expect(await atTarget()).toEqual([false, false]);
  site.files.delete(pack);
  await markDamage(site.parts, testAccess, undefined);
  await site.work();
  expect(await atTarget()).toEqual([false, true]);
});
