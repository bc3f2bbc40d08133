/** What a region has after it was restored from a snapshot, in chosen cases. */
// @slow
// These modules load lazily otherwise, which would take real time.
import { updateNamed } from '../../../objects/testing/update-named.ts';
import '../../../quorum/feed/quorum-feed.ts';
import '../../../replicator/feed/follower-election.ts';
import { expect, test } from 'vitest';
import { Failure, pollUntil } from '#common';
import {
  legalHoldField,
  lockModeField,
  lockUntilField,
  regionsOf,
  tagsField,
  withVersioning,
} from '#objects';
import { drive } from '../simulation/drive.ts';
import { settle } from './checks.ts';
import { containersOf } from './copies.ts';
import { moveLeftovers } from './disasters.ts';
import { heal } from './faults.ts';
import { account } from './history.ts';
import type { Region } from './region.ts';
import { type Call, RegionsWorld, silenceMsMax } from './regions-world.ts';

const hourMs = 3_600_000;

class Site {
  readonly region: Region;
  private readonly world: RegionsWorld;

  constructor(world: RegionsWorld, index: number) {
    const region = world.regions[index];
    if (region === undefined) throw new RangeError(`there is no region ${index}`);
    this.world = world;
    this.region = region;
  }

  get member() {
    return this.region.member(0);
  }

  open(bucket: string) {
    this.member.objects.containers.forget();
    return this.member.objects.containers.open(account, bucket);
  }

  async create(name: string, policy = 'all', system = {}): Promise<void> {
    await this.member.objects.containers.create({ account, name, policy, system });
  }

  async put(bucket: string, name: string, conditions?: { ifNoneMatch: string[] }) {
    const ref = { container: await this.open(bucket), name, ...(conditions && { conditions }) };
    return (await this.member.objects.objects.put({ ...ref, body: Buffer.from(name) })).info;
  }

  async delete(bucket: string, name: string, options = {}): Promise<void> {
    await this.member.objects.objects.delete({ container: await this.open(bucket), name }, options);
  }

  /** As S3 does, it keeps the modification time. */
  async tag(bucket: string, name: string, tags: string): Promise<void> {
    await this.member.objects.objects.update(
      { container: await this.open(bucket), name },
      (info) => ({ ...info, system: { ...info.system, [tagsField]: tags } }),
      { keepModified: true },
    );
  }

  async tagsOf(bucket: string, name: string): Promise<string | undefined> {
    const ref = { container: await this.open(bucket), name };
    return (await this.member.objects.objects.head(ref)).system[tagsField];
  }

  async setMetadata(bucket: string, fields: Record<string, string>): Promise<void> {
    await updateNamed(this.member.objects, account, bucket, ({ metadata }) => ({
      metadata: { ...metadata, ...fields },
    }));
  }

  async apply(bucket: string, policy: string): Promise<void> {
    await this.member.buckets.setPolicy(await this.open(bucket), policy);
  }

  /** The name of each version, by bucket. */
  async contents(): Promise<Record<string, unknown[]>> {
    const { containers } = this.member.objects;
    const contents: Record<string, unknown[]> = {};
    for (const container of await containersOf(this.region)) {
      const { entries } = await containers.listVersions(container, { limit: 100 });
      contents[container.name] = entries.map(({ name }) => name);
    }
    return contents;
  }

  async snapshot(): Promise<void> {
    await settle(this.world);
    this.region.takeSnapshot();
  }

  /** The region starts cut off, so it does not notice the rollback until `reconnect`. */
  async rollBack(): Promise<void> {
    const { world, region } = this;
    await settle(world);
    region.stop();
    for (const other of world.regions) world.cut(region, other);
    await world.time.sleep(silenceMsMax);
    await region.restore(world.pick(region.snapshots));
  }

  async reconnect(): Promise<void> {
    heal(this.world);
    await this.world.time.sleep(30_000);
    await settle(this.world);
  }
}

