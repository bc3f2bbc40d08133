/**
 * A year of backups, prunes and scrubs of a bucket and a volume, with kills and damage at the
 * target. Apart from damage that the scrub has not had its time for, every backup that is listed as
 * good must have all its files, and restore as the cloud was. No damaged one displaces a good one.
 */
// @slow
import { assert, expect, test } from 'vitest';
import { Failure, seededRandom } from '#common';
import { openRepository } from '#replicator/backup/cloud-parts';
import { IndexReader } from '#replicator/backup/repository/index-reader';
import { readManifest } from '#replicator/backup/repository/manifests';
import { volumesOf } from '#replicator/backup/restoring/contents';
import {
  backupFixture,
  blocks,
  contentOf,
  emptyCloud,
} from '../../../block-gateway/testing/backup-fixture.ts';
import { testAccess, withBallast } from '../../../replicator/backup/testing/memory-files.ts';
import {
  openSite,
  protectedSite,
  remove,
  restored,
} from '../../../replicator/backup/testing/site.ts';
import { adapterOf } from './testing/volume-adapter.ts';

const dayMs = 86_400_000;
const [stepDays, everyDays, keepDays, scrubDays] = [2, 6, 54, 40];
/** After it, all damage must be repaired and pruned by the end of the year. */
const lastDamageDay = 365 - scrubDays - keepDays - 3 * everyDays;

async function openWorld(seed: number) {
  const [site, disk, random] = [await protectedSite(), await backupFixture(), seededRandom(seed)];
  const adapter = adapterOf(disk);
  Object.assign(site.parts, { volumes: adapter });
  adapter.findNext = async (_, after) => (after === '' ? { id: disk.id, name: 'v' } : undefined);
  withBallast(site.store);
  const [everyMs, keepMs, scrubMs] = [everyDays, keepDays, scrubDays].map((days) => days * dayMs);
  await site.protect({ everyMs, keepMs, scrubMs });
  let changesLeft = Number.POSITIVE_INFINITY;
  const { put, delete: drop } = site.store;
  const unlessKilled = async (change: () => Promise<void>) => {
    if (--changesLeft >= 0) return await change();
    site.job.interrupt();
    throw new Failure('closed', 'backup-target-away', 'Killed');
  };
  site.store.put = (...file) => unlessKilled(() => put(...file));
  site.store.delete = (name) => unlessKilled(() => drop(name));
  return {
    ...{ site, disk, random },
    models: new Map<string, { objects: string[]; volume: string; snapshots: string[] }>(),
    /** The sound bytes of damaged files, until the day by which the scrub must know. */
    unseen: new Map<string, { bytes: Buffer; untilDay: number }>(),
    async work(killedAfter: number | undefined) {
      changesLeft = killedAfter ?? Number.POSITIVE_INFINITY;
      while (changesLeft >= 0 && (await site.job.step(site.signal)) === 'busy');
      changesLeft = Number.POSITIVE_INFINITY;
      return await site.work();
    },
  };
}
type World = Awaited<ReturnType<typeof openWorld>>;

async function change({ site, disk, random }: World, day: number): Promise<void> {
  const name = `key-${random.below(12)}`;
  if (random.unit() < 0.25) await remove(site, name);
  else await site.put(name, `day ${day} `.repeat(random.below(60)));
  if (random.unit() < 0.3) await disk.write(random.below(blocks - 3), 1 + random.below(3));
  if (day % 90 === 10) await disk.volumes.snapshot(disk.id, { id: `day-${day}`, name: 'kept' });
}

function damage({ site: { files }, random, unseen }: World, day: number): void {
  const names = [...files.keys()].filter((name) => /(^|\/)data\/|^backups\/|manifest$/.test(name));
  const name = names[random.below(names.length)] ?? '';
  const bytes = files.get(name) ?? assert.fail();
  const how = random.below(4);
  if (unseen.has(name) || (how === 0 && name.startsWith('backups/'))) return;
  unseen.set(name, { bytes, untilDay: day + (how === 0 ? stepDays : scrubDays) });
  if (how === 0) files.delete(name);
  else files.set(name, how === 1 ? bytes.subarray(1) : Buffer.from(bytes).reverse());
}

