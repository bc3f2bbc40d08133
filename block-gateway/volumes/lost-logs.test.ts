/** A bad block in the last writes of a single replica, after a power loss. */
import { expect, test } from 'vitest';
import {
  assert,
  createMetrics,
  Failure,
  MemoryDisk,
  noObservers,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { TestReplicas } from '../../quorum/testing/world.ts';
import { compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { deleteHolding } from './holder/holding-row.ts';
import { volumeExports } from './nbd-exports.ts';
import { createVolumes } from './volumes.ts';

const writeCount = 3;
const sectorOf = (index: number) => Buffer.alloc(512, 0xa0 + index);

/** A host flushes each write into the journal, or waits until the write has its own segment. */
async function afterPowerLoss(place: 'journal' | 'segment', hasLogGap = false) {
  const world = new TestReplicas({ devices: 1, replicas: 1 });
  const [{ tables, blobs }, disk] = [world.cluster(), new MemoryDisk()];
  const start = (clock: VirtualClock) =>
    createVolumes({
      ...{ tables, blobs, disk, clock, random: world.random, gateway: 'one', folder: '/log' },
      settings: { ...smallSettings, leaseMs: 600_000, idleCloseMs: 600_000 },
      hasLogGap: async () => hasLogGap,
      secret: Buffer.alloc(32, 5),
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      metrics: createMetrics(),
      compress: compressSync,
    });
  const clock = new VirtualClock();
  let volumes = await start(clock);
  const { id: volume } = await volumes.create({ name: 'db', project: 'p', sizeBytes: 4096 });
  await volumes.attach({ volume, id: 'host', multiattach: false });
  const { exportName } = await volumes.credentials(volume, 'host');
  const options = { client: { local: false, tls: false }, contexts: [], cut: () => {} };
  const connect = async () => (await volumeExports(volumes).attach(exportName, options)).device;
  const device = await connect();
  for (let index = 0; index < writeCount; index++) {
    await device.write(index * 512, sectorOf(index), 0, 512);
    if (place === 'segment') await clock.advance(smallSettings.writeBackMs);
    await device.flush();
  }
  volumes = await start(new VirtualClock());
  const { memory } = world.device(0);
  const blobWith = async (index: number) => {
    for (const blob of await memory.listBlobs({ limit: 100 }))
      if ((await memory.readBlob(blob, 0, blob.length)).includes(sectorOf(index))) return blob;
    return undefined;
  };
  const second = await blobWith(1);
  assert(second !== undefined, 'the second write is stored');
  return { volumes, connect, memory, second, tables, volume };
}

test.each([
  ['journal', 'intact'],
  ['journal', 'corrupt'],
  ['journal', 'gone'],
  ['segment', 'intact'],
  ['segment', 'gone'],
] as const)('the second flushed write is in a %s, and %s', async (place, state) => {
  const { volumes, connect, memory, second } = await afterPowerLoss(place);
  if (state === 'corrupt') memory.damageBlob(second);
  if (state === 'gone') await memory.deleteBlob(second);
  const device = await connect();
  const content = Buffer.alloc(writeCount * 512);
  await device.read(0, content.length, content, 0);
  const outcome = {
    sectors: [0, 1, 2].map((index) => content.includes(sectorOf(index))),
    named: (await volumes.lostLogs.list()).map(({ name }) => name),
    flush: await device.flush().then(
      () => 'confirmed',
      ({ code }: Failure) => code,
    ),
  };
  expect(outcome).toEqual(
    state === 'intact'
      ? { sectors: [true, true, true], named: [], flush: 'confirmed' }
      : { sectors: [true, false, false], named: ['db'], flush: 'other-writer' },
  );
});

test('a read error in a journal loses nothing if it passes', async () => {
  const { volumes, connect, memory, second } = await afterPowerLoss('journal');
  const readBlob = memory.readBlob.bind(memory);
  memory.readBlob = async (key, ...range) => {
    if (key.id !== second.id) return await readBlob(key, ...range);
    throw new Failure('corrupt', 'blob-unreadable', 'The disk cannot read the blob');
  };
  await expect(connect()).rejects.toMatchObject({ code: 'journal-unreadable' });
  memory.readBlob = readBlob;
  const content = Buffer.alloc(writeCount * 512);
  await (await connect()).read(0, content.length, content, 0);
  expect(content.equals(Buffer.concat([0, 1, 2].map(sectorOf)))).toBe(true);
  expect(await volumes.lostLogs.list()).toEqual([]);
});

test("a gap in the device's log is a loss for the volumes that were open, and no others", async () => {
  const { volumes, connect, tables, volume } = await afterPowerLoss('journal', true);
  await deleteHolding(tables, volume);
  const { id } = await volumes.create({ name: 'later', project: 'p', sizeBytes: 4096 });
  (await volumes.hold(id)).release();
  await volumes.closeLeft();
  expect((await volumes.lostLogs.list()).map(({ name }) => name)).toEqual(['db']);
  await expect((await connect()).flush()).rejects.toMatchObject({ code: 'other-writer' });
});