async function scenario(
  size: number,
  play: (paris: Site, oslo: Site, world: RegionsWorld) => Promise<void>,
): Promise<void> {
  const world = new RegionsWorld({ seed: 1, size, onEvent: undefined });
  for (const region of world.regions) await region.createRecord();
  const run = async () => {
    await world.start();
    const paris = new Site(world, 0);
    const regions = world.regions.map(({ name }) => name);
    await paris.member.buckets.policies.add({ name: 'all', regions });
    await play(paris, new Site(world, 1), world);
  };
  await drive(world.time, world, run()).finally(() => world.stop());
  expect(world.violations).toEqual([]);
}

async function purge(world: RegionsWorld): Promise<void> {
  for (let round = 0; round < 3; round++) {
    await settle(world);
    await world.skip(2 * hourMs);
  }
  await settle(world);
}

test('purged deletions stay deleted and new writes survive, although the clock is slow', () =>
  scenario(3, async (paris, oslo, world) => {
    oslo.region.setSkew(40 * 24 * hourMs * 1000);
    await paris.create('plain');
    await paris.create('versioned', 'all', withVersioning({}, 'enabled'));
    await paris.put('plain', 'deleted-own');
    await oslo.put('plain', 'deleted-foreign');
    const { versionId } = await paris.put('versioned', 'a');
    await paris.snapshot();
    for (const name of ['deleted-own', 'deleted-foreign']) await oslo.delete('plain', name);
    await oslo.delete('versioned', 'a', { versionId });
    await paris.put('plain', 'lost');
    await purge(world);
    const records = (await oslo.region.rows()).filter(({ key }) => key.table === 'object-deletion');
    expect(records.filter(({ deleted }) => !deleted)).toEqual([]);
    await paris.rollBack();
    await paris.put('plain', 'new');
    await paris.put('versioned', 'a');
    await paris.reconnect();
    for (const site of [paris, oslo, new Site(world, 2)])
      expect(await site.contents()).toEqual({ plain: ['lost', 'new'], versioned: ['a'] });
  }));

test.each([
  ['the home', true],
  ['another region', false],
])('%s gets the buckets that exist now', (_, isHome) =>
  scenario(2, async (paris, oslo) => {
    const restored = isHome ? paris : oslo;
    const ending = ['deleted', 'written', 'reused'];
    for (const name of [...ending, 'left']) await paris.create(name);
    await paris.create('converted', 'default');
    for (const name of [...ending, 'left', 'converted']) await paris.put(name, 'old');
    await paris.put('converted', 'deleted');
    await restored.snapshot();
    await paris.delete('converted', 'deleted');
    for (const name of ending) {
      await paris.delete(name, 'old');
      await paris.member.objects.containers.delete(account, name);
    }
    await paris.apply('left', 'default');
    await paris.apply('converted', 'all');
    for (const name of ['created', 'reused']) await paris.create(name);
    for (const name of ['created', 'reused', 'converted']) await restored.put(name, 'lost');
    await restored.rollBack();
    await restored.put('written', 'new');
    await restored.reconnect();
    const shared = { created: ['lost'], reused: ['lost'], converted: ['lost', 'old'] };
    const written = { written: ['new'] };
    expect(await paris.contents()).toEqual({ ...shared, left: ['old'], ...(isHome && written) });
    expect(await oslo.contents()).toEqual({ ...shared, ...(!isHome && written) });
    expect(regionsOf(await restored.open('written'))).toBeUndefined();
  }),
);

test('purged deletions stay deleted if both regions are rolled back in turn', () =>
  scenario(2, async (paris, oslo, world) => {
    await paris.create('b');
    await paris.snapshot();
    await oslo.put('b', 'deleted');
    await oslo.snapshot();
    await oslo.delete('b', 'deleted');
    await purge(world);
    for (const site of [paris, oslo]) {
      await site.rollBack();
      await site.reconnect();
      await world.time.sleep(40_000);
    }
    expect([await paris.contents(), await oslo.contents()]).toEqual([{ b: [] }, { b: [] }]);
  }));