async function stateOf(volumes: World['disk']['volumes'], id: string) {
  const kept = (await volumes.listSnapshots(id)).filter(({ name }) => name === 'kept');
  const snapshots: string[] = [];
  for (const one of kept) snapshots.push(await contentOf(volumes, id, one.id));
  return { volume: await contentOf(volumes, id), snapshots: snapshots.sort() };
}

/** Another cloud reads all of them, apart from damage that the scrub need not know yet. */
async function expectSound({ site, unseen }: World, ids: string[], day: number) {
  const files = new Map(site.files);
  for (const [name, { bytes, untilDay }] of unseen) if (day < untilDay) files.set(name, bytes);
  const [reader, { volumes }] = [openSite({ files, seed: 4 }), await emptyCloud()];
  const adapter = adapterOf({ volumes });
  Object.assign(reader.parts, { volumes: adapter });
  for (const id of ids) {
    const proof = await reader.call('backup-verify', { repository: testAccess, id, isFull: true });
    expect(proof.damage.examples, `backup ${id} on day ${day}`).toEqual([]);
  }
  return { files, reader, volumes, adapter };
}

async function expectRestored(world: World, id: string, day: number) {
  const { site, disk, models } = world;
  const { files, reader, volumes, adapter } = await expectSound(world, [id], day);
  const repository = openRepository(reader.parts, testAccess);
  const index = new IndexReader(repository, (await readManifest(repository, id)).branches);
  for await (const volume of volumesOf(index, (failure) => assert.fail(failure.message)))
    await adapter.restore({ store: repository.volumeStore(), signal: site.signal }, volume);
  const objects = await (await restored({ ...site, files }, id)).read();
  expect({ objects, ...(await stateOf(volumes, disk.id)) }).toEqual(models.get(id));
}

test('every backup that is listed as good restores, through a year of kills and damage', async () => {
  const world = await openWorld(Number(process.env.PILEUS_TEST_SEED ?? 1));
  const { site, disk, random, models } = world;
  const seen = { damaged: new Set<string>(), restored: 0 };
  let oldestGood: string | undefined;
  for (let day = 0; day < 365; day += stepDays) {
    await disk.clock.advance(1);
    await change(world, day);
    if (day > 0 && day < lastDamageDay && random.unit() < 0.2) damage(world, day);
    const { protection } = await world.work(random.unit() < 0.3 ? random.below(16) : undefined);
    expect(protection?.errors, `day ${day}`).toEqual([]);
    const backups = await site.call('backup-list', {});
    const [oldest = assert.fail()] = backups;
    if (oldestGood !== undefined)
      expect(seen.damaged, `the oldest on day ${day}`).not.toContain(oldest.id);
    oldestGood = oldest.isDamaged ? undefined : oldest.id;
    for (const { id, isDamaged } of backups) {
      if (isDamaged) seen.damaged.add(id);
      if (!models.has(id))
        models.set(id, { objects: await site.read(), ...(await stateOf(disk.volumes, disk.id)) });
    }
    const good = backups.flatMap(({ id, isDamaged }) => (isDamaged ? [] : id));
    if ([...world.unseen.values()].some(({ untilDay }) => untilDay === day))
      await expectSound(world, good, day);
    const chosen = day % 12 === 4 ? good[random.below(Math.min(good.length, 4))] : undefined;
    if (chosen) await expectRestored(world, chosen, day).then(() => seen.restored++);
    site.skip(stepDays * dayMs);
  }
  expect(await site.work()).toMatchObject({ problems: [], notes: [] });
  expect((await site.call('backup-list', {})).length).toBeLessThan(keepDays / everyDays + 3);
  expect(Math.min(seen.damaged.size, seen.restored)).toBeGreaterThan(10);
}, 900_000);
