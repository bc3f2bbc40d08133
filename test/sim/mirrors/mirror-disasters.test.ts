/** Volume mirrors after restored databases, rolled-back machines, damage and lost regions. */
// @slow
import { expect, test } from 'vitest';
import { MirrorRegion } from './mirror-region.ts';
import {
  createVolume,
  failOver,
  filled,
  type MirrorScene,
  snapshotsAt,
  verify,
  withTwoRegions,
} from './mirror-scene.ts';

const [chunk, mib, gib] = [2 ** 16, 2 ** 20, 2 ** 30];

/** `id` is a mirrored volume whose first 256 KiB are ones. */
function scenario(title: string, run: (scene: MirrorScene & { id: string }) => Promise<void>) {
  test(title, () =>
    withTwoRegions(async (scene) => {
      const id = await createVolume(scene.paris);
      await scene.paris.write(id, 0, filled(1, 4 * chunk));
      await scene.paris.synced();
      await run({ ...scene, id });
    }),
  );
}

async function replicate(at: MirrorRegion, id: string, word: number, offset = 0): Promise<void> {
  await at.write(id, offset, filled(word));
  await at.synced();
}

const retype = (at: MirrorRegion, id: string, new_type: string) =>
  at.ok('POST', `/volumes/${id}/action`, { 'os-retype': { new_type } });

const unknownAt = async (at: MirrorRegion) => (await (await at.mirrors()).lag())[0]?.unknown;

scenario('databases that are restored to before a failover keep the roles', async (scene) => {
  const { network, paris, oslo, id } = scene;
  const backups = [await paris.snapshot(), await oslo.snapshot()] as const;
  await failOver(paris, 'oslo');
  await paris.reaches(id, 'maintenance failed-over');
  await replicate(oslo, id, 2);
  network.isCut = true;
  await paris.restoreDatabase(backups[0]);
  await oslo.restoreDatabase(backups[1]);
  await oslo.write(id, 0, filled(3));
  await oslo.reaches(id, 'available failed-over');
  await paris.reaches(id, 'maintenance failed-over');
  [network.isCut, network.sentBytes] = [false, 0];
  await oslo.synced();
  expect([await paris.read(id, [0]), network.sentBytes]).toEqual([[3], 4096]);
  expect([...(await snapshotsAt(paris)), ...(await snapshotsAt(oslo))]).toEqual([]);
});

scenario('a restored database gets back a newer volume with its type and key', async (scene) => {
  const { network, paris, oslo } = scene;
  const backups = [await paris.snapshot(), await oslo.snapshot()] as const;
  const volume_type = { name: 'secret', extra_specs: { replication_enabled: '<is> True' } };
  const type = (await paris.ok('POST', '/types', { volume_type })).volume_type.id;
  const encryption = { provider: 'luks', control_location: 'back-end' };
  await paris.ok('POST', `/types/${type}/encryption`, { encryption });
  const id = await createVolume(paris, { name: 'ledger', volume_type: 'secret' });
  await replicate(paris, id, 2);
  await oslo.restoreDatabase(backups[1]);
  await oslo.reaches(id, 'maintenance enabled');

  network.isCut = true;
  await paris.restoreDatabase(backups[0]);
  const difference = await (await paris.mirrors()).findDifference(id);
  expect(await difference?.repair?.()).toBe('its role is now primary');
  const { volume } = await paris.ok('GET', `/volumes/${id}`);
  expect(volume).toMatchObject({ name: 'ledger', volume_type: 'secret', status: 'available' });
  [network.isCut, network.sentBytes] = [false, 0];
  await replicate(paris, id, 3);
  expect([await oslo.read(id, [0]), network.sentBytes]).toEqual([[3], 4096]);
  for (const at of [paris, oslo])
    expect([...at.remains.keys]).toEqual([(await at.volumes.get(id)).encryption?.keyId]);
});

scenario('a rolled-back secondary gets only what differs, at an unknown lag', async (scene) => {
  const { network, paris, oslo, id } = scene;
  const snapshot = await oslo.snapshot();
  await replicate(paris, id, 2);
  await replicate(paris, id, 3, 900 * mib);
  network.isCut = true;
  await oslo.rollBack(snapshot);
  network.loses = (method) => method === 'compare';
  [network.isCut, network.sentBytes] = [false, 0];
  expect(await network.reach(() => unknownAt(paris), Boolean)).toMatch(/being refilled/);
  await paris.reaches(id, 'available error');
  network.loses = () => false;
  await paris.synced();
  expect([await oslo.read(id, [0, 900 * mib]), network.sentBytes]).toEqual([[2, 3], chunk + 4096]);
  expect([await paris.stateOf(id), await snapshotsAt(oslo)]).toEqual(['available enabled', []]);
});

