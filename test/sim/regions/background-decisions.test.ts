/** Lifecycle rules and expiry during a cut, step by step, between two simulated regions. */
// @slow

import { expect, test } from 'vitest';
import {
  type BackgroundWork,
  defaultsOf,
  Failure,
  isFailure,
  messageOf,
  noObservers,
} from '#common';
import { type DeleteOptions, type ObjectInfo, regionsOf, tagsField } from '#objects';
import { s3Settings } from '#proxy';
import { updateNamed } from '../../../objects/testing/update-named.ts';
import { lifecycleDocument } from '../../../proxy/s3/config/lifecycle.ts';
import { lifecycleWork } from '../../../proxy/s3/lifecycle/lifecycle-job.ts';
import { silentNotifier } from '../../../proxy/s3/notify/notifier.ts';
import { Expirer, queueExpiry } from '../../../proxy/swift/objects/expirer.ts';
import '../../../quorum/feed/quorum-feed.ts';
import '../../../replicator/feed/follower-election.ts';
import { drive } from '../simulation/drive.ts';
import { settle } from './checks.ts';
import { heal } from './faults.ts';
import { account } from './history.ts';
import type { Region } from './region.ts';
import { type Call, RegionsWorld, silenceMsMax } from './regions-world.ts';

const dayS = 20;
const rule = (id: string, filter: string, actions: string) =>
  `<Rule><ID>${id}</ID><Status>Enabled</Status><Filter>${filter}</Filter>${actions}</Rule>`;
const rules = [
  rule('a', '<Tag><Key>due</Key><Value>1</Value></Tag>', '<Expiration><Days>1</Days></Expiration>'),
  rule(
    'b',
    '',
    '<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>' +
      '<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>' +
      '<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>',
  ),
].join('');

/** The clients and workers of one region, for the bucket `b`. */
function siteOf(world: RegionsWorld, region: Region) {
  const member = region.member(region.sender);
  const { objects, containers, uploads } = member.objects;
  const parts = {
    ...member,
    log: world.logOf(region.name),
    observers: noObservers,
    notifier: silentNotifier,
  };
  const settings = { ...defaultsOf(s3Settings), lifecycleDayS: dayS };
  const lifecycle = lifecycleWork({ ...parts, settings });
  const open = () => containers.open(account, 'b');
  const ref = async (name: string) => ({ container: await open(), name });
  const finish = async (work: BackgroundWork) => {
    while ((await work.step(new AbortController().signal)) === 'busy');
  };
  return {
    member,
    lifecycle,
    work: () => Promise.all([lifecycle, new Expirer(parts)].map(finish)),
    put: async (name: string, body: string, fields: Partial<ObjectInfo> = {}) => {
      const address = { account, container: 'b', object: name };
      if (fields.deleteAtS) await queueExpiry(member, address, fields.deleteAtS, { frees: false });
      return (await objects.put({ ...(await ref(name)), ...fields, body: Buffer.from(body) })).info;
    },
    /** Removes the tags and the expiry time. */
    spare: async (name: string) =>
      objects.update(await ref(name), () => ({}), { keepModified: true }),
    touch: async (name: string) =>
      objects.update(await ref(name), (info) => ({ ...info, metadata: { at: region.name } }), {
        keepModified: true,
      }),
    delete: async (name: string, options?: DeleteOptions) =>
      objects.delete(await ref(name), options),
    head: async (name: string) => objects.head(await ref(name)),
    rollBack: async (name: string, versionId = '') =>
      objects.restore(await ref(name), { versionId }),
    /** What a restore would do to each name. */
    planRestore: async (atMs: number, mode: 'revert' | 'undelete' = 'revert') => {
      const plan: Record<string, string> = {};
      const scope = { prefix: '', mode, atMs };
      for await (const page of member.objects.restores.preview(await open(), scope, '')) {
        for (const { name, action } of page.changes) plan[name] = action;
        for (const { name } of page.unrestorable) plan[name] = 'report';
      }
      return plan;
    },
    startUpload: async () => uploads.create(await ref('upload'), {}),
    uploads: async () => (await uploads.list(await open(), { limit: 9 })).entries.length,
    versions: async () =>
      (await containers.listVersions(await open(), { limit: 99 })).entries.length,
    sizes: async () => {
      const { entries } = await containers.list(await open(), { limit: 99 });
      return Object.fromEntries(entries.flatMap((one) => (one.name ? [[one.name, one.size]] : [])));
    },
  };
}

type Site = ReturnType<typeof siteOf>;

interface Scene {
  readonly world: RegionsWorld;
  /** The home. */
  readonly paris: Site;
  readonly oslo: Site;
  /** An expiry time one lifecycle day from now. */
  readonly deleteAtS: number;
  cut(): Promise<void>;
  reconnect(): Promise<void>;
  /** Lets a day pass, and runs the workers. */
  passDay(...sites: Site[]): Promise<void>;
}

