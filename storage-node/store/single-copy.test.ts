/** What a store without other replicas keeps when one block of its log is zeroed. */
import { expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import { MemoryIndex } from '../index/memory-index.ts';
import { storageNodeSettings } from '../settings.ts';
import { openDevice } from './open-device.ts';

const random = seededRandom(5);
const rowOf = (table: string, metaBytes: number, bodyBytes: number) => ({
  key: { table, partition: 'p', sort: `${metaBytes} ${bodyBytes}`, hash: 1 },
  version: { timeUs: 1, coordinator: 1 },
  deleted: false,
  bytes: 1,
  meta: random.bytes(metaBytes),
  body: random.bytes(bodyBytes),
});
const rows = [
  rowOf('container', 9000, 0),
  rowOf('control-record', 50, 3000),
  rowOf('object', 200, 0),
  rowOf('object', 6000, 0),
  rowOf('object-key', 100, 0),
];
const last = rowOf('object', 100, 9000);
const blockBytes = 4096;

async function damagedStore(block: number, { isIndexRebuiltFirst = false } = {}) {
  const world = { disk: new MemoryDisk(), index: new MemoryIndex(), clock: new VirtualClock() };
  const open = () =>
    openDevice({
      ...world,
      folder: '/device',
      settings: { ...defaultsOf(storageNodeSettings), logAheadBytes: 8192, reserveBytes: 0 },
      random,
      log: silentLogger,
      observers: noObservers,
      metrics: createMetrics(),
    });
  const first = await open();
  for (const row of [...rows, last]) await first.acceptRow(row);
  await first.close();
  if (isIndexRebuiltFirst) {
    world.index = new MemoryIndex();
    await (await open()).close();
  }
  const file = await world.disk.open('/device/log/00000001.log', 'write');
  await file.write([Buffer.alloc(blockBytes)], block * blockBytes);
  await file.close();
  return { world, open };
}

test.for([0, 1, 2, 3])('the index is the second copy of settings in block %i', async (block) => {
  const { world, open } = await damagedStore(block, { isIndexRebuiltFirst: block % 2 === 0 });
  for (const step of ['damaged', 'scrubbed, and the index rebuilt']) {
    const device = await open();
    for (const { key, meta, body } of rows)
      expect(await device.readRow(key, { body: true }), step).toMatchObject({ meta, body });
    let after: string | undefined;
    do
      after = (await device.survey({ what: 'scrub', ...(after && { after }), bytesMax: 2 ** 20 }))
        .next;
    while (after !== undefined);
    await device.close();
    world.index = new MemoryIndex();
  }
});

test('a zeroed header does not cost the rest of the log, even without an index', async () => {
  const { world, open } = await damagedStore(0);
  world.index = new MemoryIndex();
  const device = await open();
  expect((await device.readRow(last.key, { body: true }))?.body).toEqual(last.body);
  await device.close();
});
