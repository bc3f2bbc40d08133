/** The golden device's content. It never changes: a new format version adds a folder. */
import { defaultsOf, seededRandom } from '#common';
import type { BlobKey, DeviceService, RowKey, RowWrite } from '#wire';
import { storageNodeSettings } from '../settings.ts';

export const goldenSettings = {
  ...defaultsOf(storageNodeSettings),
  logFileBytes: 64 * 1024,
  logAheadBytes: 0,
  ownFileBytesMin: 20_000,
  freeSlotsMax: 0,
};

const key = (sort: string): RowKey => ({
  table: 'objects',
  partition: 'päth',
  sort,
  hash: 0xfedcba98,
});

function rowOf(sort: string, timeUs: number, more: Partial<RowWrite> = {}): RowWrite {
  const meta = Buffer.from(`{"name":"${sort}"}`);
  const version = { timeUs, coordinator: 0x80000001 };
  return {
    key: key(sort),
    version,
    deleted: false,
    meta,
    bytes: 2 ** 40 + 5,
    body: Buffer.alloc(0),
    ...more,
  };
}

export const goldenRows: readonly RowWrite[] = [
  rowOf('plain', 1_700_000_000_000_001),
  rowOf('body', 1_700_000_000_000_002, { body: seededRandom(2).bytes(5000) }),
  rowOf('binary meta', 1_700_000_000_000_003, { meta: Buffer.from([0, 255, 128, 7]) }),
  rowOf('large meta', 1_700_000_000_000_004, { meta: seededRandom(4).bytes(5000) }),
  rowOf('𐀀 gone', 1_700_000_000_000_005, { deleted: true, meta: Buffer.alloc(0), bytes: 0 }),
];
export const goldenPromise = {
  key: key('plain'),
  ballot: { timeUs: 1_800_000_000_000_000, coordinator: 7 },
};
export const goldenFence = { scope: 'volume', epoch: 12 };
export const goldenBlobs: readonly { key: BlobKey; content: Buffer }[] = [
  { key: { id: '00112233445566778899aabbccddeeff', hash: 1 }, content: seededRandom(5).bytes(700) },
  {
    key: { id: 'ffeeddccbbaa99887766554433221100', hash: 2 },
    content: seededRandom(6).bytes(70_000),
  },
];
export const goldenDeleted: BlobKey = { id: '0'.repeat(32), hash: 3 };

/** Present from device-4 on. This row has a partition key of its own. */
export const goldenEpochRow: RowWrite = rowOf('epoch', 0, {
  key: { ...key('epoch'), partition: 'epochs' },
  version: { timeUs: 6, coordinator: 1, epoch: 0x80001002 },
});
export const goldenEpochBallot = { timeUs: 5, coordinator: 1, epoch: 0x80002002 };

export async function fillGolden(device: DeviceService): Promise<void> {
  for (const row of goldenRows) await device.acceptRow(row);
  await device.prepareRow(goldenPromise.key, goldenPromise.ballot);
  await device.acceptRow(goldenEpochRow);
  await device.prepareRow(goldenEpochRow.key, goldenEpochBallot);
  await device.raiseFence(goldenFence);
  for (const { key, content } of goldenBlobs) await device.putBlob(key, [content], {});
  await device.putBlob(goldenDeleted, [Buffer.from('gone')], {});
  await device.deleteBlob(goldenDeleted);
}

/** From device-5 on, written by two workers: slices 1 and 3 in store 1, slice 2 in store 0. */
export const goldenSliceRows: readonly RowWrite[] = ['c@1', 'c@2', 'c@3'].map((partition) =>
  rowOf(partition, 7, { key: { table: 'object', partition, sort: 'sliced', hash: 4 } }),
);
export const goldenSliceBlob = {
  key: { id: '0123456789abcdef01234567511ced01', hash: 5 },
  content: seededRandom(7).bytes(300),
};

export async function fillGoldenSlices(device: DeviceService): Promise<void> {
  for (const row of goldenSliceRows) await device.acceptRow(row);
  await device.putBlob(goldenSliceBlob.key, [goldenSliceBlob.content], {});
}

/** From device-6 on. A fragment's ID is longer than others, so its blob file has version 2. */
export const goldenFragment = {
  key: { id: '00112233445566778899aabbccddeeff01040205', hash: 6 },
  content: seededRandom(8).bytes(20_000),
};
export const goldenFeed = { what: 'feed', after: '', trim: '', newId: '1f', limit: 10 } as const;
export const goldenFeedRow: RowWrite = rowOf('fed', 0, {
  key: { table: 'object', partition: 'feed', sort: 'fed', hash: 7 },
  version: { timeUs: 8, coordinator: 1, epoch: 0x80001002 },
});

/** Returns the feed's cursor before its one entry. */
export async function fillGoldenFeed(device: DeviceService): Promise<string | undefined> {
  await device.putBlob(goldenFragment.key, [goldenFragment.content], {});
  const { feed } = await device.survey(goldenFeed);
  await device.acceptRow(goldenFeedRow);
  return feed?.cursor;
}