async function inRegions(versioning: string | undefined, run: (scene: Scene) => Promise<void>) {
  const world = new RegionsWorld({ seed: 1, size: 2, onEvent: undefined });
  const [home, other] = world.regions;
  if (home === undefined || other === undefined) throw new RangeError('two regions are needed');
  for (const region of world.regions) await region.createRecord();
  const play = async () => {
    await world.start();
    const [paris, oslo] = [siteOf(world, home), siteOf(world, other)];
    await paris.member.buckets.policies.add({ name: 'all', regions: [home.name, other.name] });
    const system = { [lifecycleDocument.field]: rules, ...(versioning && { versioning }) };
    await paris.member.objects.containers.create({ account, name: 'b', system, policy: 'all' });
    await settle(world);
    await Promise.all([paris.work(), oslo.work()]);
    await run({
      world,
      paris,
      oslo,
      deleteAtS: Math.floor(world.time.nowUs() / 1e6) + dayS + 10,
      cut: async () => {
        await settle(world);
        world.cut(home, other);
        await world.time.sleep(silenceMsMax);
      },
      reconnect: async () => {
        heal(world);
        await settle(world);
      },
      passDay: async (...sites) => {
        await world.time.sleep(1_000);
        await world.skip(dayS * 1000 + 5_000);
        await world.time.sleep(3_000);
        for (const site of sites) await site.work();
      },
    });
  };
  await drive(world.time, world, play()).finally(() => world.stop());
  expect(world.violations).toEqual([]);
}

const due = { system: { [tagsField]: 'due=1' } };

test.each([undefined, 'enabled', 'suspended'])(
  'rules and expiry remove no write that they have not seen (versioning: %s)',
  (versioning) =>
    inRegions(versioning, async ({ paris, oslo, deleteAtS, cut, reconnect, passDay }) => {
      for (const name of ['rewritten', 'spared', 'left', 'updated']) {
        await paris.put(`rule-${name}`, '1', due);
        await paris.put(`expiry-${name}`, '1', { deleteAtS });
      }
      await cut();
      for (const by of ['rule', 'expiry']) {
        await oslo.put(`${by}-rewritten`, '22');
        await oslo.spare(`${by}-spared`);
        await oslo.spare(`${by}-updated`);
        await paris.touch(`${by}-updated`);
      }
      for (let days = 0; days < 3; days++) await passDay(paris, oslo);
      expect(await paris.sizes()).toEqual({ 'expiry-updated': 1, 'rule-updated': 1 });
      expect(messageOf(paris.lifecycle.lastError)).toContain('while region oslo is unreachable');
      expect(await oslo.sizes()).not.toHaveProperty('expiry-left');
      await reconnect();
      for (let days = 0; days < 3; days++) await passDay(paris, oslo);
      await reconnect();
      for (const site of [paris, oslo]) {
        expect(await site.sizes()).toEqual({
          ...{ 'expiry-rewritten': 2, 'expiry-spared': 1, 'expiry-updated': 1 },
          ...{ 'rule-rewritten': 2, 'rule-spared': 1, 'rule-updated': 1 },
        });
        expect((await site.head('expiry-updated')).metadata).toEqual({ at: 'paris' });
        expect(await site.versions()).toBe(6);
      }
    }),
);

test('a version that an update brings back stays deleted or hidden if a client wanted that', () =>
  inRegions('enabled', async ({ paris, oslo, deleteAtS, cut, reconnect, passDay }) => {
    await paris.put('hidden', '1');
    const { versionId = '' } = await paris.put('deleted', '1', due);
    await paris.put('expiring', '1', { deleteAtS });
    await cut();
    await paris.delete('hidden');
    for (const name of ['hidden', 'deleted', 'expiring']) await oslo.touch(name);
    for (let days = 0; days < 4; days++) await passDay(paris);
    await paris.delete('deleted', { versionId });
    await reconnect();
    // The update has withdrawn the marker, and the version has its expiry time again.
    for (const site of [paris, oslo]) expect(await site.sizes()).toEqual({ expiring: 1 });
    await passDay(paris);
    await reconnect();
    for (const site of [paris, oslo]) expect(await site.sizes()).toEqual({});
  }));

test('a region keeps an expired version until it has the marker, above which it then writes', () =>
  inRegions('suspended', async ({ world, paris, oslo, cut, reconnect, passDay }) => {
    world.regions[1]?.setSkew(-3_600e6);
    await paris.put('k', '1', due);
    await cut();
    await passDay(paris);
    const loseMarker = ({ method, args }: Call) => {
      if (method === 'merge' && args.includes('by-rule'))
        throw new Failure('unreachable', 'connection-lost', 'The call was lost');
    };
    world.callListeners.push(loseMarker);
    heal(world);
    await world.time.sleep(15_000);
    // This offers the version to the home, which answers with its deletion.
    await expect(oslo.delete('k', { conditions: { ifMatch: ['other'] } })).rejects.toThrow();
    await oslo.put('k', '22');
    world.callListeners.pop();
    await reconnect();
    for (const site of [paris, oslo]) expect(await site.sizes()).toEqual({ k: 2 });
  }));

