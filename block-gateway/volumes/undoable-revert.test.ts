/** The undo point of a revert, and the release of a failed revert's pin. */
import { expect, test, vi } from 'vitest';
import { createMetrics, Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { listPins } from '../engine/points/pin-rows.ts';
import { PeerRouter } from '../routing/peer-router.ts';
import { smallSettings } from '../testing/engine-fixture.ts';
import { Gateways } from '../testing/gateways.ts';
import { PointReader } from './point-reader.ts';
import type { VolumesOfGateway } from './volumes.ts';

const undo = { prefix: 'undo-one-', name: 'before', keepS: 60 };
const to = { snapshot: 'good' };
const noQuorum = new Failure('unreachable', 'no-quorum', 'Too few devices answered');

async function start() {
  const world = new Gateways(smallSettings);
  const gateway = await world.start();
  const { volumes } = gateway;
  const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 2 ** 16 });
  const write = async (byte: number, at = volumes) => {
    const { volume, release } = await world.ended(at.open(id));
    await world.ended(volume.write(0, Buffer.alloc(512, byte), 0, 512));
    release();
  };
  /** The first byte of each snapshot. */
  const snapshots = async () => {
    const bytes: (number | undefined)[] = [];
    for (const { id: snapshot } of await volumes.listSnapshots(id)) {
      const { volume, release } = await world.ended(volumes.openReadOnly(id, { snapshot }));
      const seen = Buffer.alloc(512);
      await world.ended(volume.read(0, 512, seen, 0).finally(release));
      bytes.push(seen[0]);
    }
    return bytes;
  };
  await write(1);
  await world.ended(volumes.snapshot(id, { id: 'good' }));
  await write(2);
  const revert = (at = volumes) => world.ended(at.revert(id, to, 'one', undo));
  return { world, gateway, volumes, id, write, snapshots, revert };
}

test('the undo point has every write before the attempt that reverted, whichever step failed', async () => {
  for (let step = 1, hasFailed = true; hasFailed; step++) {
    const { world, gateway, volumes, id, write, snapshots, revert } = await start();
    await world.ended(volumes.routerParts.local.handOver(await volumes.routerParts.heads.get(id)));
    gateway.failIn(step);
    hasFailed = await revert().then(
      () => false,
      () => true,
    );
    gateway.failIn(0);
    const isReverted = (await volumes.routerParts.heads.get(id)).revertedBy === 'one';
    await write(3);
    await revert();
    expect(await snapshots(), `step ${step}`).toEqual([1, isReverted ? 2 : 3]);
    // What the failed attempt held is released without a restart.
    await world.ended(volumes.deleteSnapshot(id, 'good'));
    await world.clock.advance(31_000);
    const ids = (await listPins(world.store.tables, id)).map((pin) => pin.id);
    expect(ids, `step ${step}`).not.toContain('good');
  }
});

test('a closed volume is reverted on a full cluster', async () => {
  const { world, volumes, id, snapshots, revert } = await start();
  const { local, heads, context } = volumes.routerParts;
  await world.ended(local.handOver(await heads.get(id)));
  const { update } = context.tables;
  const full = vi
    .spyOn(context.tables, 'update')
    .mockImplementation((ref, change, options) =>
      options?.frees === true ? update(ref, change, options) : Promise.reject(new Error('full')),
    );
  await revert();
  full.mockRestore();
  expect(await snapshots()).toEqual([1, 2]);
});

test('a holder that knows no undo points hands the volume over', async () => {
  const { world, volumes, id, snapshots, revert } = await start();
  const other = (await world.start()).volumes;
  const join = (own: VolumesOfGateway, { routerParts }: VolumesOfGateway) => {
    const peers = {
      others: () => [routerParts.context.gateway],
      callsOf: () => routerParts.local,
      connect: () => Promise.reject(noQuorum),
    };
    PeerRouter.install(own, peers, createMetrics());
  };
  join(volumes, other);
  join(other, volumes);
  const { release } = await volumes.open(id);
  await expect(revert(other)).rejects.toThrow(withCode('volume-in-use'));
  release();
  vi.spyOn(volumes.routerParts.local, 'handOver').mockResolvedValueOnce(false);
  await expect(revert(other)).rejects.toThrow(withCode('volume-not-stored'));
  expect(await snapshots()).toEqual([1]);
  await revert(other);
  expect(await snapshots()).toEqual([1, 2]);
  expect((await volumes.listSnapshots(id))[1]?.expiresUs).toBeGreaterThan(world.clock.nowUs());
});

test("a start that cannot release the last process's pins tries again, and spares its own", async () => {
  const { world, volumes, id } = await start();
  const { context, heads } = volumes.routerParts;
  const head = await heads.get(id);
  const pins = async () => (await listPins(world.store.tables, id)).map((pin) => pin.id).sort();
  for (let count = 0; count < 2; count++) await world.ended(volumes.reader.hold(head, undefined));
  const points = Reflect.get(volumes, 'points');
  const next = new PointReader(context, points, Reflect.get(volumes.reader, 'random'));
  vi.spyOn(points, 'stopUsing').mockRejectedValueOnce(noQuorum);
  await world.ended(next.releaseLeftovers());
  expect(await pins()).toHaveLength(2);
  const { pin } = await world.ended(next.hold(head, undefined));
  await world.clock.advance(31_000);
  expect(await pins()).toEqual(['good', pin.id]);
});
