/**
 * Volume mirrors between two regions. `PILEUS_TEST_SEED` varies the order of events, and
 * `PILEUS_TEST_ROUNDS` the number of random failovers.
 */
// @slow
import { expect, test } from 'vitest';
import { Failure, seededRandom } from '#common';
import { casesOf } from '#common/testing/cases';
import type { MirrorNetwork, MirrorRegion } from './mirror-region.ts';
import { createVolume, failOver, filled, seed, withTwoRegions } from './mirror-scene.ts';

const rounds = Number(process.env.PILEUS_TEST_ROUNDS ?? casesOf({ usual: 2, all: 4 }));
const [mib, gib] = [2 ** 20, 2 ** 30];

let network: MirrorNetwork;
let paris: MirrorRegion;
let oslo: MirrorRegion;
let typeId: string;

/** Declares a test with two new regions, on virtual time. */
function scenario(title: string, run: () => Promise<void>): void {
  test(title, () =>
    withTwoRegions((scene) => {
      ({ network, paris, oslo, typeId } = scene);
      return run();
    }),
  );
}

const create = (more: object = {}): Promise<string> => createVolume(paris, more);
const usedGib = async (at: MirrorRegion) =>
  (await at.ok('GET', '/limits')).limits.absolute.totalGigabytesUsed;

scenario(
  'an encrypted volume is mirrored, extended, handed over without loss, and deleted in both regions',
  async () => {
    const encryption = { provider: 'luks', control_location: 'back-end' };
    await paris.ok('POST', `/types/${typeId}/encryption`, { encryption });
    const id = await create();
    await paris.write(id, 0, filled(1));
    await paris.synced();
    expect([await paris.stateOf(id), await oslo.stateOf(id)]).toEqual([
      'available enabled',
      'maintenance enabled',
    ]);
    for (const refused of [
      await oslo.call('DELETE', `/volumes/${id}?force=true`),
      await oslo.call('POST', '/attachments', { attachment: { volume_uuid: id } }),
      await oslo.call('POST', '/snapshots', { snapshot: { volume_id: id, force: true } }),
      await oslo.call('POST', '/backups', { backup: { volume_id: id, force: true } }),
      await oslo.call('POST', `/volumes/${id}/action`, { 'os-extend': { new_size: 3 } }),
      await failOver(oslo, 'rome'),
    ])
      expect(refused.status, refused.text).toBe(400);

    await paris.ok('POST', `/volumes/${id}/action`, { 'os-extend': { new_size: 2 } });
    await paris.write(id, gib + mib, filled(2));
    await failOver(paris, 'oslo');
    await paris.reaches(id, 'maintenance failed-over');
    expect(await oslo.stateOf(id)).toBe('available failed-over');
    expect(await oslo.read(id, [0, gib + mib])).toEqual([1, 2]);
    expect([...oslo.remains.keys]).toEqual([(await oslo.volumes.get(id)).encryption?.keyId]);
    expect(await usedGib(oslo)).toBe(2);

    await oslo.ok('DELETE', `/volumes/${id}`);
    await paris.reaches(id, 'missing');
    for (const region of [paris, oslo]) {
      expect([await usedGib(region), region.remains.keys.size]).toEqual([0, 0]);
      const blobs = await network.reach(
        () => region.store.contents.size,
        (count) => count === 0,
      );
      expect(blobs).toBe(0);
    }
  },
);

scenario(
  'a forced failover keeps the divergent writes, and the failback sends only the difference',
  async () => {
    const id = await create();
    await paris.write(id, 0, filled(1, mib));
    await paris.synced();
    await paris.ok('POST', '/attachments', {
      attachment: { volume_uuid: id, connector: { host: 'h' } },
    });
    network.isCut = true;
    await paris.write(id, 0, filled(2));
    expect((await failOver(paris, 'oslo')).status).toBe(503);
    expect((await failOver(oslo, null)).status).toBe(202);
    await oslo.write(id, 8192, filled(3));

    [network.isCut, network.sentBytes] = [false, 0];
    await failOver(paris, 'default');
    await oslo.reaches(id, 'maintenance enabled');
    expect(await paris.stateOf(id)).toBe('available enabled');
    expect(await paris.volumes.listAttachments(id)).toEqual([]);
    expect([await paris.read(id, [0, 8192]), network.sentBytes]).toEqual([[1, 3], 4096]);
    const { snapshots } = await paris.ok('GET', '/snapshots');
    expect(snapshots).toMatchObject([
      { status: 'available', name: expect.stringMatching(/^diverged/) },
    ]);
    expect(await paris.read(id, [0, 8192], snapshots[0].id)).toEqual([2, 1]);
    expect((await oslo.ok('GET', '/snapshots')).snapshots).toEqual([]);

    // A copy with snapshots outlives its primary.
    await failOver(oslo, 'oslo');
    await paris.reaches(id, 'maintenance failed-over');
    await oslo.ok('POST', `/volumes/${id}/action`, { 'os-retype': { new_type: '__DEFAULT__' } });
    for (const region of [paris, oslo]) await region.reaches(id, 'available disabled');
  },
);