test('creating a lost bucket during the refill returns its copy', () =>
  scenario(2, async (paris, oslo, world) => {
    await oslo.snapshot();
    await paris.create('b');
    await paris.put('b', 'old');
    await oslo.rollBack();
    heal(world);
    const { regions } = oslo.member.link;
    const polling = { clock: world.time, everyMs: 1, limitMs: 30_000 };
    await pollUntil(polling, () => regions.isStale() && regions.isReachable('paris'));
    expect(await oslo.contents()).toEqual({});
    await oslo.create('b', 'default');
    await oslo.put('b', 'new');
    await oslo.reconnect();
    for (const site of [paris, oslo]) expect(await site.contents()).toEqual({ b: ['new', 'old'] });
  }));

test.each([
  ['the home', true],
  ['another region', false],
])('a container with the name of a bucket in %s holds up only that bucket', (_, isHome) =>
  scenario(2, async (paris, oslo, world) => {
    const [restored, peer] = isHome ? [paris, oslo] : [oslo, paris];
    const { time: clock } = world;
    await restored.snapshot();
    for (const name of ['b', 'other']) await paris.create(name);
    for (const name of ['b', 'other']) await restored.put(name, 'lost');
    await restored.rollBack();
    await restored.create('b', 'default');
    await restored.put('b', 'new');
    heal(world);
    await clock.sleep(45_000);
    expect(restored.member.link.regions.isStale()).toBe(false);
    expect(await restored.contents()).toEqual({ b: ['new'], other: ['lost'] });
    const lags = await peer.region.member(peer.region.sender).buckets.lags();
    expect(lags.filter(({ unknown }) => unknown !== undefined)).toMatchObject([
      { name: `${account}/b`, unknown: expect.stringContaining('Save its objects and delete it') },
    ]);

    await moveLeftovers(world);
    const hasCopy = async () => 'b' in (await restored.contents());
    await pollUntil({ clock, everyMs: 200, limitMs: 90_000 }, hasCopy);
    await expect(restored.put('b', 'lost', { ifNoneMatch: ['*'] })).rejects.toThrow();
    await settle(world);
    for (const site of [paris, oslo])
      expect(await site.contents()).toEqual({ b: ['lost', 'new'], other: ['lost'] });
    await oslo.put('b', 'free', { ifNoneMatch: ['*'] });
  }),
);

test('a copy that is created after the refill takes no object for deleted', () =>
  scenario(2, async (paris, oslo, world) => {
    await oslo.snapshot();
    await paris.create('b', 'default');
    await paris.put('b', 'unstamped');
    await paris.apply('b', 'all');
    await paris.snapshot();
    await oslo.rollBack();
    await oslo.create('b', 'default');
    heal(world);
    await world.time.sleep(45_000);
    paris.region.stop();
    await oslo.member.objects.containers.delete(account, 'b');
    await world.time.sleep(silenceMsMax);
    await paris.region.restore(world.pick(paris.region.snapshots));
    await paris.reconnect();
    for (const site of [paris, oslo]) expect(await site.contents()).toEqual({ b: ['unstamped'] });
  }));

test('a home that has not noticed its rollback shortens no retention', () =>
  scenario(2, async (paris, oslo) => {
    await paris.create('b', 'all', withVersioning({}, 'enabled'));
    const { versionId = '' } = await paris.put('b', 'k');
    const retain = async (until: string) => {
      const lock = { [lockModeField]: 'COMPLIANCE', [lockUntilField]: until };
      await paris.member.objects.objects.update(
        { container: await paris.open('b'), name: 'k' },
        (info) => ({ ...info, system: { ...info.system, ...lock } }),
        { versionId, keepModified: true, changesLock: true },
      );
    };
    await retain('4000000100');
    await paris.snapshot();
    await retain('4000000900');
    await paris.rollBack();
    for (const until of ['4000000200', '4000000300']) await retain(until);
    await paris.reconnect();
    for (const site of [paris, oslo]) {
      const ref = { container: await site.open('b'), name: 'k' };
      const { system } = await site.member.objects.objects.head(ref);
      expect(system[lockUntilField]).toBe('4000000900');
    }
  }));

