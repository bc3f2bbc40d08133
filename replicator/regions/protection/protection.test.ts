import { expect, test } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { regionsOf, versionsLocationField } from '#objects';
import { withRegions } from '#objects/for-replicator';
import { updateNamed } from '../../../objects/testing/update-named.ts';
import { account, type TestSite, TestSites } from './testing/test-sites.ts';

interface Scene {
  readonly all: TestSites;
  readonly paris: TestSite;
  readonly oslo: TestSite;
  pass(seconds: number): Promise<void>;
}

/** Paris and oslo, with the policy `eu` for both. */
function scenario(title: string, run: (scene: Scene) => Promise<void>): void {
  test(title, async () => {
    const all = new TestSites();
    const whole = async () => {
      const [paris, oslo] = [await all.join('paris'), await all.join('oslo')];
      await paris.buckets.policies.add({ name: 'eu', regions: ['paris', 'oslo'] });
      await run({ all, paris, oslo, pass: (seconds) => all.world.clock.sleep(seconds * 1_000) });
      for (const site of all.sites.values()) await site.close();
    };
    await all.world.run(whole());
  });
}

const toLyon = { replace: [{ lost: 'paris', by: 'lyon' }] };
const dlo = (segments: string) => ({ kind: 'dlo', system: { 'x-object-manifest': segments } });
const slo = (name: string) => ({
  kind: 'slo',
  system: { 'slo-size': '1', 'slo-etag': '0'.repeat(32) },
  body: Buffer.from(JSON.stringify([{ name, bytes: 1 }])),
});

scenario('lost copies stay listed until a namesake is told to take them', async (scene) => {
  const { all, paris, oslo, pass } = scene;
  await paris.create('theirs', 'eu');
  await oslo.create('ours', 'eu');
  await oslo.create('local');
  await paris.put('theirs', 'one');
  await pass(3);
  await all.lose('paris');
  await oslo.board.survey(1_000);
  expect(oslo.board.problems()).toEqual([
    '2 buckets have fewer copies than they asked for: AUTH_a/ours (none in paris); AUTH_a/theirs (none in paris). Remedy: join a replacement for paris (`pileus region invite`), then run `pileus region protect`',
  ]);
  const namesake = await all.join('paris');
  await oslo.create('fresh', 'eu');
  await pass(70);
  expect(await oslo.listed()).toEqual(['fresh paris', 'ours paris', 'theirs paris']);
  expect(await oslo.buckets.protection.list('AUTH_a/fresh', 1)).toMatchObject({
    total: 3,
    resources: [{ name: 'AUTH_a/ours', policy: 'eu', isRestoring: false }],
  });
  expect(await namesake.bucketNames()).toEqual([]);

  expect((await oslo.protect()).state).toBe('protected');
  expect(await namesake.keys('theirs')).toEqual(['one']);
  await oslo.board.refresh();
  expect(oslo.board.problems()).toEqual([]);
  await oslo.create('later', 'eu');
  await namesake.create('there', 'eu');
  for (const site of [oslo, namesake])
    expect(await site.bucketNames()).toEqual(expect.arrayContaining(['fresh', 'later', 'there']));
});

scenario('one command restores the buckets of every home under another name', async (scene) => {
  const { all, paris, oslo, pass } = scene;
  const rome = await all.join('rome');
  await paris.buckets.policies.add({ name: 'all', regions: ['paris', 'oslo', 'rome'] });
  await paris.buckets.policies.add({ name: 'south', regions: ['paris', 'rome'] });
  await paris.create('three', 'all');
  await paris.create('south', 'south');
  await paris.put('south', 'one');
  await pass(3);
  await all.lose('paris');
  const lyon = await all.join('lyon');
  const refused = await oslo.protect();
  expect(refused.state).toBe('blocked');
  expect(refused.regions[0]?.remedy).toBe('run `pileus region protect --replace paris=lyon`');
  expect(await lyon.bucketNames()).toEqual([]);

  expect((await lyon.protect(toLyon)).state).toBe('protected');
  expect(await lyon.bucketNames()).toEqual(['south', 'three']);
  expect(await lyon.keys('south')).toEqual(['one']);
  expect(await rome.listed()).toEqual([]);
  expect(await lyon.buckets.policies.list()).toEqual([
    { name: 'all', regions: ['lyon', 'oslo', 'rome'] },
    { name: 'eu', regions: ['lyon', 'oslo'] },
    { name: 'south', regions: ['lyon', 'rome'] },
  ]);
});