scenario('only the primary is writable, also for clients without an attachment', async () => {
  const id = await create();
  await paris.synced();
  const writer = await paris.connect(id);
  expect([writer.readOnly, (await oslo.connect(id)).readOnly]).toEqual([false, true]);
  await failOver(paris, 'oslo');
  await paris.reaches(id, 'maintenance failed-over');
  expect([writer.isCut, await paris.volumes.writers(id)]).toEqual([true, []]);
  expect([(await paris.connect(id)).readOnly, (await oslo.connect(id)).readOnly]).toEqual([
    true,
    false,
  ]);

  // As after a restore of the database.
  await oslo.volumes.reconnect(id);
  await oslo.volumes.releaseWriters(id);
  await oslo.volumes.change(id, { mirror: true });
  await oslo.ok('POST', '/attachments', {
    attachment: { volume_uuid: id, connector: { host: 'h' } },
  });
  expect((await oslo.connect(id)).readOnly).toBe(false);
});

scenario('a failover is not forced because the primary was busy for a moment', async () => {
  const id = await create();
  await paris.synced();
  let requests = 0;
  network.loses = (method) => {
    if (method === 'handOver' && ++requests === 1) throw new Failure('busy', 'starting', 'Busy');
    return requests < 2;
  };
  await paris.write(id, 0, filled(1));
  await failOver(oslo, 'oslo');
  await oslo.reaches(id, 'available failed-over');
  expect(await oslo.read(id, [0])).toEqual([1]);
});

scenario(
  'a volume that is deleted after a forced failover does not return with the old primary',
  async () => {
    const id = await create();
    await paris.synced();
    network.isCut = true;
    await paris.write(id, 0, filled(1));
    await failOver(oslo, 'oslo');
    await oslo.ok('DELETE', `/volumes/${id}`);
    network.isCut = false;
    await paris.reaches(id, 'available disabled');
    expect([await oslo.stateOf(id), await paris.read(id, [0])]).toEqual(['missing', [1]]);
  },
);

scenario('a mirror that was deleted in the gateway is copied again', async () => {
  const id = await create();
  await paris.write(id, 0, filled(1));
  await paris.synced();
  network.isCut = true;
  await oslo.volumes.delete(id, { cascade: true, force: true });
  network.isCut = false;
  await paris.synced();
  expect(await oslo.read(id, [0])).toEqual([1]);
});

scenario(
  'a revert and a restore reach the mirror, and an incomplete first copy never fails over',
  async () => {
    network.loses = (method) => method === 'commit' || method === 'handOver';
    const id = await create();
    await paris.write(id, 0, filled(1));
    await oslo.reaches(id, 'maintenance enabling');
    await failOver(oslo, 'oslo');
    expect(await oslo.stateOf(id)).toMatch(/^maintenance/);
    network.loses = () => false;

    const { backup } = await paris.ok('POST', '/backups', { backup: { volume_id: id } });
    const { snapshot } = await paris.ok('POST', '/snapshots', { snapshot: { volume_id: id } });
    const undoings = [
      async () => {
        await paris.ok('POST', `/volumes/${id}/action`, { revert: { snapshot_id: snapshot.id } });
        await paris.ok('DELETE', `/snapshots/${snapshot.id}`);
      },
      async () => {
        const [point] = (await paris.ok('GET', `/volumes/${id}/undo-points`)).undo_points;
        await paris.ok('DELETE', `/volumes/${id}/undo-points/${point.id}`);
        await paris.ok('POST', `/backups/${backup.id}/restore`, { restore: { volume_id: id } });
      },
    ];
    for (const undo of undoings) {
      await paris.write(id, 0, filled(2, 8192));
      await paris.synced();
      expect(await oslo.read(id, [0, 4096])).toEqual([2, 2]);
      await undo();
      await paris.synced();
      expect(await oslo.read(id, [0, 4096])).toEqual([1, 0]);
    }
    expect((await oslo.ok('GET', '/snapshots')).snapshots).toEqual([]);
  },
);

