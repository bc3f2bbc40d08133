/** Completions and aborts that fail midway, or meet another process's claim. */
import { expect, test, vi } from 'vitest';
import { withCode } from '#common/testing/failures';
import { partIvsField } from '../encryption/object-encryption.ts';
import { objectTable, partRef, partTable, uploadRef, uploadTable } from '../rows/tables.ts';
import { failWithoutQuorum, hookedService } from '../testing/hooked-service.ts';
import { abortUpload, completeUpload } from './complete-upload.ts';
import { allParts, type Completer, encodePart, encodeUpload, getUpload } from './upload-rows.ts';

/** An upload with two parts, of which a completion uses the first. */
async function start({ soleCoordinator = false, isVersioned = true } = {}) {
  const world = hookedService({ soleCoordinator });
  const { service, context, cluster, before } = world;
  const system = isVersioned ? { versioning: 'enabled' } : {};
  const { container } = await service.containers.create({ account: 'a', name: 'c', system });
  const { uploadId } = await service.uploads.create({ container, name: 'k' }, {});
  const ref = { container, name: 'k', uploadId };
  const row = uploadRef(container, 'k', uploadId);
  const { etag } = await service.uploads.putPart({ ...ref, number: 1, body: Buffer.from('used') });
  await service.uploads.putPart({ ...ref, number: 2, body: Buffer.from('unused') });
  const { upload } = await getUpload(context, ref);
  const complete = (number = 1) => completeUpload(context, { ...ref, parts: [{ number, etag }] });
  /** Runs after the claim, before the upload is ended or reopened. */
  const beforeEnd = (hook: () => unknown) => before(uploadTable, () => before(uploadTable, hook));
  return {
    ...{ ...world, ref, complete, beforeEnd },
    other: { by: 'other', atUs: world.clock.latestUs() },
    abort: () => abortUpload(context, ref),
    claim: (claim?: Completer) =>
      context.tables.put(
        row,
        encodeUpload({ upload, state: 'completing', ...(claim && { claim }) }),
      ),
    reopen: () => context.tables.put(row, encodeUpload({ upload, state: 'open' })),
    remove: () => context.tables.delete(row),
    state: async () => (await getUpload(context, ref)).state,
    partCount: async () => (await cluster.tables.totals(partTable, uploadId)).rows,
    async writeObjectOnly() {
      beforeEnd(failWithoutQuorum);
      await expect(complete()).rejects.toThrow(withCode('no-quorum'));
    },
  };
}

test.each([true, false])(
  'a repeat frees only the unused parts (versions: %s)',
  async (isVersioned) => {
    const { writeObjectOnly, complete, partCount, blobsLeft, context } = await start({
      isVersioned,
    });
    await writeObjectOnly();
    const discard = vi.spyOn(context.garbage, 'add');
    const { info } = await complete();
    expect(info.system).not.toHaveProperty([partIvsField]);
    expect(discard.mock.calls.flatMap(([, blobs]) => blobs)).toMatchObject([{ length: 6 }]);
    expect([await partCount(), await blobsLeft()]).toEqual([0, 1]);
  },
);

test('a repeat adds no version if the first write lands after its search', async () => {
  const { claim, before, complete, service, ref, writeObjectOnly } = await start();
  await claim();
  before(uploadTable, writeObjectOnly);
  await complete();
  const { entries } = await service.containers.listVersions(ref.container, { limit: 9 });
  expect(entries).toHaveLength(1);
});

test.each(['process', 'time'])('the parts stay for a claim of another %s', async (what) => {
  const { beforeEnd, before, claim, other, complete, context, partCount, state } = await start();
  const later = what === 'process' ? other : { by: context.processId, atUs: other.atUs + 1 };
  beforeEnd(() => claim(later));
  await complete();
  before(uploadTable, () => claim({ by: 'third', atUs: 0 }));
  await complete();
  expect([await state(), await partCount()]).toEqual(['completing', 2]);
});

test('a completion succeeds if another has ended the upload meanwhile', async () => {
  const { beforeEnd, remove, complete } = await start();
  beforeEnd(remove);
  expect((await complete()).info.size).toBe(4);
});

test.each(['earlier', 'later'])('a refusal does not undo the %s claim of another', async (when) => {
  const { beforeEnd, claim, other, complete, state } = await start();
  if (when === 'earlier') await claim();
  else beforeEnd(() => claim(other));
  await expect(complete(3)).rejects.toMatchObject({ kind: 'invalid' });
  expect(await state()).toBe('completing');
});

