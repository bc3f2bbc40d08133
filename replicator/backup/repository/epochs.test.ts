/** Damage that was once found reaches no new backup, and displaces no sound one. */
// @slow
import { expect, test } from 'vitest';
import { Failure, messageOf } from '#common';
import { memoryFiles, testAccess } from '../testing/memory-files.ts';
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
} from '../testing/site.ts';
import { chunkBytes } from './bodies.ts';
import { manifestPath } from './manifests.ts';

/** Damages the largest file, so that the scheduled samples of these clouds miss it. */
function damage(site: Site, ...others: Site[]) {
  const [file] = largestOf(site);
  for (const { store, job } of [site, ...others]) {
    const { get } = store;
    store.get = async (name, range) => {
      const isSample = (job.activity?.task ?? 'backup') !== 'backup';
      return name === file && !isSample ? Buffer.alloc(99) : await get(name, range);
    };
  }
}

const countDamage = async (site: Site, choice = {}) =>
  (await site.call('backup-verify', { isFull: true, ...choice })).damage.count;

/** The second backup was found damaged. */
async function withKnownDamage() {
  const site = await protectedSite();
  await site.put('a', 'first');
  await site.work();
  await site.put('a', 'x'.repeat(50_000));
  await site.backUp();
  damage(site);
  expect(await countDamage(site)).toBe(1);
  await site.clock.advance(1);
  return site;
}

test.each([false, true])('an inherited backup displaces no other (paused: %s)', async (pauses) => {
  const site = await withKnownDamage();
  const [first] = await idsOf(site);
  const heir = openSite({ files: site.files, seed: 3 });
  await heir.clock.advance(keepMs + 1);
  expect(await heir.protect()).toMatchObject({ problems: [], notes: [] });
  if (pauses) await heir.call('backup-unprotect', {}).then(() => heir.protect());
  await heir.work();
  expect(await (await restored(site, first)).read()).toEqual(['a null true {} first']);
  await heir.clock.advance(keepMs + 1);
  await heir.backUp();
  expect((await idsOf(heir)).map((id) => Number.parseInt(id, 10))).toEqual([3, 4]);
});

test("a backup that is dated in the new cloud's future is inherited too", async () => {
  const site = await protectedSite();
  await site.put('a', 'first');
  await site.work();
  const [first] = await idsOf(site);
  await site.clock.advance(1000);
  await site.backUp();
  const heir = openSite({ files: site.files, seed: 3 });
  await heir.protect();
  await heir.clock.advance(keepMs + 2000);
  await heir.work();
  expect((await idsOf(heir))[0]).toBe(first);
});

test('damage that is found while the protection is off is not shared afterwards', async () => {
  const site = await protectedSite();
  await site.put('a', 'x'.repeat(50_000));
  await site.work();
  await site.call('backup-unprotect', {});
  damage(site);
  await site.call('backup-verify', { isFull: true, repository: testAccess });
  await site.protect();
  await site.work();
  expect(await countDamage(site)).toBe(0);
});

test('if the backup that repaired damage vanishes, the next has new files and a new number', async () => {
  const site = await withKnownDamage();
  await site.backUp();
  site.files.delete(manifestPath((await idsOf(site)).at(-1) ?? ''));
  await site.backUp();
  expect(await countDamage(site)).toBe(0);
  expect((await idsOf(site)).map((id) => Number.parseInt(id, 10))).toEqual([1, 2, 4]);
});

test('new backups are numbered after the inherited ones, also if those are gone', async () => {
  const site = await withKnownDamage();
  const heir = openSite({ files: site.files, seed: 3 });
  await heir.protect();
  for (const id of await idsOf(site)) site.files.delete(manifestPath(id));
  await heir.work();
  expect((await idsOf(heir)).map((id) => Number.parseInt(id, 10))).toEqual([3]);
});

test('a cloud that returns to a target sends the damaged data again, once', async () => {
  const site = await withKnownDamage();
  const { openStore } = site.parts;
  Object.assign(site.parts, { openStore: () => memoryFiles(new Map()) });
  await site.protect({ repository: { ...testAccess, id: 'other' } });
  Object.assign(site.parts, { openStore });
  await site.protect();
  expect((await site.work()).problems).toEqual([]);
  expect(await countDamage(site)).toBe(0);
  expect((await site.backUp()).protection?.newest?.sentBytes).toBeLessThan(50_000);
});

