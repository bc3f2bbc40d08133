/** When an object's blobs may be replaced by copies, and what a failed copy leaves behind. */
import { expect, test, vi } from 'vitest';
import { withCode } from '#common/testing/failures';
import { ruleNoLongerApplies } from './conditions.ts';
import { findRow, moveObject, replaceBlobs } from './move-object.ts';
import type { ObjectRow } from './rows/object-row.ts';
import { allowHandoffs } from './testing/allow-handoffs.ts';
import { hookedService } from './testing/hooked-service.ts';
import { updateObject } from './update-object.ts';

async function start(system = {}) {
  const world = hookedService();
  const { service, context } = world;
  const created = await service.containers.create({ account: 'a', name: 'c', system });
  const ref = { container: await allowHandoffs(context, created.container), name: 'k' };
  const { versionId } = (await service.objects.put({ ...ref, body: Buffer.from('first') })).info;
  if (versionId !== undefined) await service.objects.put({ ...ref, body: Buffer.from('second') });
  const row = await findRow(context, ref, versionId);
  const update = vi.fn<Parameters<typeof replaceBlobs>[2]>((blobs) =>
    updateObject(context, ref, (info) => info, { blobs, ...(versionId && { versionId }) }),
  );
  const replace = (more: Partial<ObjectRow> = {}) =>
    replaceBlobs(context, { ref, row: { ...row, ...more }, layout: {} }, update);
  return { ...world, ref, row, update, replace };
}

test('a noncurrent version is rewritten without asking handoff devices', async () => {
  const { row, replace, handOff, blobsLeft, cluster } = await start({ versioning: 'enabled' });
  handOff(() => true);
  await replace();
  expect([row.info.size, await blobsLeft()]).toEqual([5, 2]);
  expect(row.blobs.filter(({ id }) => cluster.stored.has(id))).toEqual([]);
});

test('the blobs of a noncurrent version stay while its own row names them', async () => {
  const { replace, update, blobsLeft } = await start({ versioning: 'enabled' });
  update.mockResolvedValue(undefined);
  await replace();
  expect(await blobsLeft()).toBe(3);
});

test.each([
  ['before', 1],
  ['during', 2],
])('a write that is handed off %s the copy stops it', async (_, blobs) => {
  const { replace, handOff, cluster, update } = await start();
  handOff(() => cluster.stored.size >= blobs);
  await expect(replace()).rejects.toThrow(withCode('no-quorum'));
  expect([cluster.stored.size, update.mock.calls]).toEqual([blobs, []]);
});

test('a receipt of replication waits for a write from before versioning', async () => {
  const { service, ref, handOff } = await start();
  const enable = () => ({ system: { versioning: 'enabled' } });
  const container = await service.containers.update(ref.container, enable);
  const version = { ...ref, container, versionId: 'null' };
  const annotate = () => service.versions.annotate(version, { receipt: '1' });
  let isBehind = true;
  handOff(() => isBehind);
  await expect(annotate()).rejects.toThrow(withCode('no-quorum'));
  isBehind = false;
  await annotate();
  expect((await service.versions.find(version))?.info.system).toEqual({ receipt: '1' });
});

test('an object is not rewritten while its upload exists', async () => {
  const { service, ref, replace } = await start();
  const { uploadId } = await service.uploads.create(ref, {});
  await expect(replace({ uploadId })).rejects.toThrow(withCode('upload-completing'));
});

test('an object without versions is found as a plain row', async () => {
  expect((await start()).row).not.toHaveProperty('stored');
});

test('a refused copy is freed', async () => {
  const { replace, update, blobsLeft } = await start();
  update.mockRejectedValue(ruleNoLongerApplies());
  await expect(replace()).rejects.toThrow(withCode('condition-failed'));
  expect(await blobsLeft()).toBe(1);
});

test('a copy that outlasts the limit on uploads is freed unused', async () => {
  const { replace, context, clock, blobsLeft } = await start();
  vi.spyOn(context.blobs, 'stream').mockImplementation(async function* () {
    await clock.advance(60_001);
    yield Buffer.from('first');
  });
  await expect(replace()).rejects.toThrow(withCode('body-timeout'));
  expect(await blobsLeft()).toBe(1);
});

test('the copy of a truncated blob is aborted', async () => {
  const { replace, context } = await start();
  const writer = await context.blobs.open({});
  const abort = vi.spyOn(writer, 'abort');
  vi.spyOn(context.blobs, 'open').mockResolvedValue(writer);
  vi.spyOn(context.blobs, 'stream').mockImplementation(async function* () {
    yield Buffer.from('fir');
  });
  await expect(replace()).rejects.toThrow(withCode('row-malformed'));
  expect(abort).toHaveBeenCalledOnce();
});

test('an invalid name is refused', async () => {
  const { context, ref } = await start();
  const moving = moveObject(context, { ...ref, name: 'k\0' }, (info) => info, {});
  await expect(moving).rejects.toMatchObject({ kind: 'invalid' });
});