test('a version under compliance retention returns to a home that has deleted it unaware', () =>
  scenario(2, async (paris, oslo) => {
    await paris.create('b', 'all', withVersioning({}, 'enabled'));
    const { versionId = '' } = await paris.put('b', 'k');
    await paris.snapshot();
    const lock = { [lockModeField]: 'COMPLIANCE', [lockUntilField]: '4000000900' };
    await paris.member.objects.objects.update(
      { container: await paris.open('b'), name: 'k' },
      (info) => ({ ...info, system: { ...info.system, ...lock } }),
      { versionId, keepModified: true, changesLock: true },
    );
    await paris.rollBack();
    const atHome = { container: await paris.open('b'), name: 'k' };
    expect(await paris.member.objects.objects.delete(atHome, { versionId })).toMatchObject({
      existed: true,
    });
    await paris.reconnect();
    for (const site of [paris, oslo]) {
      const ref = { container: await site.open('b'), name: 'k' };
      expect((await site.member.objects.objects.head(ref, { versionId })).system).toMatchObject(
        lock,
      );
    }
  }));

test('a home regains the updates that it took before the bucket had copies', () =>
  scenario(2, async (paris, oslo, world) => {
    await paris.create('b');
    await paris.put('b', 'stamped');
    await paris.apply('b', 'default');
    const isOrdinary = async () => regionsOf(await paris.open('b')) === undefined;
    await pollUntil({ clock: world.time, everyMs: 5_000, limitMs: 600_000 }, isOrdinary);
    await paris.put('b', 'unstamped');
    await paris.snapshot();
    const names = ['stamped', 'unstamped'];
    for (const name of names) await paris.tag('b', name, 'a=1');
    await paris.apply('b', 'all');
    await paris.rollBack();
    await paris.reconnect();
    for (const site of [paris, oslo])
      for (const name of names) expect(await site.tagsOf('b', name)).toBe('a=1');
  }));

test('an offer from before the rollback of its sender is refused after it', () =>
  scenario(2, async (paris, oslo, world) => {
    await paris.create('b');
    await paris.snapshot();
    const offers: Call[] = [];
    world.callListeners.push((call) => {
      if (call.method !== 'merge' || !call.args.includes('lost')) return;
      offers.push(call);
      throw new Failure('unreachable', 'connection-lost', 'The call is held up');
    });
    await paris.put('b', 'lost');
    await world.time.sleep(15_000);
    paris.region.stop();
    await world.time.sleep(silenceMsMax);
    world.callListeners.pop();
    await paris.region.restore(world.pick(paris.region.snapshots));
    await paris.reconnect();
    expect(offers).not.toEqual([]);
    for (const offer of offers) await world.deliver(offer);
    await settle(world);
    expect([await paris.contents(), await oslo.contents()]).toEqual([{ b: [] }, { b: [] }]);
  }));

test('a home merges its lost settings with later ones of the same revision', () =>
  scenario(2, async (paris, oslo) => {
    await paris.create('b');
    await paris.snapshot();
    await paris.setMetadata('b', { lost: '1', both: 'lost' });
    await paris.rollBack();
    await paris.setMetadata('b', { later: '1', both: 'later' });
    await paris.reconnect();
    for (const site of [paris, oslo])
      expect((await site.open('b')).metadata).toEqual({ lost: '1', later: '1', both: 'later' });
  }));

test('a home decides nothing without the peer that has its lost writes', () =>
  scenario(3, async (paris, oslo, world) => {
    await paris.create('b');
    await paris.snapshot();
    await paris.put('b', 'lock', { ifNoneMatch: ['*'] });
    await paris.rollBack();
    heal(world);
    world.cut(paris.region, new Site(world, 2).region);
    await world.time.sleep(30_000);
    const pending = { code: 'region-pending' };
    await expect(paris.put('b', 'free', { ifNoneMatch: ['*'] })).rejects.toMatchObject(pending);
    await expect(paris.setMetadata('b', { a: '1' })).rejects.toMatchObject(pending);
    expect(await paris.contents()).toEqual({ b: ['lock'] });
    await paris.reconnect();
    await expect(oslo.put('b', 'lock', { ifNoneMatch: ['*'] })).rejects.toMatchObject({
      code: 'condition-failed',
    });
  }));