scenario(
  `a group fails over to a prefix of its writes that includes what the lag promised (seed ${seed})`,
  async () => {
    const random = seededRandom(seed);
    const { clock } = network.scheduler;
    const group_type = {
      name: 'together',
      group_specs: { consistent_group_replication_enabled: '<is> True' },
    };
    await paris.ok('POST', '/group_types', { group_type });
    const { group } = await paris.ok('POST', '/groups', {
      group: { group_type: 'together', volume_types: ['mirrored'] },
    });
    const act = (at: MirrorRegion, body: object) =>
      at.ok('POST', `/groups/${group.id}/action`, body);
    const ids = [await create({ group_id: group.id }), await create({ group_id: group.id })];
    await act(paris, { enable_replication: {} });
    expect(await act(paris, { list_replication_targets: {} })).toEqual({
      replication_targets: [{ backend_id: 'oslo' }],
    });

    const offsets = [0, mib, 9 * mib, 100 * mib];
    const contentAt = async (at: MirrorRegion) =>
      (await Promise.all(ids.map((id) => at.read(id, offsets)))).flat();
    let [primary, secondary] = [paris, oslo];
    for (let round = 0, word = 0; round < rounds; round++) {
      await primary.synced();
      let content = await contentAt(primary);
      const history = [{ content, atUs: 0 }];
      network.loses = () => random.below(12) === 0;
      for (let step = 20 + random.below(30); step > 0; step--) {
        const slot = random.below(content.length);
        await primary.write(ids[slot >> 2] ?? '', offsets[slot & 3] ?? 0, filled(++word));
        content = content.with(slot, word);
        history.push({ content, atUs: clock.nowUs() });
        await clock.sleep(4);
      }
      // The link breaks in the middle of a round.
      let calls = 1 + random.below(10);
      network.loses = () => (network.isCut ||= --calls === 0);
      expect(await network.reach(() => network.isCut, Boolean)).toBe(true);
      const promisedUs = await primary.syncedUntilUs();
      if (round % 2 === 1) await primary.restart();
      await act(secondary, { failover_replication: { secondary_backend_id: secondary.name } });
      const allowed = history.slice(history.findLastIndex(({ atUs }) => atUs < promisedUs));
      expect(allowed.map((state) => state.content)).toContainEqual(await contentAt(secondary));

      [primary, secondary, network.isCut, network.sentBytes] = [secondary, primary, false, 0];
      await primary.synced();
      expect([await contentAt(secondary), network.sentBytes]).toEqual([
        await contentAt(primary),
        0,
      ]);
    }
    await act(primary, { disable_replication: {} });
    for (const id of ids) await secondary.reaches(id, 'missing', 'available disabled');
  },
);

scenario('a group with a writer fails over only if attached volumes are allowed', async () => {
  await paris.ok('POST', '/group_types', {
    group_type: {
      name: 'written',
      group_specs: { consistent_group_replication_enabled: '<is> True' },
    },
  });
  const { group } = await paris.ok('POST', '/groups', {
    group: { group_type: 'written', volume_types: ['mirrored'] },
  });
  const act = (body: object) => paris.ok('POST', `/groups/${group.id}/action`, body);
  const id = await create({ group_id: group.id });
  await act({ enable_replication: {} });
  await paris.synced();
  const writer = await paris.connect(id);
  const request = { secondary_backend_id: 'oslo' };
  await expect(act({ failover_replication: request })).rejects.toThrow('cannot be failed over');
  expect(writer.isCut).toBe(false);
  await act({ failover_replication: { ...request, allow_attached_volume: true } });
  await paris.reaches(id, 'maintenance failed-over');
  expect(writer.isCut).toBe(true);
});

scenario('a mirror stays equal while the cleaners of both regions move its data', async () => {
  const id = await create();
  const random = seededRandom(seed);
  const offsets = Array.from({ length: 128 }, (_, at) => at * 4096);
  const words = offsets.map(() => 0);
  const held = [await paris.volumes.open(id)];
  for (let round = 0, word = 1; round < 6; round++) {
    for (const until = word + 80; word < until; word++) {
      const at = random.below(offsets.length);
      await paris.write(id, at * 4096, filled(word, 4096));
      words[at] = word;
    }
    await paris.synced();
    if (round === 0) held.push(await oslo.volumes.open(id));
    await network.scheduler.clock.sleep(random.below(3000));
    expect(await oslo.read(id, offsets)).toEqual(words);
  }
  for (const { volume, release } of held) {
    expect(volume.stats().rewrittenBytes).toBeGreaterThan(0);
    release();
  }
  await failOver(paris, 'oslo');
  await paris.reaches(id, 'maintenance failed-over');
  expect([await oslo.read(id, offsets), await paris.read(id, offsets)]).toEqual([words, words]);
});
