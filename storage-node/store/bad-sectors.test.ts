/** A store without other replicas, whose disk cannot read some sectors. */
import { expect, test, vi } from 'vitest';
import {
  CountedDevice,
  contentOf,
  inFileBytes,
  inLogBytes,
  keyOf,
  putBlobs,
} from '../testing/counted-device.ts';

const body = contentOf(1, 3000);
const rowIn = (table: string) => ({
  key: { table, partition: 'p', sort: 's', hash: 1 },
  version: { timeUs: 1, coordinator: 1 },
  deleted: false,
  bytes: 1,
  meta: Buffer.from('meta'),
  body,
});
const [object, settings] = [rowIn('object'), rowIn('control-record')];
const corrupt = { kind: 'corrupt' };

/** Only the newest log file is readable. */
async function damaged(hasPeers = () => false, hasCopies = hasPeers) {
  const world = new CountedDevice();
  const first = await world.open({ hasPeers: false });
  for (const row of [object, settings]) await first.acceptRow(row);
  await putBlobs(first, [1], inFileBytes);
  await putBlobs(first, [2, 3], inLogBytes);
  await first.close();
  const device = await world.open({ hasPeers, hasCopies });
  const pathsIn = async (folder: string) =>
    (await world.disk.list(folder)).map(({ name }) => `${folder}/${name}`).sort();
  const logs = await pathsIn('/device/log');
  const blobFiles = await pathsIn('/device/blobs/000000');
  for (const path of [...logs.slice(0, -1), ...blobFiles.slice(0, 1)]) world.unreadable.add(path);
  const reads = [
    async () => (await device.readRow(object.key, { body: true }))?.body,
    () => device.readBlob(keyOf(1), 0, inFileBytes),
    () => device.readBlob(keyOf(2), 0, inLogBytes),
  ];
  const listed = async () => (await device.survey({ what: 'quarantined', limit: 9 })).quarantined;
  return { world, device, reads, listed, logs };
}

async function scrub(device: Awaited<ReturnType<CountedDevice['open']>>) {
  let after: string | undefined;
  do
    after = (await device.survey({ what: 'scrub', ...(after && { after }), bytesMax: 2 ** 20 }))
      .next;
  while (after !== undefined);
}

test('what cannot be read counts as corrupt, until it is stored again', async () => {
  const { device, reads, listed } = await damaged();
  for (const read of reads) await expect(read()).rejects.toMatchObject(corrupt);
  expect(await listed()).toHaveLength(3);
  await device.acceptRow({ ...object, copied: true });
  await putBlobs(device, [1], inFileBytes);
  await putBlobs(device, [2], inLogBytes);
  expect(await listed()).toEqual([]);
  const contents = [body, contentOf(1, inFileBytes), contentOf(2, inLogBytes)];
  expect(await Promise.all(reads.map((read) => read()))).toEqual(contents);
});

test('a rebuilt blob may differ from the unreadable one, but not from a readable one', async () => {
  const { device, reads, listed } = await damaged();
  for (const read of reads.slice(1))
    await expect(read()).rejects.toMatchObject({ ...corrupt, code: 'blob-unreadable' });
  for (const [at, bytes] of [inFileBytes, inLogBytes].entries()) {
    const [key, rebuilt] = [keyOf(at + 1), contentOf(9, bytes + 12)];
    await device.putBlob(key, [rebuilt], {});
    expect((await device.readBlob(key, 0, rebuilt.length)).equals(rebuilt)).toBe(true);
    await expect(device.putBlob(key, [body], {})).rejects.toMatchObject({ code: 'blob-exists' });
  }
  expect(await listed()).toEqual([]);
});

test.each([
  ['always', false],
  ['since the ring changed', true],
])('alone %s, the scrub finds it, and an error that passes loses nothing', async (_, hadPeers) => {
  let hasPeers = hadPeers;
  const { world, device, reads, listed } = await damaged(() => hasPeers);
  hasPeers = false;
  await scrub(device);
  expect(await listed()).toMatchObject([{ blob: {} }, { blob: {} }, { row: object.key }]);
  world.unreadable.clear();
  const probe = (at: number, bytes: number) => device.readBlob(keyOf(at), bytes - 1, 1);
  await expect(probe(1, inFileBytes)).rejects.toMatchObject(corrupt);
  await world.clock.advance(60_000);
  await Promise.all([probe(1, inFileBytes), probe(2, inLogBytes), reads[0]?.()]);
  expect(await listed()).toEqual([]);
});

test('the scrub keeps an unreadable record while the first peer is being filled', async () => {
  const { world, device, reads } = await damaged(
    () => true,
    () => false,
  );
  await scrub(device);
  world.unreadable.clear();
  await world.clock.advance(60_000);
  const contents = [body, contentOf(1, inFileBytes), contentOf(2, inLogBytes)];
  expect(await Promise.all(reads.map((read) => read()))).toEqual(contents);
});

test('a read of an absent blob does not load the ring', async () => {
  const hasPeers = vi.fn(() => true);
  const { device } = await damaged(hasPeers);
  hasPeers.mockClear();
  await expect(device.readBlob(keyOf(9), 0, 1)).rejects.toMatchObject({ kind: 'missing' });
  expect(hasPeers).not.toHaveBeenCalled();
});

test('nothing counts as corrupt while the whole disk fails', async () => {
  const { world, reads, listed, logs } = await damaged();
  for (const path of logs) world.unreadable.add(path);
  for (const read of reads) await expect(read()).rejects.toMatchObject({ code: 'disk-error' });
  expect(await listed()).toEqual([]);
});