scenario('a refused bucket is named, holds up no other, and follows later', async (scene) => {
  const { all, oslo, pass } = scene;
  for (const name of ['free', 'taken']) await oslo.create(name, 'eu');
  await all.lose('paris');
  const lyon = await all.join('lyon');
  await lyon.create('taken', undefined, 'AUTH_other');
  const { state, regions } = await oslo.protect(toLyon);
  expect(state).toBe('blocked');
  expect(regions[0]?.resources).toMatchObject([
    { name: 'AUTH_a/taken', error: expect.stringContaining('Region lyon has another container') },
  ]);
  await lyon.objects.containers.delete('AUTH_other', 'taken');
  await pass(1);
  expect((await oslo.protect()).state).toBe('protected');
  expect(await lyon.bucketNames()).toEqual(['free', 'taken']);
});

scenario('a bucket stays listed while its new copy lacks objects', async (scene) => {
  const { all, oslo, pass } = scene;
  await oslo.create('orders', 'eu');
  await oslo.put('orders', 'large', { body: Buffer.alloc(5 * 2 ** 20) });
  await all.lose('paris');
  const lyon = await all.join('lyon');
  all.beforeCall = (method) => {
    if (method === 'stage') throw new Failure('busy', 'device-full', 'The devices are full');
  };
  await oslo.buckets.protection.restore(toLyon.replace);
  await pass(5);
  await oslo.restart();
  await pass(5);
  expect((await oslo.buckets.protection.list('', 9)).resources).toMatchObject([
    { missing: ['lyon'], isRestoring: true },
  ]);
  all.beforeCall = () => {};
  expect((await oslo.protect(toLyon)).state).toBe('protected');
  expect(await lyon.keys('orders')).toEqual(['large']);
});

scenario('--without accepts the loss, and a deleted bucket is not listed', async (scene) => {
  const { all, oslo, pass } = scene;
  for (const name of ['deleted', 'kept']) await oslo.create(name, 'eu');
  await expect(oslo.protect({ without: ['paris'] })).rejects.toThrow(
    withCode('bad-arguments', 'still joined'),
  );
  await all.lose('paris');
  await pass(3);
  await oslo.objects.containers.delete(account, 'deleted');
  expect(await oslo.listed()).toEqual(['kept paris']);
  expect((await oslo.protect({ without: ['paris'] })).state).toBe('protected');
  await pass(100);
  expect(regionsOf(await oslo.open('kept'))).toBeUndefined();
  expect(await oslo.buckets.policies.list()).toEqual([]);
});

async function loseParisAsRelease03({ all, oslo, pass }: Scene): Promise<void> {
  const { localContainers } = oslo.objects.internals;
  const makeOrdinary = (name: string) =>
    updateNamed({ containers: localContainers }, account, name, ({ system }) => ({
      system: withRegions(system, undefined),
    }));
  for (const name of ['by-choice', 'by-loss']) await oslo.create(name, 'eu');
  await makeOrdinary('by-choice');
  await pass(2);
  await all.lose('paris');
  await makeOrdinary('by-loss');
}

scenario('a bucket that release 0.3 made ordinary is found after the upgrade', async (scene) => {
  const { oslo, pass } = scene;
  await loseParisAsRelease03(scene);
  await oslo.buckets.protection.findFormerCopies();
  await pass(3);
  expect(await oslo.listed()).toEqual(['by-loss paris']);
});

scenario('such a bucket gets its copy even if the upgrade step has not run yet', async (scene) => {
  const { all, oslo } = scene;
  await loseParisAsRelease03(scene);
  const lyon = await all.join('lyon');
  expect((await oslo.protect(toLyon)).state).toBe('protected');
  expect(await lyon.bucketNames()).toEqual(['by-loss']);
});

scenario("every way to a policy refuses another account's name", async (scene) => {
  const { all, paris, oslo } = scene;
  const taken = { code: 'container-name-taken' };
  for (const name of ['created', 'applied']) await oslo.create(name, undefined, 'AUTH_other');
  await expect(paris.create('created', 'eu')).rejects.toMatchObject(taken);
  const apply = async (name: string) => paris.buckets.setPolicy(await paris.create(name), 'eu');
  await expect(apply('applied')).rejects.toMatchObject(taken);

  // The other account creates its bucket between the check and the copy.
  const raceFor = (name: string) => {
    all.beforeCall = (method) => method === 'merge' && oslo.create(name, undefined, 'AUTH_other');
  };
  raceFor('created-late');
  await expect(paris.create('created-late', 'eu')).rejects.toMatchObject(taken);
  raceFor('applied-late');
  await expect(apply('applied-late')).rejects.toMatchObject(taken);
  expect(regionsOf(await paris.open('applied-late'))).toMatchObject({
    policy: 'default',
    copies: [{ region: 'paris' }],
  });
  expect(await oslo.bucketNames()).toEqual([]);
  expect(await paris.bucketNames()).toEqual(['applied', 'applied-late']);
});