test.each([false, true])('taking a target back is a takeover too (paused: %s)', async (pauses) => {
  const site = await protectedSite();
  await site.put('a', 'first');
  await site.work();
  const [first] = await idsOf(site);
  await site.put('a', 'x'.repeat(50_000));
  await site.backUp();
  if (pauses) await site.call('backup-unprotect', {});
  const heir = openSite({ files: site.files, seed: 3 });
  await heir.protect();
  damage(site, heir);
  expect((await heir.call('backup-verify', { isFull: true })).damage.count).toBe(1);
  await site.clock.advance(keepMs + 1);
  await site.protect();
  await site.work();
  expect([(await idsOf(site))[0], await countDamage(site)]).toEqual([first, 0]);
});

test.each([false, true])(
  'a target that was kept gets only changes (paused: %s)',
  async (pauses) => {
    const site = await protectedSite();
    await site.put('a', 'x'.repeat(50_000));
    await site.work();
    await site.clock.advance(1);
    if (pauses) await site.call('backup-unprotect', {});
    await site.protect();
    expect((await site.work()).protection?.newest?.sentBytes).toBeLessThan(50_000);
  },
);

test.each([
  ['kept', [true, true]],
  ['taken back', [false, true]],
  ['taken back from another target', [false, true]],
  ['taken back while the volume fails', [false, false, false]],
])('a volume is read before it is trusted again: target %s', async (how, expected) => {
  const site = await protectedSite();
  const trusted: unknown[] = [];
  const { volumes, openStore } = site.parts;
  volumes.findNext = async (_, after) => (after === '' ? { id: 'data', name: 'data' } : undefined);
  volumes.verify = async () => 1;
  volumes.backUp = async (_, { isTrusted, backupId }) => {
    trusted.push(isTrusted);
    if (how.endsWith('fails') && Number(backupId) === 2) throw new Failure('busy', 'busy', 'Busy');
    return { name: 'data', sizeBytes: 1, record: '' };
  };
  await site.work();
  if (how !== 'kept') await openSite({ files: site.files, seed: 3 }).protect();
  if (how.endsWith('another target')) {
    Object.assign(site.parts, { openStore: () => memoryFiles(new Map()) });
    await site.protect({ repository: { ...testAccess, id: 'other' } });
    Object.assign(site.parts, { openStore });
  }
  await site.protect();
  await site.work();
  await site.backUp();
  expect(trusted).toEqual([false, ...expected]);
});

test('a damaged object that could not be read for its repair is repaired later', async () => {
  const site = await withKnownDamage();
  const { stream } = site.blobs;
  site.blobs.stream = () => {
    throw new Failure('unreachable', 'down', 'Down');
  };
  expect((await site.backUp()).protection?.newest?.failures.count).toBe(1);
  site.blobs.stream = stream;
  await site.backUp();
  expect(await countDamage(site)).toBe(0);
});

test('damage that is found while a backup runs is repaired by the next', async () => {
  const site = await protectedSite();
  await site.put('a', 'x'.repeat(50_000));
  await site.work();
  await site.call('backup-run', {});
  await site.job.step(site.signal);
  damage(site);
  expect(await countDamage(site)).toBe(1);
  expect((await site.work()).problems).toEqual([expect.stringContaining('damaged files')]);
  expect([(await site.backUp()).problems, await countDamage(site)]).toEqual([[], 0]);
});

test('the chunks of a backup that vanished during a pause are not adopted', async () => {
  const site = await protectedSite();
  await site.put('a', Buffer.alloc(chunkBytes + 1));
  await site.work();
  damage(site);
  for (const id of await idsOf(site)) site.files.delete(manifestPath(id));
  await site.call('backup-unprotect', {});
  await site.protect();
  await site.work();
  expect(await countDamage(site)).toBe(0);
});

