/** A device that opens in the background, seen from the last of three workers. */

import { expect, test } from 'vitest';
import { Failure, memoryThreads, silentLogger } from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { blobIdInSlice } from '#wire';
import { MemoryIndex } from '../index/memory-index.ts';
import { CountedDevice, inLogBytes } from '../testing/counted-device.ts';
import { openSlices } from './open-slices.ts';
import { OpeningDevice } from './opening-device.ts';
import { type StoreOpenSpec, WorkerStores } from './worker-stores.ts';

const keyOf = (at: number) => ({ id: blobIdInSlice(String(at).padStart(32, '0'), 1), hash: at });

class Machine {
  readonly world = new CountedDevice();
  readonly indexes = [new MemoryIndex(), new MemoryIndex(), new MemoryIndex()] as const;
  private readonly workers = memoryThreads(3).map(
    (threads) =>
      new WorkerStores({ threads, clock: this.world.clock }, (place) => this.openStore(place)),
  );
  attempts = 0;

  private openStore(place: StoreOpenSpec) {
    return this.world.open({ ...place, index: this.indexes[place.store] ?? expect.unreachable() });
  }

  async begin() {
    const { disk, clock } = this.world;
    for (const worker of [1, 2]) await this.workers[0]?.join(worker);
    const common = { device: 0, folder: '/device', log: silentLogger };
    const device = await OpeningDevice.begin({
      ...common,
      name: 'd1',
      clock,
      stores: this.workers[0] ?? expect.unreachable(),
      open: async (stores) => {
        this.attempts += 1;
        const first = await this.openStore({ ...common, store: 0, ...stores.watch });
        return await openSlices(first, { ...common, stores, disk, hasPeers: () => true });
      },
    });
    return { device, view: this.workers[2]?.devices.get(0) ?? expect.unreachable() };
  }

  /** Store 1 has ten log files and no index, and hangs at the sixth until the result is called. */
  async hangInRebuild(): Promise<() => void> {
    const { device, view } = await this.begin();
    await device.opened;
    for (let at = 0; at < 10; at++) await view.putBlob(keyOf(at), [Buffer.alloc(inLogBytes)], {});
    await device.close();
    await this.indexes[1].wipe();
    const { promise: released, resolve } = Promise.withResolvers<void>();
    const { open } = this.world.disk;
    this.world.disk.open = async (path, mode) => {
      if (path.endsWith('00000006.log')) await released;
      return await open(path, mode);
    };
    return resolve;
  }
}

const rebuilding = /index is being rebuilt from its log \(4\d %/;

test('it shows the progress of a rebuild in another worker, and then serves', async () => {
  const machine = new Machine();
  const release = await machine.hangInRebuild();
  const { device, view } = await machine.begin();
  await until(() => expect(view.status()).rejects.toThrow(withCode('device-opening', rebuilding)));
  await expect(view.statBlob(keyOf(0))).rejects.toMatchObject({ code: 'device-opening' });
  release();
  await device.opened;
  expect(await view.status()).toMatchObject({ state: 'ok', blobs: 10 });
  await device.close();
});

test('closing it stops a rebuild, and its old views stay closed after it is reopened', async () => {
  const machine = new Machine();
  const release = await machine.hangInRebuild();
  const { device, view } = await machine.begin();
  await until(() => expect(view.status()).rejects.toThrow(withCode('device-opening', rebuilding)));
  const closed = device.close();
  await until(() => expect(view.statBlob(keyOf(0))).rejects.toMatchObject({ kind: 'closed' }));
  machine.world.forgetCalls();
  release();
  await closed;
  expect([machine.world.calls.open.length, machine.world.openFiles]).toEqual([1, 0]);
  const again = await machine.begin();
  await again.device.opened;
  expect(await again.view.statBlob(keyOf(9))).toBeDefined();
  await expect(view.statBlob(keyOf(9))).rejects.toMatchObject({ kind: 'closed' });
  await expect(view.status()).rejects.toMatchObject({ kind: 'closed' });
  await again.device.close();
});

test.each([
  ['unreachable', 'disk-error', true],
  ['conflict', 'device-in-use', true],
  ['conflict', 'other-device', false],
  ['corrupt', 'log-missing', false],
] as const)('after %s %s it is retried: %s', async (kind, code, isRetried) => {
  const machine = new Machine();
  const { disk, clock } = machine.world;
  const before = await machine.begin();
  await before.device.opened;
  await before.view.putBlob(keyOf(1), [Buffer.alloc(1)], {});
  await before.device.close();
  machine.attempts = 0;
  disk.faults.before = (_operation, path) => {
    if (path.includes('stores/1')) throw new Failure(kind, code, 'The cause');
  };
  const { device, view } = await machine.begin();
  await expect(device.opened).rejects.toMatchObject({ code });
  const broken = { code: 'device-broken', message: 'Cannot open device d1: The cause' };
  await expect(view.status()).rejects.toMatchObject(broken);
  await expect(view.statBlob(keyOf(0))).rejects.toMatchObject(broken);
  disk.faults.before = () => {};
  await clock.advance(60_000);
  expect(machine.attempts).toBe(isRetried ? 2 : 1);
  if (isRetried) await until(() => expect(view.status()).resolves.toMatchObject({ state: 'ok' }));
  await device.close();
  await expect(view.status()).rejects.toMatchObject({ kind: 'closed' });
});
