// @slow
import { expect, test } from 'vitest';
import { assert, Failure } from '#common';
import { withVersioning } from '#objects';
import { account, type TestSite, TestSites } from '../../protection/testing/test-sites.ts';

interface Scene {
  readonly all: TestSites;
  readonly paris: TestSite;
  readonly oslo: TestSite;
  /** The methods that regions have called. */
  readonly calls: string[];
}

const nameOf = (index: number) => String(index).padStart(5, '0');
const bucketOf = ({ objects }: TestSite) => objects.containers.open(account, 'b');
const put = async (site: TestSite, name: string) =>
  site.objects.objects.put({ container: await bucketOf(site), name, body: Buffer.from(name) });
const compare = (site: TestSite, region: string) =>
  site.buckets.comparisons.compare(
    { region },
    { signal: new AbortController().signal, progress: () => {} },
  );
const outcome = (differences: number) => [{ name: `${account}/b`, differences }];

/** No region sends in the background, so only comparisons repair. */
function scenario(title: string, run: (scene: Scene) => Promise<void>, system = {}): void {
  test(title, async () => {
    const all = new TestSites();
    const whole = async () => {
      const [paris, oslo] = [await all.join('paris'), await all.join('oslo')];
      for (const site of [paris, oslo]) await site.buckets.update(false);
      await paris.buckets.policies.add({ name: 'eu', regions: ['paris', 'oslo'] });
      await paris.objects.containers.create({ account, name: 'b', policy: 'eu', system });
      const calls: string[] = [];
      all.beforeCall = (method) => calls.push(method);
      await run({ all, paris, oslo, calls });
      for (const site of [paris, oslo]) await site.close();
    };
    await all.world.run(whole());
  });
}

/** Writes one object in the first site, and puts copies of its row into all. */
async function load(sites: readonly [TestSite, ...TestSite[]], count: number): Promise<void> {
  const refOf = async (site: TestSite) => ({
    table: 'object',
    partition: (await bucketOf(site)).id,
    sort: nameOf(0),
  });
  await put(sites[0], nameOf(0));
  const { tables } = sites[0].objects.internals.context;
  const row = await tables.get(await refOf(sites[0]), { body: true });
  assert(row?.body !== undefined, 'a small object is inline');
  const value = { meta: row.meta, bytes: row.bytes, body: row.body };
  for (const site of sites) {
    const ref = await refOf(site);
    for (let index = 0; index < count; index++)
      await site.objects.internals.context.tables.put({ ...ref, sort: nameOf(index) }, value);
  }
}

scenario('an interrupted comparison resumes, and sends only what differs', async (scene) => {
  const { all, paris, oslo, calls } = scene;
  await load([paris, oslo], 16_100);
  // At the end of a window, and in the second page.
  for (const index of [998, 999, 1_000, 16_050]) await put(paris, nameOf(index));
  all.beforeCall = (method) => {
    if (method === 'compareNames' && calls.push(method) === 2)
      throw new Failure('unreachable', 'region-unreachable', 'Region oslo is unreachable');
  };
  expect(await compare(paris, 'oslo')).toMatchObject([
    { differences: 3, error: 'Region oslo is unreachable' },
  ]);
  expect(await compare(paris, 'oslo')).toEqual(outcome(4));
  expect(calls).toHaveLength(3);
  expect(await compare(oslo, 'paris')).toEqual(outcome(0));
});

scenario('a peer with far more names in a range answers for a part of it', async (scene) => {
  const { paris, oslo, calls } = scene;
  await load([oslo], 24_100);
  for (const name of ['!', 'z']) await put(paris, name);
  expect(await compare(paris, 'oslo')).toEqual(outcome(2));
  expect(calls.filter((method) => method === 'compareNames')).toHaveLength(2);
});

scenario(
  'versions, markers, deletions and updates count, wherever their rows are',
  async ({ paris, oslo }) => {
    const { objects } = paris.objects;
    const refOf = async (name: string) => ({ container: await bucketOf(paris), name });
    for (const name of ['hidden', 'tagged', 'tagged', 'uncovered']) await put(paris, name);
    const { versionId = '' } = (await put(paris, 'uncovered')).info;
    expect(await compare(paris, 'oslo')).toEqual(outcome(3));
    await objects.delete(await refOf('hidden'));
    await objects.delete(await refOf('uncovered'), { versionId });
    await objects.update(await refOf('tagged'), (info) => ({ ...info, metadata: { a: '1' } }));
    expect(await compare(paris, 'oslo')).toEqual(outcome(3));
    expect([await compare(paris, 'oslo'), await compare(oslo, 'paris')]).toEqual([
      outcome(0),
      outcome(0),
    ]);
  },
  withVersioning({}, 'enabled'),
);

scenario('other settings of the same revision are replaced', async ({ paris, oslo }) => {
  const { localContainers } = oslo.objects.internals;
  await localContainers.update(await localContainers.open(account, 'b'), () => ({
    metadata: { stray: '1' },
  }));
  await compare(paris, 'oslo');
  expect((await bucketOf(oslo)).metadata).toEqual({});
});