test.each(['a sample', 'damaged', 'followed by damage', 'of a copy'])(
  'a verification that is %s lets no earlier backup be pruned',
  async (how) => {
    const site = await protectedSite();
    await site.put('a', 'x'.repeat(50_000));
    await site.work();
    await site.backUp();
    const [first] = await idsOf(site);
    await site.call('backup-unprotect', {});
    await site.protect();
    if (how === 'damaged') damage(site);
    const copy = how === 'of a copy' && { repository: testAccess };
    await countDamage(site, { isFull: how !== 'a sample', ...copy });
    if (how === 'followed by damage') {
      damage(site);
      await countDamage(site, { id: first });
    }
    await site.clock.advance(keepMs + 1);
    await site.work();
    expect(await idsOf(site)).toContain(first);
  },
);

test.each(['a pause', 'damage'])('the remedy for a full target works after %s', async (how) => {
  const site = await protectedSite();
  await site.protect({ keepMs: 4 * keepMs });
  await site.put('a', 'x'.repeat(50_000));
  const id = (await site.work()).protection?.newest?.id;
  await site.put('a', 'second');
  await site.backUp();
  const [[pack], { put }] = [largestOf(site), site.store];
  const full = new Failure('denied', 'backup-target-refused', 'Full');
  site.store.put = (...file) => (site.files.has(pack) ? Promise.reject(full) : put(...file));
  if (how === 'damage') {
    damage(site);
    expect(await countDamage(site, { id })).toBe(1);
  } else await site.call('backup-unprotect', {});
  await site.clock.advance(keepMs + 1);
  await site.protect();
  expect((await site.work()).notes[0]).toMatch(/verify --all --at -7d.*protect --keep 7d/);
  await countDamage(site, { atMs: site.clock.nowUs() / 1000 - keepMs });
  await site.call('backup-protect', { keepMs, exclude: [] });
  expect((await site.work()).problems).toEqual([]);
  expect((await idsOf(site)).map((one) => Number.parseInt(one, 10))).toEqual([2, 3]);
});

test('damage that is found while a backup starts is still a problem after it', async () => {
  const site = await protectedSite();
  await site.put('a', 'x'.repeat(50_000));
  await site.work();
  damage(site);
  const { has } = site.store;
  site.store.has = async (name) => {
    site.store.has = has;
    expect(await countDamage(site)).toBe(1);
    await site.clock.advance(1);
    return await has(name);
  };
  const { problems } = await site.backUp();
  expect([problems.length, await countDamage(site)]).toEqual([1, 1]);
});

test.each(['an object', 'a volume'])('damage that a backup finds in %s counts', async (what) => {
  const site = await protectedSite();
  await site.put('a', 'first');
  await site.work();
  await site.put('a', 'x'.repeat(50_000));
  await site.backUp();
  const [first] = await idsOf(site);
  if (what === 'an object') {
    await site.call('backup-unprotect', {});
    await site.protect();
    expect(await countDamage(site)).toBe(0);
    damage(site);
  } else {
    const { volumes } = site.parts;
    volumes.findNext = async (_, after) => (after === '' ? { id: 'v', name: 'v' } : undefined);
    volumes.backUp = async (_, { onDamage }) => void onDamage?.();
  }
  await site.clock.advance(keepMs - 1);
  const { notes } = await site.backUp();
  await site.clock.advance(2);
  await site.backUp();
  expect([notes, (await idsOf(site))[0]]).toEqual([[expect.stringContaining('damaged')], first]);
});

test.each([
  ['one file', 1],
  ['every file', 'Down'],
  ['one request', 0],
])('a target that fails for %s has the damage: %s', async (what, expected) => {
  const site = await protectedSite();
  await site.put('a', 'x'.repeat(50_000));
  await site.work();
  const [[pack], { get }] = [largestOf(site), site.store];
  const down = () => Promise.reject(new Failure('unreachable', 'backup-target-away', 'Down'));
  site.store.get = (name, range) => {
    if (name !== pack) return get(name, range);
    if (what !== 'one file') site.store.get = what === 'every file' ? down : get;
    return down();
  };
  expect(await countDamage(site).catch(messageOf)).toBe(expected);
  if (what === 'every file') site.store.get = get;
  expect([(await site.backUp()).problems, await countDamage(site)]).toEqual([[], 0]);
});

test('a verification that fails after it has found damage records that damage', async () => {
  const site = await protectedSite();
  await site.work();
  for (const [, bytes] of dataOf(site)) bytes.reverse();
  site.store.list = () => Promise.reject(new Failure('unreachable', 'backup-target-away', 'Down'));
  await site.call('backup-verify', {});
  expect((await site.work()).protection?.needsRepair).toBe(true);
});