scenario('a rolled-back primary is refilled, also with volumes that it forgot', async (scene) => {
  const { network, paris, oslo, id } = scene;
  const snapshot = await paris.snapshot();
  const newer = await createVolume(paris);
  for (const volume of [id, newer]) await replicate(paris, volume, 2);
  await paris.rollBack(snapshot);
  await verify(network, true);
  for (const volume of [id, newer]) {
    await paris.reaches(volume, 'available enabled');
    await oslo.reaches(volume, 'maintenance enabled');
    expect(await paris.read(volume, [0])).toEqual([2]);
  }
  expect([...(await snapshotsAt(paris)), ...(await snapshotsAt(oslo))]).toEqual([]);
});

scenario(
  'a rolled-back primary that is in use stays, and its lost writes are kept',
  async (scene) => {
    const { network, paris, oslo, id } = scene;
    const snapshot = await paris.snapshot();
    await paris.ok('POST', `/volumes/${id}/action`, { 'os-extend': { new_size: 2 } });
    await replicate(paris, id, 2, gib);
    const withLostWrites = await oslo.snapshot();
    network.isCut = true;
    await paris.rollBack(snapshot);
    await paris.write(id, 0, filled(3));
    network.isCut = false;
    // A rollback of the secondary removes the snapshot, and brings the lost writes back.
    for (const isRolledBack of [false, true]) {
      if (isRolledBack) await oslo.rollBack(withLostWrites);
      await paris.synced();
      const [kept = '', ...others] = await snapshotsAt(oslo);
      expect([await oslo.read(id, [0, gib], kept), others]).toEqual([[1, 2], []]);
      expect(await oslo.read(id, [0, gib])).toEqual([3, 0]);
      for (const at of [paris, oslo])
        expect(await (await at.mirrors()).problems()).toEqual([expect.stringContaining(kept)]);
    }
    expect(await verify(network)).toBe(0);
    const [message] = (await paris.ok('GET', '/messages')).messages;
    await paris.ok('DELETE', `/messages/${message.id}`);
    expect(await (await paris.mirrors()).problems()).toEqual([]);
  },
);

scenario('of two secondaries, the newer one refills the other', async ({ paris, oslo, id }) => {
  const snapshot = await oslo.snapshot();
  await failOver(paris, 'oslo');
  await paris.reaches(id, 'maintenance failed-over');
  await replicate(oslo, id, 2);
  await oslo.rollBack(snapshot);
  await oslo.reaches(id, 'available failed-over');
  await paris.reaches(id, 'maintenance failed-over');
  expect([await oslo.read(id, [0]), await snapshotsAt(oslo)]).toEqual([[2], []]);
});

scenario('a deleted volume does not return with a rolled-back secondary', async (scene) => {
  const { paris, oslo, id } = scene;
  const snapshot = await oslo.snapshot();
  await paris.ok('DELETE', `/volumes/${id}`);
  await oslo.reaches(id, 'missing');
  await oslo.rollBack(snapshot);
  await oslo.reaches(id, 'missing');
  expect(await paris.stateOf(id)).toBe('missing');
});

scenario('a retype of a rolled-back primary does not delete newer writes', async (scene) => {
  const { network, paris, oslo, id } = scene;
  const snapshot = await paris.snapshot();
  await replicate(paris, id, 2);
  network.isCut = true;
  await paris.rollBack(snapshot);
  await retype(paris, id, '__DEFAULT__');
  network.isCut = false;
  await oslo.reaches(id, 'available disabled');
  expect(await oslo.read(id, [0])).toEqual([2]);

  // Nor does the old primary take the ordinary volume over.
  await paris.rollBack(snapshot);
  await paris.reaches(id, 'available error');
  expect(await unknownAt(paris)).toMatch(/Delete it there/);
  await oslo.ok('DELETE', `/volumes/${id}?cascade=true`);
  await paris.reaches(id, 'available enabled');
});

scenario('a primary that has forgotten its mirror is an error with a remedy', async (scene) => {
  const { paris, oslo } = scene;
  const id = await createVolume(paris, { volume_type: '__DEFAULT__' });
  const snapshot = await paris.snapshot();
  await retype(paris, id, 'mirrored');
  await replicate(paris, id, 2);
  await paris.rollBack(snapshot);
  await oslo.reaches(id, 'maintenance error');
  expect(await unknownAt(oslo)).toMatch(/volume set --type/);
  const difference = await (await oslo.mirrors()).findDifference(id);
  expect(difference?.detail).toMatch(/volume set --type/);
  await retype(paris, id, 'mirrored');
  await oslo.reaches(id, 'maintenance enabled');
  await paris.synced();
  expect(await oslo.read(id, [0], (await snapshotsAt(oslo))[0])).toEqual([2]);
});

scenario('a primary without data is an error that a failover resolves', async (scene) => {
  const { paris, oslo, id } = scene;
  await paris.volumes.delete(id, { cascade: true, force: true });
  await oslo.reaches(id, 'maintenance error');
  expect(await unknownAt(oslo)).toMatch(/failover-host paris@pileus --backend_id oslo/);
  await failOver(oslo, 'oslo');
  await paris.reaches(id, 'maintenance failed-over');
  await oslo.synced();
  expect(await paris.read(id, [0])).toEqual([1]);
});

