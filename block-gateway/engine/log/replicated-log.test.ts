import { expect, test, vi } from 'vitest';
import { EngineFixture, volumeId } from '../../testing/engine-fixture.ts';
import { MemoryStore } from '../../testing/memory-store.ts';
import { findHead } from '../head/head-row.ts';
import { tailBlobId } from '../segments/blob-names.ts';
import { deleteReplicatedLog, readReplicatedLog } from './replicated-log.ts';

test('the tail blobs of an earlier release are read up to the first gap, and then deleted', async () => {
  const store = new MemoryStore();
  await new EngineFixture({ store }).addVolume(4096);
  const head = await findHead(store.tables, volumeId);
  if (head === undefined) expect.unreachable('the volume was added');
  const segment = { volume: volumeId, number: 3, epoch: 1 };
  for (const index of [0, 1, 3])
    await store.blobs.put([Buffer.from(`batch ${index};`)], {
      id: tailBlobId(volumeId, segment.number, segment.epoch, index),
    });
  expect(String((await readReplicatedLog(store.blobs, head, segment)).batches)).toBe(
    'batch 0;batch 1;',
  );
  await deleteReplicatedLog(store.blobs, segment);
  expect((await readReplicatedLog(store.blobs, head, segment)).batches).toHaveLength(0);
});

test.each([
  { bytes: 4096, records: 1, segments: 0 },
  { bytes: 20_480, records: 0, segments: 1 },
])(
  'a FLUSH of $bytes bytes writes $records journal records and $segments segments',
  async ({ bytes, records, segments }) => {
    const world = new EngineFixture();
    const { blobs } = world.store;
    await world.addVolume(2 ** 20);
    const engine = await world.engine();
    const volume = await engine.open(volumeId);
    const [append, put] = [vi.spyOn(blobs.fenced, 'append'), vi.spyOn(blobs, 'put')];
    await volume.write(0, Buffer.alloc(bytes, 7), 0, bytes);
    await volume.flush();
    expect(append).toHaveBeenCalledTimes(records);
    expect(put).toHaveBeenCalledTimes(records + segments);
    await world.outcomeOf(volume.close());
    await engine.close();
  },
);