test('full devices take a marker from another region only if it hides an object', () =>
  inRegions('enabled', async ({ world, paris, oslo, reconnect }) => {
    await paris.put('k', '1');
    await reconnect();
    for (const device of world.regions[1]?.devices ?? []) device.setState('full');
    for (const name of ['k', 'absent']) await paris.delete(name);
    await world.time.sleep(5_000);
    expect([await oslo.sizes(), await oslo.versions()]).toEqual([{}, 2]);
  }));

test('a region that is cut off acts on no settings that the home may have changed', () =>
  inRegions(undefined, async ({ oslo, cut, reconnect, passDay }) => {
    await oslo.startUpload();
    await cut();
    const repeat = (isBinding: boolean) =>
      updateNamed(oslo.member.objects, account, 'b', ({ system }) => ({ system, isBinding })).then(
        () => 'accepted',
        (error: unknown) => isFailure(error) && error.code,
      );
    expect([await repeat(false), await repeat(true)]).toEqual(['accepted', 'region-unreachable']);
    await passDay(oslo);
    expect(await oslo.uploads()).toBe(1);
    await reconnect();
    await oslo.work();
    expect(await oslo.uploads()).toBe(0);
  }));

test('an expiry that nobody has noted is found when a bucket is first followed', () =>
  inRegions(undefined, async ({ paris, deleteAtS, reconnect, passDay }) => {
    const { containers, objects } = paris.member.objects;
    const { container } = await containers.create({ account, name: 'old' });
    await objects.put({ container, name: 'k', body: Buffer.from('1'), deleteAtS });
    await paris.member.buckets.setPolicy(container, 'all');
    await reconnect();
    await passDay(paris);
    const { entries } = await containers.list(await containers.open(account, 'old'), { limit: 9 });
    expect(entries).toEqual([]);
  }));

/** A time between the earlier and the later writes, on every region's clock. */
async function mark({ time }: RegionsWorld): Promise<number> {
  await time.sleep(4_000);
  return time.nowUs() / 1000 - 2_000;
}

test('a restore in any region undoes what a rule has deleted', () =>
  inRegions('enabled', async ({ world, paris, oslo, deleteAtS, reconnect, passDay }) => {
    for (const name of ['deleted', 'rewritten']) await paris.put(name, '1', due);
    await paris.put('expired', '1', { deleteAtS });
    const beforeMs = await mark(world);
    await passDay();
    await passDay(paris);
    const afterMs = await mark(world);
    await paris.put('rewritten', '22');
    await reconnect();
    for (const site of [paris, oslo]) {
      const plan = { deleted: 'undelete', expired: 'report' };
      expect(await site.planRestore(beforeMs)).toEqual({ ...plan, rewritten: 'revert' });
      expect(await site.planRestore(beforeMs, 'undelete')).toEqual(plan);
      expect(await site.planRestore(afterMs)).toEqual({ rewritten: 'delete' });
    }
  }));

test("a restore deletes no write that has outranked a rule's marker", () =>
  inRegions('enabled', async ({ world, paris, oslo, cut, reconnect, passDay }) => {
    await paris.put('k', '1', due);
    await cut();
    await oslo.put('k', '22');
    await passDay();
    await passDay(paris);
    await reconnect();
    const atMs = await mark(world);
    expect([await paris.versions(), await paris.planRestore(atMs)]).toEqual([3, {}]);
    await passDay();
    await passDay(paris);
    expect([await paris.versions(), await paris.planRestore(atMs)]).toEqual([1, { k: 'report' }]);
  }));

test("the version that Swift's rollback replaces is noncurrent only from then on", () =>
  inRegions('enabled', async ({ world, paris, oslo, reconnect, passDay }) => {
    const { versionId } = await paris.put('k', '1');
    await passDay();
    await passDay();
    await paris.put('k', '22');
    const atMs = await mark(world);
    await paris.rollBack('k', versionId);
    await reconnect();
    const plans = [await paris.planRestore(atMs), await oslo.planRestore(atMs)];
    await paris.work();
    expect([await paris.versions(), ...plans]).toEqual([3, { k: 'revert' }, { k: 'revert' }]);
  }));

test.each(['paris', 'oslo'] as const)(
  'a bucket that becomes internal in %s leaves its regions',
  (at) =>
    inRegions(undefined, async ({ world, paris, oslo }) => {
      const [own, other] = at === 'paris' ? [paris, oslo] : [oslo, paris];
      const open = ({ member }: Site) => member.objects.containers.open(account, 'b');
      const { containers, objects } = own.member.objects;
      await own.put('earlier', '1');
      await settle(world);
      const container = await open(own);
      await containers.makeInternal(container);
      await objects.put({ container, name: 'image', body: Buffer.from('22'), isOwner: true });
      await world.time.sleep(20_000);
      expect(await other.sizes()).toEqual({ earlier: 1 });
      expect(regionsOf(await open(own))).toBeUndefined();
      if (own === paris) expect(regionsOf(await open(other))).toBeUndefined();
      await other.delete('earlier');
      await other.put('image', '333');
      await world.time.sleep(20_000);
      expect(await own.sizes()).toEqual({ earlier: 1, image: 2 });
    }),
);