test('a locked version that the home deletes before it has noticed is kept as a conflict', () =>
  scenario(2, async (paris, oslo) => {
    await paris.create('b', 'all', withVersioning({}, 'enabled'));
    const { versionId = '' } = await paris.put('b', 'held');
    await paris.snapshot();
    await paris.member.objects.objects.update(
      { container: await paris.open('b'), name: 'held' },
      (info) => ({ ...info, system: { ...info.system, [legalHoldField]: 'ON' } }),
      { versionId, changesLock: true },
    );
    await paris.rollBack();
    await paris.delete('b', 'held', { versionId });
    await paris.reconnect();
    const page = { prefix: '', limit: 10 };
    const { entries } = await oslo.member.buckets.conflicts({ account, name: 'b' }, page);
    expect(entries).toMatchObject([{ object: 'held' }]);
  }));

test('a conditional write that the home has lost is kept as a conflict where it was sent', () =>
  scenario(3, async (paris, oslo, world) => {
    const rome = new Site(world, 2);
    await paris.create('b');
    await paris.snapshot();
    for (const other of [paris, oslo]) world.cut(rome.region, other.region);
    await oslo.put('b', 'k', { ifNoneMatch: ['*'] });
    paris.region.stop();
    await world.time.sleep(silenceMsMax);
    await rome.put('b', 'k');
    world.cut(paris.region, oslo.region);
    await paris.region.restore(world.pick(paris.region.snapshots));
    for (const link of ['oslo rome', 'rome oslo']) world.network.cuts.delete(link);
    await world.time.sleep(30_000);
    await paris.reconnect();
    const page = { prefix: '', limit: 10 };
    const { entries } = await oslo.member.buckets.conflicts({ account, name: 'b' }, page);
    expect(entries).toMatchObject([{ object: 'k' }]);
  }));

test('a copy is erased only after the home has regained what it wrote itself', () =>
  scenario(2, async (paris, oslo) => {
    await paris.create('b');
    await paris.snapshot();
    await paris.put('b', 'lost');
    await paris.rollBack();
    await paris.apply('b', 'default');
    await paris.reconnect();
    expect([await paris.contents(), await oslo.contents()]).toEqual([{ b: ['lost'] }, {}]);
  }));

test('a copy that had left returns only if the restored home was given its policy again', () =>
  scenario(2, async (paris, oslo) => {
    const names = ['again', 'left'];
    for (const name of names) await paris.create(name);
    await paris.put('again', 'k');
    await paris.snapshot();
    for (const name of names) await paris.apply(name, 'default');
    await paris.rollBack();
    await paris.apply('again', 'all');
    await paris.reconnect();
    expect(await oslo.contents()).toEqual({ again: ['k'] });
    expect(regionsOf(await paris.open('left'))).toMatchObject({ policy: 'default', missing: [] });
  }));

test('the daily comparison restores a row that its writer has lost, and shows a failure', () =>
  scenario(2, async (paris, oslo, world) => {
    await paris.create('b');
    await paris.put('b', 'lost');
    await settle(world);
    const { tables } = paris.member.objects.internals.context;
    const row = { table: 'object', partition: (await paris.open('b')).id, sort: 'lost' };
    await tables.delete(row);
    await world.skip(25 * hourMs);
    await settle(world);
    expect(await paris.contents()).toEqual({ b: ['lost'] });

    const damaged = { ...row, sort: 'damaged' };
    await tables.put(damaged, { meta: Buffer.from('no row'), bytes: 0, body: Buffer.alloc(0) });
    const { buckets } = oslo.region.member(oslo.region.sender);
    const run = { signal: new AbortController().signal, progress: () => {} };
    await oslo.put('b', 'a');
    const [result] = await buckets.comparisons.compare({ region: 'paris', name: 'b' }, run);
    expect(result?.error).toContain('cannot be decoded');
    expect((await buckets.lags())[0]?.unknown).toContain('cannot be decoded');
    await tables.delete(damaged);
    await settle(world);
  }));