scenario('a comparison repairs the chunks that differ, and no others', async (scene) => {
  const { network, paris, oslo, id } = scene;
  const verifiedAtUs = async () => (await (await paris.mirrors()).lag())[0]?.verifiedAtUs;
  expect(await network.reach(verifiedAtUs, Boolean)).toBeGreaterThan(0);
  let isDamaged = false;
  network.loses = (method) => method === 'commit' && !isDamaged;
  await paris.write(id, 0, filled(2));
  await network.reach(
    () => oslo.read(id, [0]),
    ([word]) => word === 2,
  );
  for (const offset of [chunk, 500 * mib]) await oslo.write(id, offset, filled(9));
  isDamaged = true;
  await paris.synced();
  network.sentBytes = 0;
  expect([await verify(network), network.sentBytes]).toEqual([2, chunk]);
  expect(await oslo.read(id, [0, chunk, 500 * mib])).toEqual([2, 1, 0]);
  expect([await verify(network), await paris.stateOf(id)]).toEqual([0, 'available enabled']);
});

scenario('a group is refilled as a whole, and is an error while it has one copy', async (scene) => {
  const { network, paris, oslo } = scene;
  const group_specs = { consistent_group_replication_enabled: '<is> True' };
  await paris.ok('POST', '/group_types', { group_type: { name: 'together', group_specs } });
  const { group } = await paris.ok('POST', '/groups', {
    group: { group_type: 'together', volume_types: ['mirrored'] },
  });
  const ids = [await createVolume(paris, { group_id: group.id })];
  await paris.ok('POST', `/groups/${group.id}/action`, { enable_replication: {} });
  await paris.synced();
  const snapshot = await paris.snapshot();
  ids.push(await createVolume(paris, { group_id: group.id }));
  for (const id of ids) await replicate(paris, id, 2);
  await paris.rollBack(snapshot);
  await verify(network, true);
  for (const id of ids) {
    await paris.reaches(id, 'available enabled');
    expect((await paris.ok('GET', `/volumes/${id}`)).volume.group_id).toBe(group.id);
    expect(await paris.read(id, [0])).toEqual([2]);
  }

  const statusAt = async (at: MirrorRegion) =>
    (await at.ok('GET', `/groups/${group.id}`)).group.replication_status;
  await oslo.lose();
  for (const id of ids) await paris.reaches(id, 'available error');
  expect(await statusAt(paris)).toBe('error');
  // Its type names no region, so any will do.
  const lyon = await MirrorRegion.start('lyon', network);
  for (const id of ids) await lyon.reaches(id, 'maintenance enabled');
  await paris.synced();
  expect([await statusAt(paris), await statusAt(lyon)]).toEqual(['enabled', 'enabled']);
});

test.each([
  { name: 'paris', isFailedOver: true },
  { name: 'lyon', isFailedOver: false },
])('a lost region that a type names is replaced by $name', ({ name, isFailedOver }) =>
  withTwoRegions(async ({ network, paris, oslo, typeId }) => {
    const extra_specs = { 'pileus:replication_region': 'oslo' };
    await paris.ok('POST', `/types/${typeId}/extra_specs`, { extra_specs });
    const id = await createVolume(paris);
    await replicate(paris, id, 1);
    await paris.lose();
    if (isFailedOver) await failOver(oslo, 'oslo');
    const single = `${isFailedOver ? 'available' : 'maintenance'} error`;
    await oslo.reaches(id, single);
    expect(await oslo.stateOf(await createVolume(oslo))).toMatch(/^error/);

    const replacement = await MirrorRegion.start(name, network);
    await network.scheduler.clock.sleep(500);
    const mirrors = await oslo.mirrors();
    const listed = async () => (await mirrors.listUnderReplicated('', 10)).resources;
    expect(await listed()).toMatchObject([{ name: id, missing: ['paris'], isRestoring: false }]);
    expect([await oslo.stateOf(id), await replacement.stateOf(id)]).toEqual([single, 'missing']);
    expect(await oslo.stateOf(await createVolume(oslo))).toMatch(/^error/);

    network.isCut = true;
    await mirrors.protect([{ lost: 'paris', by: name }]);
    expect(await listed()).toMatchObject([{ name: id, missing: [name], isRestoring: true }]);
    network.isCut = false;
    await oslo.reaches(id, 'available enabled');
    expect(await listed()).toEqual([]);
    await replacement.reaches(await createVolume(oslo), 'maintenance enabled');
    await failOver(oslo, name);
    await oslo.reaches(id, 'maintenance failed-over');
    await replicate(replacement, id, 2, mib);
    await failOver(oslo, 'default');
    await oslo.reaches(id, 'available enabled');
    expect(await oslo.read(id, [0, mib])).toEqual([1, 2]);
  }),
);
