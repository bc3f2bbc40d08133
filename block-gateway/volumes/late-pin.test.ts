/**
 * A snapshot's row arrives after another gateway opened the volume and deleted the row's data. No
 * client may see such a snapshot, and a retry must create it again.
 */
import { describe, expect, it } from 'vitest';
import {
  createMetrics,
  Failure,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import type { RowRef, Tables } from '#quorum';
import { listPins } from '../engine/points/pin-rows.ts';
import { draftLifeMs } from '../engine/points/pinning.ts';
import { advanceUntilSettled, compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import { orphansOf } from '../testing/reclaim.ts';
import { createVolumes, type VolumesOfGateway } from './volumes.ts';

const id = '6f1c2a52-7d0e-4a57-9a3b-0c5d1e2f3a4b';
const sizeBytes = 2 ** 18;

type Meddle = <T>(write: () => Promise<T>) => Promise<T>;

class Scene {
  readonly store = new MemoryStore();
  readonly clock = new VirtualClock();
  /** Intercepts every gateway's writes to pin rows. */
  meddleWithEach: Meddle | undefined;
  private gateways = 0;

  /** `meddle` intercepts this gateway's first write to a pin row. */
  gateway(meddle?: Meddle): Promise<VolumesOfGateway> {
    const { store, clock } = this;
    let first = meddle;
    const around = <T>({ table }: RowRef, write: () => Promise<T>): Promise<T> => {
      const now = this.meddleWithEach ?? first;
      if (table !== 'volume-pin' || now === undefined) return write();
      first = undefined;
      return now(write);
    };
    const tables: Tables = {
      ...store.tables,
      put: (ref, ...rest) => around(ref, () => store.tables.put(ref, ...rest)),
      update: (ref, ...rest) => around(ref, () => store.tables.update(ref, ...rest)),
    };
    return createVolumes({
      tables,
      blobs: store.blobs,
      gateway: `gateway-${++this.gateways}`,
      clock,
      disk: new MemoryDisk(),
      folder: '/log',
      settings: smallSettings,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      random: seededRandom(this.gateways),
      metrics: createMetrics(),
      compress: compressSync,
    });
  }

  ended<T>(work: Promise<T>): Promise<T> {
    return advanceUntilSettled(this.clock, work);
  }

  /** Overwrites all of the volume, which stays open until the gateway closes. */
  async fill(volumes: VolumesOfGateway, byte: number): Promise<void> {
    const { volume } = await volumes.open(id);
    await this.ended(volume.write(0, Buffer.alloc(sizeBytes, byte), 0, sizeBytes));
    await this.ended(volume.settle());
  }

  /** Another gateway overwrites all of the volume and closes it. */
  async overwrite(byte: number): Promise<void> {
    const volumes = await this.gateway();
    await this.fill(volumes, byte);
    await this.ended(volumes.close());
  }

  async create(meddle?: Meddle): Promise<VolumesOfGateway> {
    const volumes = await this.gateway(meddle);
    await volumes.create({ id, name: 'v', project: 'p', sizeBytes });
    await this.overwrite(1);
    await this.fill(volumes, 2);
    return volumes;
  }
}

async function bytesOfSnapshot(volumes: VolumesOfGateway): Promise<number[]> {
  const point = await volumes.openReadOnly(id, { snapshot: 's' });
  const content = Buffer.alloc(sizeBytes);
  await point.volume.read(0, sizeBytes, content, 0);
  await point.release();
  return [...new Set(content)];
}

/** Fails the first try, and returns a function that delivers its row late. */
async function failedTry(scene: Scene): Promise<() => Promise<unknown>> {
  const writes: (() => Promise<unknown>)[] = [];
  const first = await scene.create((write) => {
    writes.push(write);
    return Promise.reject(new Failure('unreachable', 'no-quorum', 'Too few devices answered'));
  });
  const failing = scene.ended(first.snapshot(id, { id: 's' }));
  await expect(failing).rejects.toMatchObject({ code: 'no-quorum' });
  await scene.ended(first.close());
  await scene.overwrite(3);
  await scene.overwrite(4);
  return () => Promise.all(writes.map((write) => write()));
}

const requests = {
  alone: (volumes: VolumesOfGateway): Promise<unknown> => volumes.snapshot(id, { id: 's' }),
  together: (volumes: VolumesOfGateway) => volumes.snapshotTogether(new Map([[id, 's']])),
};

describe.each(['alone', 'together'] as const)('a snapshot that is requested again %s', (how) => {
  it.each(['at rest', 'open', 'opened afterwards'])(
    "is intact when the first try's row arrives late at a volume that is %s",
    async (state) => {
      const scene = new Scene();
      const arrive = await failedTry(scene);
      const volumes = await scene.gateway();
      if (state === 'open') await volumes.open(id);
      await arrive();
      if (state === 'opened afterwards') await volumes.open(id);

      await scene.ended(requests[how](volumes));

      await scene.fill(volumes, 5);
      await scene.ended(volumes.close());
      expect(await bytesOfSnapshot(await scene.gateway())).toEqual([4]);
    },
  );
});

it('a late row is not a snapshot, and blocks neither garbage collection nor deletion', async () => {
  const scene = new Scene();
  await (await failedTry(scene))();
  const volumes = await scene.gateway();

  expect(await volumes.listSnapshots(id)).toEqual([]);
  expect(await volumes.findSnapshot(id, 's')).toBeUndefined();
  const clone = volumes.create({ name: 'c', project: 'p', from: { volume: id, snapshot: 's' } });
  await expect(scene.ended(clone)).rejects.toMatchObject({ code: 'snapshot-missing' });
  expect(await orphansOf(scene.store)).toEqual(new Set());
  await scene.ended(volumes.delete(id));
  expect([...scene.store.contents.keys(), ...scene.store.rows.keys()]).toEqual([]);
});

it.each(['none', 'its own'])(
  'a gateway that stalled during a takeover reports no snapshot, and leaves the next one %s',
  async (made) => {
    const scene = new Scene();
    const reached = Promise.withResolvers<void>();
    const woken = Promise.withResolvers<void>();
    const first = await scene.create(async (write) => {
      reached.resolve();
      await woken.promise;
      return await write();
    });
    const late = first.snapshot(id, { id: 's' });
    await scene.ended(reached.promise);
    const next = await scene.gateway();
    await scene.ended(next.detach(id, 'none', { force: true }));
    await scene.overwrite(3);
    await scene.overwrite(4);
    if (made === 'its own') await scene.ended(next.snapshot(id, { id: 's' }));

    woken.resolve();

    await expect(scene.ended(late)).rejects.toMatchObject({ code: 'fenced' });
    if (made === 'none') expect(await next.listSnapshots(id)).toEqual([]);
    else expect(await bytesOfSnapshot(next)).toEqual([4]);
  },
);

it.each(['opening', 'snapshot'])('the next %s frees the space of an old draft', async (next) => {
  const scene = new Scene();
  const { store, clock } = scene;
  let volumes = await scene.create(async (write) => {
    await write();
    throw new Failure('unreachable', 'no-quorum', 'Too few devices answered');
  });
  const failing = scene.ended(volumes.snapshot(id, { id: 's' }));
  await expect(failing).rejects.toMatchObject({ code: 'no-quorum' });
  await scene.fill(volumes, 3);
  await clock.advance(draftLifeMs + 1);
  expect(await listPins(store.tables, id)).toMatchObject([{ id: 's', isDraft: true }]);

  if (next === 'snapshot') {
    await scene.ended(volumes.snapshot(id, { id: 't' }));
    await scene.ended(volumes.deleteSnapshot(id, 't'));
  } else {
    await scene.ended(volumes.close());
    volumes = await scene.gateway();
  }
  await scene.fill(volumes, 4);
  await scene.ended(volumes.close());

  expect(await listPins(store.tables, id)).toEqual([]);
  const stored = [...store.contents.values()].reduce((sum, blob) => sum + blob.length, 0);
  expect(stored).toBeLessThan(1.5 * sizeBytes);
});

it('a snapshot whose confirmation got no reply survives the removal of drafts', async () => {
  const scene = new Scene();
  const volumes = await scene.create();
  const { tables } = scene.store;
  scene.meddleWithEach = async (write) => {
    const answer = await write();
    if ((await listPins(tables, id)).some(({ isDraft }) => isDraft === true)) return answer;
    throw new Failure('unreachable', 'no-quorum', 'Too few devices answered');
  };
  const failing = scene.ended(volumes.snapshot(id, { id: 's' }));
  await expect(failing).rejects.toMatchObject({ code: 'no-quorum' });
  scene.meddleWithEach = undefined;
  await scene.clock.advance(draftLifeMs + 1);

  await scene.fill(volumes, 3);
  await scene.ended(volumes.snapshot(id, { id: 't' }));
  await scene.ended(volumes.close());

  expect(await bytesOfSnapshot(await scene.gateway())).toEqual([2]);
});

it('a snapshot fails if its draft is withdrawn at every try', async () => {
  const scene = new Scene();
  const volumes = await scene.create();
  scene.meddleWithEach = async (write) => {
    const answer = await write();
    await scene.store.tables.delete({ table: 'volume-pin', partition: id, sort: 's' });
    return answer;
  };

  const failing = scene.ended(volumes.snapshot(id, { id: 's' }));

  await expect(failing).rejects.toMatchObject({ kind: 'busy', code: 'snapshots-contended' });
});

it.each(['deletes', 'repeats'])(
  'a gateway that has lost the volume %s a snapshot without deleting data that a revert restored',
  async (does) => {
    const scene = new Scene();
    const reached = Promise.withResolvers<void>();
    const woken = Promise.withResolvers<void>();
    const first = await scene.create();
    await scene.ended(first.snapshot(id, { id: 's' }));
    for (let byte = 3; byte < 12; byte++) await scene.fill(first, byte);
    scene.meddleWithEach = async (write) => {
      scene.meddleWithEach = undefined;
      reached.resolve();
      await woken.promise;
      return await write();
    };
    const late: Promise<unknown> =
      does === 'deletes' ? first.deleteSnapshot(id, 's') : first.snapshot(id, { id: 's' });
    await scene.ended(reached.promise);
    const next = await scene.gateway();
    await scene.ended(next.detach(id, 'none', { force: true }));
    await scene.ended(next.revert(id, { snapshot: 's' }));
    if (does === 'repeats') await scene.ended(next.deleteSnapshot(id, 's'));

    woken.resolve();

    const outcome = await scene.ended(late).catch((error: unknown) => error);
    const last = await scene.gateway();
    await scene.ended(last.detach(id, 'none', { force: true }));
    const { volume } = await last.open(id);
    const content = Buffer.alloc(sizeBytes);
    await scene.ended(volume.read(0, sizeBytes, content, 0));
    expect(new Set(content)).toEqual(new Set([2]));
    expect(outcome).toMatchObject({ code: 'fenced' });
    await scene.ended(last.close());
    expect(await listPins(scene.store.tables, id)).toEqual([]);
  },
);