scenario("a copy does not take a name that is another account's at its home", async (scene) => {
  const { paris, oslo } = scene;
  const first = await paris.create('backup', undefined, 'AUTH_other');
  await paris.create('backup', 'eu');
  await expect(oslo.objects.containers.resolve('backup', undefined)).rejects.toThrow(
    withCode('container-missing'),
  );
  await paris.buckets.setPolicy(first, 'eu');
  expect((await oslo.objects.containers.resolve('backup', undefined)).account).toBe('AUTH_other');
});

scenario('policy apply includes the segments of large objects, or names them', async (scene) => {
  const { paris, oslo, pass } = scene;
  for (const name of ['films', 'films_segments', 'films+segments', 'parts', 'nested', 'taken'])
    await paris.create(name);
  await paris.create('unrelated');
  await oslo.create('taken', undefined, 'AUTH_other');
  await paris.put('films', 'static', slo('/parts/inner'));
  await paris.put('parts', 'inner', slo('/nested/1'));
  await paris.put('films', 'dynamic', dlo('taken/a'));
  const { segments } = await paris.buckets.setPolicy(await paris.open('films'), 'eu');
  expect(segments.filter(({ error }) => error)).toMatchObject([{ container: 'taken' }]);
  await pass(5);
  const included = ['films', 'films+segments', 'films_segments', 'nested', 'parts'];
  expect(await oslo.bucketNames()).toEqual(included);
  expect(await paris.listed()).toEqual(['taken oslo']);

  await paris.buckets.setPolicy(await paris.open('films'), 'default');
  await pass(30);
  expect(await oslo.bucketNames()).toEqual(['nested', 'parts']);
  expect(await paris.listed()).toEqual([]);
});

scenario('segment containers that come earlier or later follow their bucket', async (scene) => {
  const { paris, oslo, pass } = scene;
  await paris.create('films+segments');
  await paris.create('films', 'eu');
  await oslo.create('films_segments', 'default');
  for (const site of [paris, oslo])
    expect(await site.bucketNames()).toEqual(['films', 'films+segments', 'films_segments']);
  await oslo.create('parts');
  await oslo.put('parts', '1');
  await oslo.put('films', 'static', slo('/parts/1'));
  await pass(5);
  expect((await oslo.buckets.protection.list('', 9)).resources).toMatchObject([
    { name: 'AUTH_a/parts', missing: ['paris'], segmentsOf: 'films' },
  ]);
  expect((await paris.protect()).state).toBe('protected');
  expect(await paris.keys('parts')).toEqual(['1']);
});

scenario('a policy is refused if a copy that it counted on leaves meanwhile', async (scene) => {
  const { paris, pass } = scene;
  const known = await paris.create('films', 'eu');
  await paris.buckets.setPolicy(known, 'default');
  await pass(20);
  await expect(paris.buckets.setPolicy(known, 'eu')).rejects.toThrow(
    withCode('policy-unavailable'),
  );
  expect(await paris.listed()).toEqual([]);
});

scenario('only one deletion of a bucket runs at a time', async ({ paris, oslo }) => {
  await paris.create('films', 'eu');
  const remove = () =>
    paris.objects.containers.delete(account, 'films').then(
      () => 'deleted',
      (error: Failure) => error.code,
    );
  expect((await Promise.all([remove(), remove()])).sort()).toEqual(['deleted', 'region-pending']);
  expect(await oslo.bucketNames()).toEqual([]);
});

scenario('the archive of legacy versioning is included, or listed', async (scene) => {
  const { paris, oslo, pass } = scene;
  const archiveIn = (location: string) =>
    updateNamed(paris.objects, account, 'films', ({ system }) => ({
      system: { ...system, [versionsLocationField]: location },
    }));
  for (const name of ['films', 'old films', 'later']) await paris.create(name);
  await paris.buckets.setPolicy(await archiveIn('old%20films'), 'eu');
  await archiveIn('later');
  await pass(5);
  expect(await oslo.bucketNames()).toEqual(['films', 'old films']);
  expect(await paris.listed()).toEqual(['later oslo']);
});

scenario("a region that was rolled back takes its peer's policies", async ({ paris, oslo }) => {
  const { policies } = paris.buckets;
  await policies.store({ name: 'eu', regions: [] });
  await policies.store({ name: 'removed', regions: ['oslo', 'paris'] });
  await policies.refill('oslo');
  expect(await policies.list()).toEqual(await oslo.buckets.policies.list());
});

scenario('a copy is not erased while the one that stays has lost data', async (scene) => {
  const { paris, oslo, pass } = scene;
  await paris.create('safe', 'eu');
  await paris.put('safe', 'ledger');
  await pass(3);
  paris.unreadable = 'object safe/ledger is lost';
  await paris.buckets.setPolicy(await paris.open('safe'), 'default');
  await pass(120);
  expect(await oslo.keys('safe')).toEqual(['ledger']);
  paris.unreadable = undefined;
  await pass(400);
  expect([await paris.keys('safe'), await oslo.bucketNames()]).toEqual([['ledger'], []]);
});
