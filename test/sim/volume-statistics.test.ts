/** `/volume-statistics` over the real gateway. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { volumeExports } from '../../block-gateway/volumes/nbd-exports.ts';
import { VolumeFixture } from './volume-fixture.ts';

let scene: VolumeFixture;
beforeAll(async () => {
  scene = await VolumeFixture.start();
});
afterAll(() => scene.end());

const get = (query: string, token = 'member') =>
  scene.cloud.call(token, 'GET', `/volume-statistics?${query}`);
const figuresOf = async (id: string) => (await get(`ids=${id}`)).body.statistics[0];

async function close(id: string): Promise<void> {
  const { local, heads } = scene.volumes.routerParts;
  expect(await local.handOver(await heads.get(id))).toBe(true);
}

test('space is reported while a volume is open, closed, cloned and reverted', async () => {
  const { id } = (await scene.ask('POST', '/volumes', { volume: { size: 1 } })).volume;
  const write = async (bytes: number) => {
    const { volume, release } = await scene.volumes.open(id);
    await volume.write(0, Buffer.alloc(bytes, 1), 0, bytes);
    release();
  };
  const space = (used_bytes: number, snapshot_bytes: number) => ({ used_bytes, snapshot_bytes });
  expect(await figuresOf(id)).toMatchObject({ ...space(0, 0), size_bytes: 2 ** 30, clients: [] });
  await write(8192);
  const { snapshot } = await scene.ask('POST', '/snapshots', { snapshot: { volume_id: id } });
  expect(await figuresOf(id)).toMatchObject(space(8192, 0));
  await write(4096);
  expect(await figuresOf(id)).toMatchObject(space(8192, 4096));
  await write(12_288);
  await close(id);
  const head = await scene.volumes.routerParts.heads.get(id);
  expect(head.space).toMatchObject({ epoch: head.epoch, liveBytes: 12_288, pinnedBytes: 8192 });
  // All three writes, in two segments with a header of one page each.
  const stored_bytes = 8192 + 4096 + 12_288 + 2 * 4096 + (head.checkpoint?.bytes ?? 0);
  expect(await figuresOf(id)).toMatchObject({ stored_bytes });
  expect(await figuresOf(id)).toMatchObject(space(12_288, 8192));
  expect(await scene.volumes.get(id)).toMatchObject({ epoch: head.epoch, gateway: '' });

  const clone = await scene.ask('POST', '/volumes', { volume: { snapshot_id: snapshot.id } });
  expect(await figuresOf(clone.volume.id)).toMatchObject(space(8192, 0));
  await scene.ask('DELETE', `/volumes/${clone.volume.id}`);
  await scene.ask('POST', `/volumes/${id}/action`, { revert: { snapshot_id: snapshot.id } });
  expect(await figuresOf(id)).toMatchObject(space(8192, 0));
  await write(4096);
  await scene.ask('DELETE', `/snapshots/${snapshot.id}`);
  expect(await figuresOf(id)).toMatchObject(space(8192, 20_480));
  const [undo] = (await scene.ask('GET', `/volumes/${id}/undo-points`)).undo_points;
  await scene.volumes.deleteSnapshot(id, undo.id);
  expect(await figuresOf(id)).toMatchObject(space(8192, 0));
});

test("a host's connections are one client, and a compute host's address is hidden", async () => {
  const { volumeId: id } = scene;
  const created = await scene.ask('POST', `/volumes/${id}/exports`, { export: { name: 'kvm' } });
  const guest = await scene.volumes.attach({ volume: id });
  const exports = volumeExports(scene.volumes, { trustsLocalGuests: () => true });
  const connect = (name: string, more: object) => {
    const client = { local: false, tls: false, address: '::ffff:192.0.2.7', ...more };
    return exports.attach(name, { client, contexts: [], cut: () => {} });
  };
  const name = created.export.connection.export_name;
  const disks = [await connect(name, {}), await connect(name, {})];
  disks.push(await connect(guest.exportName, { host: 'compute-1' }));
  expect((await figuresOf(id)).clients).toMatchObject([
    { kind: 'nbd', export_name: 'kvm', address: '192.0.2.7', connections: 2, read_only: false },
    { kind: 'server', address: null },
  ]);
  for (const disk of disks) disk.release();
  expect((await figuresOf(id)).clients).toEqual([]);
  await scene.ask('DELETE', `/volumes/${id}/exports/kvm`);
});

test("another project's volume is left out, and a request is bounded", async () => {
  const query = `ids=${scene.volumeId},${scene.imageId},unknown&span=day`;
  expect((await get(query, 'reader')).body.statistics).toHaveLength(1);
  expect((await get(query, 'other')).body.statistics).toEqual([]);
  const many = Array.from({ length: 101 }, (_, at) => at).join();
  for (const bad of ['', `ids=${many}`, 'ids=a&span=year'])
    expect((await get(bad)).status).toBe(400);
});
