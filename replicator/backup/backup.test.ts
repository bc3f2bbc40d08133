/** Backs up, verifies and restores the buckets of a cloud in memory. */
// @slow
import { buffer } from 'node:stream/consumers';
import { describe, expect, test } from 'vitest';
import { Failure, seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import {
  importedTimeUs,
  isImporting,
  isLifecycleHeld,
  manifestField,
  privateObjects,
} from '#objects';
import type { CloudVolumes } from './cloud-volumes.ts';
import { chunkBytes } from './repository/bodies.ts';
import { restoreBuckets, restoreVolumes } from './restoring/restore-cloud.ts';
import { testAccess } from './testing/memory-files.ts';
import {
  account,
  dataOf,
  idsOf,
  keepMs,
  largestOf,
  openSite,
  protectedSite,
  remove,
  restored,
  type Site,
} from './testing/site.ts';

const away = () => new Failure('unreachable', 'backup-target-away', 'The target is down');

describe('a restored bucket', () => {
  test('has all versions, with their IDs and encryption, before and after its copy', async () => {
    const site = await protectedSite({ isVersioned: true });
    const { encryption } = site.objects;
    const keys = { customer: Buffer.alloc(32, 1) };
    for (const name of ['a', 'a', 'a/', 'a-b/c', 'a/b', '../x', '\u0001', '😀', 'gone'])
      await site.put(name, `secret words of ${name}`.repeat(name.length * 2));
    await site.put('empty', '');
    await remove(site, 'gone');
    await site.put('master', 'x'.repeat(500), {
      metadata: { color: 'red' },
      encryption: await encryption.forWrite({ kind: 'AES256', metadata: true }),
    });
    await site.put('customer', 'y'.repeat(500), {
      encryption: await encryption.forWrite({ kind: 'SSE-C', customerKey: keys.customer }),
    });
    expect((await site.work()).problems).toEqual([]);
    expect([...site.files].join()).not.toMatch(/secret words|photos|control plane/);
    const other = await restored(site);
    const ref = { container: await other.open(), name: 'customer' };
    await expect(other.objects.objects.get(ref)).rejects.toThrow(withCode('encryption-key-needed'));
    const list = async (one: Site) =>
      (
        await one.objects.containers.list(await one.open(), { delimiter: '/', limit: 99 })
      ).entries.map(({ name, prefix }) => name ?? prefix);
    expect(await list(other)).toEqual(await list(site));
    expect(await other.read('photos', keys)).toEqual(await site.read('photos', keys));
    await other.clock.advance(10_000);
    expect(isImporting(await other.open())).toBe(false);
    site.files.clear();
    expect(await other.read('photos', keys)).toEqual(await site.read('photos', keys));
  });

  test('dates a version by its write, and not by a later change of its metadata', async () => {
    const site = await protectedSite({ isVersioned: true });
    await site.put('early', 'body');
    const atMs = site.clock.nowUs() / 1000 + 500;
    await site.clock.advance(1_000);
    await site.put('late', 'body');
    const ref = { container: await site.open(), name: 'early' };
    await site.objects.objects.update(ref, (info) => ({ ...info, metadata: { color: 'red' } }));
    await site.work();
    const other = await restored(site);
    await other.clock.advance(10_000);
    const scope = { mode: 'revert', prefix: '', atMs } as const;
    for (const { objects, open } of [site, other]) {
      const { value } = await objects.restores.preview(await open(), scope, '').next();
      expect(value).toMatchObject({ changes: [{ name: 'late', action: 'delete' }] });
    }
  });

  test('replaces no bucket, and lacks the rules that delete objects', async () => {
    const site = await protectedSite();
    const system = { 's3-lifecycle': 'rules', 'versions-location': 'live', 'read-acl': 'somebody' };
    await site.objects.containers.update(await site.open(), () => ({ system }));
    await site.work();
    await expect(site.call('backup-restore-bucket', { name: 'photos' })).rejects.toThrow(
      withCode('container-exists'),
    );
    expect((await site.open()).system).toEqual(system);
    await site.call('backup-restore-bucket', { name: 'photos', to: 'old', keepsAccess: true });
    expect(Object.keys((await site.open('old')).system)).toEqual([
      'read-acl',
      'import',
      'importing',
    ]);
  });

  test('does not vouch for the ACLs of objects, which were read after the bucket', async () => {
    const site = await protectedSite();
    await site.objects.containers.update(await site.open(), () => ({ system: privateObjects }));
    await site.work();
    await site.call('backup-restore-bucket', { name: 'photos', to: 'old', keepsAccess: true });
    expect((await site.open('old')).system).not.toMatchObject(privateObjects);
  });

  test('is private, and keeps only what its policy denies', async () => {
    const site = await protectedSite();
    const policyOf = (name: string, ...effects: string[]) =>
      JSON.stringify({
        Statement: effects.map((Effect) => ({ Effect, Resource: `arn:aws:s3:::${name}` })),
      });
    await site.objects.containers.update(await site.open(), () => ({
      metadata: { 'temp-url-key': 'leaked', color: 'red' },
      system: {
        's3-policy': policyOf('photos', 'Allow', 'Deny'),
        'read-acl': '.r:*',
        'write-acl': 'p:u',
        's3-acl': 'any',
      },
    }));
    await site.work();
    expect(await site.call('backup-restore-bucket', { name: 'photos', to: 'old' })).toMatchObject({
      hadRules: false,
    });
    const { metadata, system } = await site.open('old');
    expect(metadata).toEqual({ color: 'red' });
    expect(Object.keys(system).filter((field) => field.endsWith('acl'))).toEqual([]);
    expect(system).toMatchObject({
      's3-policy': policyOf('old', 'Deny'),
      's3-ownership': 'BucketOwnerEnforced',
      's3-public-access-block': expect.stringContaining('RestrictPublicBuckets'),
    });
  });

  test('has a policy for its new name, or is refused', async () => {
    const site = await protectedSite();
    const policyOf = (paths: readonly string[]) => {
      const arns = paths.map((path) => `arn:aws:s3:::${path}`);
      return JSON.stringify({ Statement: [{ Resource: arns }, { NotResource: arns[0] }] });
    };
    const restore = async (to: string, paths: readonly string[]) => {
      const system = { 's3-policy': policyOf(paths) };
      await site.objects.containers.update(await site.open(), () => ({ system }));
      await site.backUp();
      await site.call('backup-restore-bucket', { name: 'photos', to, keepsAccess: true });
      return (await site.open(to)).system['s3-policy'];
    };
    expect(await restore('old', ['photos', 'photos/photos/*', 'pho*/a:b', '*'])).toBe(
      policyOf(['old', 'old/photos/*', 'old*/a:b', 'old*']),
    );
    for (const [to, paths] of [
      ['new', ['p?otos/*']],
      ['new', ['ne*/*']],
      ['n*w', ['photos']],
      ['n'.repeat(60), Array.from({ length: 300 }, () => 'photos')],
    ] as const)
      await expect(restore(to, paths)).rejects.toThrow(withCode('import-refused'));
  });

  test('has expired objects again, as writes that no import replaces and no rule sends', async () => {
    const site = await protectedSite();
    await site.put('a', 'body', { deleteAtS: site.clock.nowUs() / 1e6 + 5 });
    await site.work();
    const other = await restored(site);
    await other.clock.advance(10_000);
    const info = await other.objects.objects.head({ container: await other.open(), name: 'a' });
    expect([info.deleteAtS, importedTimeUs(info)]).toEqual([undefined, undefined]);
    for (const name of ['a', 'b']) other.foreign.put(name, 'foreign');
    const request = { account, name: 'photos', source: 'old', bucket: 'photos', again: true };
    await (await other.parts.imports()).start(request);
    await other.clock.advance(10_000);
    expect(isImporting(await other.open())).toBe(false);
    expect(await other.read()).toEqual(['a null true {} body', 'b null true {} foreign']);
  });

  test("takes neither another account's name, nor a new one with large objects", async () => {
    const site = await protectedSite();
    await site.objects.containers.create({ account: 'AUTH_b', name: 'theirs' });
    const restore = (to: string) => site.call('backup-restore-bucket', { name: 'photos', to });
    await site.work();
    await expect(restore('theirs')).rejects.toThrow(withCode('container-name-taken'));
    await site.put('large', '', { kind: 'dlo', system: { [manifestField]: 'segments/large/' } });
    await site.backUp();
    await expect(restore('old')).rejects.toThrow(withCode('import-refused'));
    site.parts.projectIds = async () => ['a', 'b', 'new'];
    const into = (project: string) =>
      site.call('backup-restore-bucket', { name: 'photos', project });
    await expect(into('b')).rejects.toThrow(withCode('import-refused'));
    expect(await into('new')).toMatchObject({ account: 'AUTH_new', name: 'photos' });
  });

  test('takes no new name with an object that a POST has made a manifest', async () => {
    const site = await protectedSite();
    await site.put('large', '');
    await site.objects.objects.update({ container: await site.open(), name: 'large' }, (one) => ({
      ...one,
      system: { ...one.system, [manifestField]: 'segments/large/' },
    }));
    await site.work();
    const restoring = site.call('backup-restore-bucket', { name: 'photos', to: 'old' });
    await expect(restoring).rejects.toThrow(withCode('import-refused'));
  });

  test('with large objects joins only the restored containers of its own project', async () => {
    const site = await protectedSite();
    site.parts.projectIds = async () => ['a', 'b', 'c', 'd'];
    site.parts.owners = async () => ({ accounts: [account, 'AUTH_b'], projects: [] });
    for (const owner of [account, 'AUTH_b'])
      await site.objects.containers.create({ account: owner, name: 'segments' });
    await site.put('large', '', { kind: 'dlo', system: { [manifestField]: 'segments/large/' } });
    await site.work();
    const restore = (name: string, project: string, more = {}) =>
      site.call('backup-restore-bucket', { name, project, ...more });
    await restore('AUTH_b/segments', 'c');
    await expect(restore('photos', 'c')).rejects.toThrow(withCode('import-refused'));
    await restore('AUTH_a/segments', 'd');
    await site.clock.advance(10_000);
    await restore('photos', 'd');
    await expect(restore('photos', 'd', { to: 'old' })).rejects.toThrow(withCode('import-refused'));
  });

  test('needs only one copy of the index', async () => {
    const site = await protectedSite();
    await site.put('a', 'body');
    await site.work();
    const firsts = dataOf(site).filter(([name]) => site.files.has(`${name}.1`));
    expect(firsts.map(([name]) => site.files.delete(name))).toEqual([true, true]);
    expect(await (await restored(site)).read()).toEqual(await site.read());
  });

  test('fails a read whose file is missing, and does not complete', async () => {
    const site = await protectedSite();
    await site.put('a', 'x'.repeat(5_000));
    await site.work();
    site.files.delete(largestOf(site)[0]);
    const other = await restored(site);
    await expect(other.read()).rejects.toThrow(withCode('import-source-failed'));
    await other.clock.advance(20_000);
    expect(await other.work()).toMatchObject({
      restoringBuckets: 1,
      isRestoreStuck: true,
      problems: [expect.stringContaining(`import cancel photos --project ${account}`)],
    });
  });
});

test('every backup within the retention restores, through random changes and pruning', async () => {
  const site = await protectedSite();
  const random = seededRandom(3);
  // Long metadata makes several leaves of few objects.
  const metadata = { filler: 'f'.repeat(60_000) };
  const states = new Map<string, string[]>();
  for (let round = 0; round < 9; round++) {
    for (let change = 0; change < (round % 4 === 0 ? 70 : 6); change++) {
      const name = `key-${random.below(60)}`;
      if (random.unit() < (round === 4 ? 0.9 : 0.2)) await remove(site, name);
      else await site.put(name, `${round} ${change} `.repeat(random.below(40)), { metadata });
    }
    const { protection, problems } = await site.backUp();
    expect(problems).toEqual([]);
    states.set(protection?.newest?.id ?? '', await site.read());
    const ids = await idsOf(site);
    expect(ids).toEqual([...states.keys()].slice(-3));
    const oldest = await (await restored(site, ids[0])).read();
    expect(oldest.join() === states.get(ids[0] ?? '')?.join()).toBe(true);
    await site.clock.advance(keepMs * 0.6);
  }
});

describe('a backup', () => {
  test('sends only what has changed', async () => {
    const site = await protectedSite();
    for (let at = 0; at < 300; at++) await site.put(`key-${at}`, `${at}`.padEnd(1_000));
    await site.work();
    for (const at of [5, 150, 280]) await site.put(`key-${at}`, 'new'.padEnd(1_000));
    expect((await site.backUp()).protection?.newest?.sentBytes).toBeLessThan(5_000);
  });

  test('goes on within a large object, which is then read across its chunks', async () => {
    const site = await protectedSite();
    const body = Buffer.alloc(chunkBytes + 100, 'abcdefg');
    await site.put('large', body);
    const { put } = site.store;
    site.store.put = (name, chunks) =>
      name.endsWith('.1') ? Promise.reject(away()) : put(name, chunks);
    expect((await site.work()).problems).toEqual(['the backup has failed: The target is down']);
    expect(await idsOf(site)).toEqual([]);
    site.store.put = put;
    await site.clock.advance(31_000);
    const { problems, protection } = await site.work();
    expect(problems).toEqual([]);
    expect(protection?.newest?.sentBytes).toBeLessThan(2_000);
    const other = await restored(site);
    const got = await other.objects.objects.get({ container: await other.open(), name: 'large' });
    const from = chunkBytes - 10;
    expect(await buffer(got.read(from, 50))).toEqual(body.subarray(from, from + 50));
  });

  test.each(['the same bucket', 'a new bucket of its name'])('resumes in %s', async (which) => {
    const site = await protectedSite();
    const names = Array.from({ length: 45 }, (_, at) => `key-${10 + at}`);
    for (const name of names) await site.put(name, name, { metadata: { a: 'f'.repeat(60_000) } });
    const before = await site.read();
    const startedUs = site.clock.latestUs();
    await site.job.step(site.signal);
    await site.clock.advance(30_000);
    await site.job.step(site.signal);
    const done = site.job.activity?.objects;
    site.job.interrupt();
    if (which !== 'the same bucket') {
      for (const name of names) await remove(site, name);
      await site.objects.containers.delete(account, 'photos');
      await site.objects.containers.create({ account, name: 'photos' });
      await site.put('private', 'x');
      before.splice(done ?? 0);
    }
    expect((await site.work()).protection?.newest).toMatchObject({
      startedUs,
      objects: before.length,
    });
    expect((await (await restored(site)).read()).join() === before.join()).toBe(true);
  });

  test('has an object that is replaced between its listing and its read', async () => {
    const site = await protectedSite();
    for (let at = 10; at < 30; at++) await site.put(`key-${at}`, 'old');
    await site.clock.advance(1);
    // The first objects are encoded after the listing, and before the last is read.
    const { encryption } = site.objects.internals.context;
    const unwrap = encryption.unwrap.bind(encryption);
    let replacing: Promise<unknown> | undefined;
    encryption.unwrap = async (fields) => {
      replacing ??= site.put('key-29', 'newer');
      await replacing;
      return await unwrap(fields);
    };
    await site.work();
    expect((await (await restored(site)).read()).at(-1)).toBe('key-29 null true {} newer');
  });

  test('names what it cannot read, and then displaces no complete backup', async () => {
    const site = await protectedSite();
    await site.put('bad', 'first'.repeat(100));
    await site.work();
    const [complete] = await idsOf(site);
    await site.clock.advance(1);
    await site.put('bad', 'second'.repeat(100));
    await site.put('good', 'inline');
    site.blobs.stream = () => {
      throw new Failure('corrupt', 'data-lost', 'The blob is lost');
    };
    for (let round = 0; round < 3; round++) {
      await site.clock.advance(2 * keepMs);
      expect((await site.backUp()).problems).toEqual([
        'the newest backup could not read object AUTH_a/photos/bad: The blob is lost',
      ]);
    }
    expect(await idsOf(site)).toContain(complete);
    expect(await (await restored(site)).read()).toEqual([
      `bad null true {} ${'first'.repeat(100)}`,
      'good null true {} inline',
    ]);
  });

  test('leaves out an excluded bucket, and says so', async () => {
    const site = await protectedSite();
    await site.protect({ exclude: [{ id: 'AUTH_a/photos', label: 'bucket photos' }] });
    expect(await site.work()).toMatchObject({
      notes: ['excluded from backups: bucket photos'],
      protection: { newest: { buckets: 0 }, plan: { keepMs } },
    });
  });
});

test.each(['flipped', 'deleted'])('any %s file is found, and is not built on', async (how) => {
  for (let at = 0; at < 7; at++) {
    const site = await protectedSite();
    await site.put('small', 'x');
    await site.put('large', 'y'.repeat(1_100_000));
    await site.work();
    expect(dataOf(site)).toHaveLength(7);
    const [name = '', bytes = Buffer.alloc(0)] = dataOf(site)[at] ?? [];
    if (how === 'deleted') site.files.delete(name);
    else bytes.writeUInt8(bytes.readUInt8(20) ^ 1, 20);
    expect((await site.call('backup-verify', { isFull: true })).damage.count).toBe(1);
    expect((await site.work()).problems[0]).toContain(name);
    expect((await site.backUp()).problems).toEqual([]);
    expect((await (await restored(site)).read()).join() === (await site.read()).join()).toBe(true);
  }
});

test('a restored cloud writes only when it is told to, and then its original stops', async () => {
  const site = await protectedSite();
  await site.put('a', 'body');
  await site.objects.containers.makeInternal(await site.open());
  const id = (await site.work()).protection?.newest?.id ?? '';
  const before = new Map(site.files);
  const other = openSite({ files: site.files, seed: 2 });
  const order = { version: 1, access: testAccess, id } as const;
  await restoreBuckets(other.parts, order);
  await restoreVolumes(other.parts, order, other.signal);
  await expect(other.protect()).rejects.toThrow(withCode('restore-running'));
  await other.clock.advance(10_000);
  expect(await other.work()).toMatchObject({ restoringBuckets: 0, restore: { id } });
  expect(site.files).toEqual(before);
  expect(await isLifecycleHeld(other.objects.records, await other.open())).toBe(true);
  expect((await other.protect()).protection?.plan.keepMs).toBe(keepMs);
  expect((await other.work()).protection?.newest?.objects).toBe(1);
  expect((await site.backUp()).problems).toEqual([expect.stringContaining('A restored copy')]);
});

test('a cancelled restore is reported, and its loss must be accepted', async () => {
  const site = await protectedSite();
  const id = (await site.work()).protection?.newest?.id ?? '';
  const other = openSite({ files: site.files, seed: 2 });
  await restoreBuckets(other.parts, { version: 1, access: testAccess, id });
  await (await other.parts.imports()).change({ account, name: 'photos' }, { state: 'cancelled' });
  expect((await other.work()).problems).toEqual([expect.stringContaining('bucket photos')]);
  await expect(other.protect()).rejects.toThrow(withCode('restore-incomplete'));
  expect((await other.protect({ acceptsLoss: true })).problems).toEqual([]);
});

test("an older backup's damage is reported, and outlasts a pause, as does the plan", async () => {
  const site = await protectedSite();
  await site.put('a', 'x'.repeat(5_000));
  const id = (await site.work()).protection?.newest?.id ?? '';
  await site.backUp();
  largestOf(site)[1].fill(0);
  await site.call('backup-verify', { id });
  expect((await site.work()).problems).toContainEqual(expect.stringContaining('damaged files'));
  await site.protect({ keepMs: 9 * keepMs });
  await site.call('backup-unprotect', {});
  expect((await site.protect()).protection?.plan.keepMs).toBe(9 * keepMs);
  expect((await site.work()).problems).toEqual([]);
});

test('volumes are excluded, and restored past a damaged and a failing one', async () => {
  const site = await protectedSite();
  const ids = ['damaged', 'excluded', 'failing', 'good'];
  const [released, back]: [string[], string[]] = [[], []];
  Object.assign(site.parts.volumes, {
    findNext: async (_, after) => ids.map((id) => ({ id, name: id })).find(({ id }) => id > after),
    backUp: async (_, { id }) => ({ name: id, sizeBytes: 1, record: '' }),
    release: async (id) => void released.push(id),
  } satisfies Partial<CloudVolumes>);
  await site.protect({ exclude: [{ id: 'excluded', label: '' }] });
  const id = (await site.work()).protection?.newest?.id ?? '';
  expect(released).toEqual(['excluded']);
  const other = openSite({ files: site.files, seed: 2 });
  const failures = [away(), away()];
  other.parts.volumes.restore = async (_, { name }) => {
    if (name === 'damaged') throw new Failure('corrupt', 'backup-damaged', 'It is damaged');
    if (name === 'failing' && failures.length > 0) throw failures.shift();
    back.push(name);
  };
  const order = { version: 1, access: testAccess, id } as const;
  await restoreBuckets(other.parts, order);
  const attempt = () => restoreVolumes(other.parts, order, other.signal);
  while (failures.length > 0) {
    await expect(attempt()).rejects.toThrow(withCode('backup-target-away'));
    const { problems, restore } = await other.work();
    expect(problems[1]).toContain('volume failing: The target is down');
    expect([back, restore?.volumesLeft]).toEqual([['good'], 1]);
  }
  await attempt();
  expect(back).toEqual(['good', 'failing']);
  expect((await other.work()).problems).toEqual([expect.stringContaining('volume damaged')]);
});

test('an excluded volume that cannot be opened stops no backup', async () => {
  const site = await protectedSite();
  Object.assign(site.parts.volumes, {
    findNext: async (_, after) => (after === '' ? { id: 'broken', name: 'broken' } : undefined),
    release: () => Promise.reject(new Failure('corrupt', 'data-lost', 'The blob is lost')),
  } satisfies Partial<CloudVolumes>);
  await site.protect({ exclude: [{ id: 'broken', label: '' }] });
  expect(await site.work()).toMatchObject({ problems: [], protection: { newest: { buckets: 1 } } });
});

test.each([false, true])(
  'a restored cloud keeps expiry times, which wait for the review (versions: %s)',
  async (isVersioned) => {
    const site = await protectedSite({ isVersioned });
    const nowS = site.clock.nowUs() / 1e6;
    await site.put('due', 'body', { deleteAtS: nowS + 5 });
    await site.put('later', 'body', { deleteAtS: nowS + 500 });
    const id = (await site.work()).protection?.newest?.id ?? '';
    let isReviewed = false;
    const other = openSite({ files: site.files, seed: 2, holdsExpiry: () => !isReviewed });
    await other.clock.advance(10_000);
    await restoreBuckets(other.parts, { version: 1, access: testAccess, id });
    const head = async (name: string) =>
      await other.objects.objects.head({ container: await other.open(), name });
    for (const restoringBuckets of [1, 0]) {
      expect(await other.work()).toMatchObject({ restoringBuckets, problems: [] });
      isReviewed = false;
      expect((await head('due')).deleteAtS).toBe(nowS + 5);
      isReviewed = true;
      await expect(head('due')).rejects.toMatchObject({ kind: 'missing' });
      expect((await head('later')).deleteAtS).toBe(nowS + 500);
      await other.clock.advance(10_000);
    }
  },
);
