/** Swift's large objects that change while a backup runs. */
import { buffer } from 'node:stream/consumers';
import { expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { assemble, manifestField, type ObjectService } from '#objects';
import { restoreBuckets } from '../restoring/restore-cloud.ts';
import { testAccess } from '../testing/memory-files.ts';
import { account, idsOf, keepMs, openSite, protectedSite, type Site } from '../testing/site.ts';

type Kind = 'slo' | 'dlo';

/** As `swift upload` does: the new segments, the manifest, and then the old segments go. */
async function upload(site: Site, kind: Kind, bucket: string, turn: number): Promise<string> {
  const { containers, objects } = site.objects;
  await site.clock.advance(1);
  const { container } = await containers.create({ account, name: bucket });
  const before = await containers.list(container, { prefix: 'dump/', limit: 99 });
  const bodies = [1, 2].map((part) => `part ${part} of upload ${turn}. `.repeat(9));
  const segments: object[] = [];
  for (const [at, text] of bodies.entries()) {
    const [name, body] = [`dump/${turn}/${at}`, Buffer.from(text)];
    await objects.put({ container, name, body });
    segments.push({ name: `/${bucket}/${name}`, bytes: body.length });
  }
  const system =
    kind === 'dlo'
      ? { [manifestField]: `${bucket}/dump/${turn}/` }
      : { 'slo-size': `${bodies.join('').length}`, 'slo-etag': '0'.repeat(32) };
  await site.put('dump', kind === 'dlo' ? '' : JSON.stringify(segments), { kind, system });
  for (const { name = '' } of before.entries) await objects.delete({ container, name });
  return bodies.join('');
}

async function read(service: ObjectService): Promise<string> {
  const container = await service.containers.open(account, 'photos');
  const stored = await service.objects.get({ container, name: 'dump' });
  const whole = await assemble({ service, account, mayRead: () => {} }, stored);
  return (await buffer(whole.read(0, whole.size))).toString();
}

async function restoredCloud(site: Site): Promise<ObjectService> {
  const other = openSite({ files: site.files, seed: 2 });
  const id = (await idsOf(site)).at(-1) ?? '';
  await restoreBuckets(other.parts, { version: 1, access: testAccess, id });
  return other.objects;
}

/** Runs `change` once, when the backup has read its first leaf. */
function afterFirstLeaf(site: Site, change: () => Promise<unknown>): void {
  const { put } = site.store;
  let changing: Promise<unknown> | undefined;
  site.store.put = async (name, chunks) => {
    if (/^data\/[^.]*$/.test(name)) changing ??= change();
    await changing;
    await put(name, chunks);
  };
}

test.each([
  ['slo', 'photos_segments', 'photos_segments'],
  ['dlo', 'photos_segments', 'photos_segments'],
  ['slo', 'earlier', 'a new one'],
  ['dlo', 'earlier', 'the last one'],
] as const)(
  'a replaced %s is whole, with segments in %s and then %s',
  async (kind, first, next) => {
    const site = await protectedSite();
    await upload(site, kind, first, 1);
    let content = '';
    afterFirstLeaf(site, async () => {
      content = await upload(site, kind, next, 2);
    });
    const { problems, protection } = await site.work();
    expect(problems).toEqual([]);
    expect(protection?.newest).toMatchObject({ buckets: first === next ? 2 : 3, objects: 5 });
    expect(await read(await restoredCloud(site))).toBe(content);
    expect((await site.backUp()).problems).toEqual([]);
    expect(await read(await restoredCloud(site))).toBe(content);
  },
);

test('one that changes at every attempt is named, and stops no pruning', async () => {
  const site = await protectedSite();
  let turn = 0;
  await upload(site, 'dlo', 'segments', turn++);
  const { get } = site.objects.objects;
  site.objects.objects.get = async (ref, ...rest) => {
    const stored = await get(ref, ...rest);
    if (ref.name === 'dump') await upload(site, 'dlo', 'segments', turn++);
    return stored;
  };
  expect((await site.work()).protection?.newest?.failures.examples).toEqual([
    expect.stringContaining(`the segments of object ${account}/photos/dump: The object changed`),
  ]);
  await site.backUp();
  const [, ...later] = await idsOf(site);
  site.skip(2 * keepMs);
  const { notes, protection } = await site.backUp();
  expect(await idsOf(site)).toEqual([...later, protection?.newest?.id]);
  expect(notes).toEqual([]);
});

test('segments in an excluded bucket are named, and a broken object is no failure', async () => {
  const site = await protectedSite();
  await upload(site, 'slo', 'segments', 1);
  await site.protect({ exclude: [{ id: `${account}/segments`, label: 'bucket segments' }] });
  const { protection } = await site.work();
  expect(protection?.newest?.omissions.examples).toEqual([
    `the segments of ${account}/photos/dump in the excluded bucket ${account}/segments`,
  ]);
  await site.protect({ includesAll: true });
  await site.objects.objects.delete({ container: await site.open('segments'), name: 'dump/1/1' });
  expect((await site.backUp()).problems).toEqual([]);
});

test("a manifest that needs a customer's key is no failure", async () => {
  const site = await protectedSite();
  const { encryption, objects } = site.objects;
  const customerKey = Buffer.alloc(32, 1);
  await site.put('dump', 'x'.repeat(500), {
    encryption: await encryption.forWrite({ kind: 'SSE-C', customerKey }),
  });
  // As Swift's POST does.
  await objects.update({ container: await site.open(), name: 'dump' }, (present) => ({
    ...present,
    system: { ...present.system, [manifestField]: 'photos/dump/' },
  }));
  const { problems, protection } = await site.work();
  expect(problems).toEqual([]);
  expect(protection?.newest?.objects).toBe(1);
});

test('the objects under a prefix with too many segments are not stored again', async () => {
  const site = await protectedSite();
  await upload(site, 'dlo', 'segments', 1);
  const written = vi.spyOn(site.store, 'put');
  const writesOfBackup = async () => {
    written.mockClear();
    expect((await site.backUp()).problems).toEqual([]);
    return written.mock.calls.length;
  };
  await site.work();
  const usual = await writesOfBackup();
  const { containers } = site.objects;
  const { list } = containers;
  containers.list = async (...call) => ({ ...(await list(...call)), more: true });
  expect(await writesOfBackup()).toBe(usual);
});

test('a prefix that the devices refuse as too long is no failure', async () => {
  const site = await protectedSite();
  const system = { [manifestField]: `photos/${'p'.repeat(3_000)}` };
  await site.put('dump', '', { kind: 'dlo', system });
  const list = vi.spyOn(site.objects.containers, 'list');
  list.mockRejectedValue(new Failure('invalid', 'bad-request', 'The key is too long'));
  expect((await site.work()).problems).toEqual([]);
  expect(list).toHaveBeenCalled();
});