test.each(['claim', 'reopening', 'abort'])(
  'an upload that ends before its %s is missing',
  async (step) => {
    const { before, beforeEnd, remove, complete, abort } = await start();
    if (step === 'reopening') beforeEnd(remove);
    else before(uploadTable, remove);
    await expect(step === 'abort' ? abort() : complete(3)).rejects.toThrow(
      withCode('upload-missing'),
    );
  },
);

test('an abort yields to a new claim, writes nothing beside it, and follows a reopening', async () => {
  const { before, claim, other, abort, reopen, blobsLeft } = await start();
  before(objectTable, failWithoutQuorum);
  before(uploadTable, () => claim(other));
  await expect(abort()).rejects.toThrow(withCode('upload-completing'));
  before(uploadTable, reopen);
  await abort();
  before(objectTable, () => undefined);
  expect(await blobsLeft()).toBe(0);
});

test('an abort does not succeed for an object that exists, even if its upload is claimed again', async () => {
  const { writeObjectOnly, before, claim, other, abort } = await start();
  await writeObjectOnly();
  before(uploadTable, () => claim(other));
  await expect(abort()).rejects.toThrow(withCode('upload-missing'));
});

test.each([
  [25_000, false],
  [40_000, true],
])('a claim is usable after %i ms (sole coordinator: %s)', async (ms, soleCoordinator) => {
  const { before, clock, complete } = await start({ soleCoordinator });
  before(uploadTable, () => clock.advance(ms));
  expect((await complete()).info.size).toBe(4);
});

test('a completion and its repeat list no versions, and a malformed ID reads one page', async () => {
  const { service, ref, cluster, complete, context } = await start();
  for (let at = 0; at < 120; at++) await service.objects.put({ ...ref, body: Buffer.alloc(0) });
  let pages = 0;
  cluster.fault = (operation, what) => {
    if (operation === 'list' && !what.startsWith(partTable)) pages += 1;
  };
  await complete();
  await complete();
  expect(pages).toBe(0);
  const malformed = completeUpload(context, { ...ref, uploadId: '1z', parts: [] });
  await expect(malformed).rejects.toThrow(withCode('upload-missing'));
  expect(pages).toBe(1);
});

test.each([
  ['claimed', 2],
  ['ended', 1],
])(
  'a repeat finds the object of an upload that is %s, with a clock %i h ahead',
  async (state, hours) => {
    const { service, ref, context, clock } = await start();
    await clock.advance(1);
    const ahead = vi.spyOn(clock, 'nowUs').mockReturnValue(clock.nowUs() + 1000 + hours * 3600e6);
    const upload = await service.uploads.create(ref, {});
    ahead.mockRestore();
    const at = { ...ref, uploadId: upload.uploadId };
    const parts = [await service.uploads.putPart({ ...at, number: 1, body: Buffer.from('late') })];
    const { info } = await completeUpload(context, { ...at, parts });
    await clock.advance(1);
    await service.objects.put({ ...ref, body: Buffer.from('newer') });
    const row = uploadRef(at.container, at.name, at.uploadId);
    if (state === 'claimed')
      await context.tables.put(row, encodeUpload({ upload, state: 'completing' }));
    expect((await completeUpload(context, { ...at, parts })).info.versionId).toBe(info.versionId);
  },
);

test('the object has the IVs of its encrypted parts', async () => {
  const { context, ref, complete } = await start();
  const iv = Buffer.alloc(16, 1).toString('base64');
  for (const row of await allParts(context, ref.uploadId))
    await context.tables.put(partRef(ref.uploadId, row.part.number), encodePart({ ...row, iv }));
  expect((await complete()).info.system[partIvsField]).toBe(iv);
});

test('a part row that cannot be deleted is logged, and the others are deleted', async () => {
  const { cluster, context, abort, partCount } = await start();
  const info = vi.spyOn(context.log, 'info');
  let deletions = 0;
  cluster.fault = (operation) => operation === 'delete' && deletions++ === 0 && failWithoutQuorum();
  await abort();
  const logged = info.mock.calls.length;
  info.mockRestore();
  expect([logged, await partCount()]).toEqual([1, 1]);
});