test.each([
  ['backup', 'fails'],
  ['backup', 'is killed'],
  ['verification', 'is killed'],
])('damage counts if the %s that found it %s', async (task, how) => {
  const site = await protectedSite();
  await site.work();
  const [[first], { volumes }] = [await idsOf(site), site.parts];
  const sound = {
    backUp: async () => ({ name: 'v', sizeBytes: 1, record: '' }),
    verify: async () => 1,
  };
  volumes.findNext = async (_, after) => (after === '' ? { id: 'v', name: 'v' } : undefined);
  Object.assign(volumes, sound);
  await site.backUp();
  const found = Promise.withResolvers<void>();
  if (task === 'backup')
    volumes.backUp = async (_, { onDamage }) => {
      onDamage?.();
      found.resolve();
      if (how === 'fails') throw new Failure('unreachable', 'backup-target-away', 'Down');
      return await new Promise<never>(() => undefined);
    };
  else volumes.verify = () => Promise.reject(new Failure('corrupt', 'backup-damaged', 'Bad'));
  await site.call('backup-run', {});
  do await Promise.race([site.job.step(site.signal), found.promise]);
  while (task === 'verification' && site.job.activity?.task !== 'verify');
  await site.clock.advance(keepMs - 1);
  site.job.interrupt();
  Object.assign(volumes, sound);
  const { notes } = await site.backUp();
  await site.clock.advance(2);
  await site.backUp();
  expect([notes, (await idsOf(site))[0]]).toEqual([[expect.stringContaining('damaged')], first]);
});

test.each([false, true])(
  'a full verification counts unless a backup finds damage meanwhile (damage: %s)',
  async (isDamaged) => {
    const site = await protectedSite();
    await site.put('a', 'first');
    await site.work();
    await site.put('a', 'x'.repeat(50_000));
    await site.backUp();
    await site.call('backup-unprotect', {});
    await site.protect();
    await site.clock.advance(keepMs + 1);
    const [[first = ''], [pack], { get }] = [await idsOf(site), largestOf(site), site.store];
    site.store.get = async (name, range) => {
      const bytes = await get(name, range);
      if (name === pack) {
        site.store.get = get;
        if (isDamaged) site.files.set(pack, Buffer.alloc(99));
        await site.work();
      }
      return bytes;
    };
    expect(await countDamage(site)).toBe(0);
    await site.backUp();
    expect((await idsOf(site)).includes(first)).toBe(isDamaged);
  },
);

test.each(['nothing', 'a bucket', 'a volume'])(
  'damage that a restore finds counts: %s',
  async (what) => {
    const site = await protectedSite();
    const { volumes } = site.parts;
    volumes.findNext = async (_, after) => (after === '' ? { id: 'v', name: 'v' } : undefined);
    volumes.backUp = async () => ({ name: 'v', sizeBytes: 1, record: '' });
    volumes.verify = async () => 1;
    volumes.restore = () => Promise.reject(new Failure('corrupt', 'backup-damaged', 'Bad'));
    await site.put('a', 'first');
    await site.work();
    await site.put('a', 'x'.repeat(50_000));
    await site.backUp();
    const [first = ''] = await idsOf(site);
    await site.clock.advance(keepMs + 1);
    if (what === 'a bucket') damage(site);
    const [{ status }] = await Promise.allSettled([
      what === 'a volume'
        ? site.call('backup-restore-volume', { name: 'v', to: 'copy' })
        : site
            .call('backup-restore-bucket', { name: 'photos', to: 'copy' })
            .then(() => site.read('copy')),
    ]);
    const recorded = await site.parts.records.protection.find();
    await Promise.allSettled([site.read('copy')]);
    expect(await site.parts.records.protection.find()).toEqual(recorded);
    if (what !== 'a volume')
      await (await site.parts.imports()).change({ account, name: 'copy' }, { state: 'cancelled' });
    const { problems } = await site.call('backup-status', {});
    await site.backUp();
    const isKept = (await idsOf(site)).includes(first);
    expect([status, problems.length, isKept, await countDamage(site)]).toEqual(
      what === 'nothing' ? ['fulfilled', 0, false, 0] : ['rejected', 1, true, 0],
    );
  },
);
