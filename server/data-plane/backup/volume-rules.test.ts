/** Which volumes a cloud's backup takes, prunes and restores over. */
import { assert, expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { StoredKeys } from '#core/secret/stored-keys';
import { backupFixture } from '../../../block-gateway/testing/backup-fixture.ts';
import { adapterOf, salt } from './testing/volume-adapter.ts';

const down = new Failure('unreachable', 'down', 'Down');
const encryption = { keyId: 'key', cipher: 'aes-256-xts' } as const;

async function start(request = {}) {
  const scene = await backupFixture(request);
  const { id, volumes } = scene;
  const call = vi.fn(async (_name: string): Promise<object[]> => []);
  const restoreIscsi = vi.fn();
  const adapter = adapterOf(scene, { call, restoreIscsi });
  const work = { store: scene.place.store, signal: new AbortController().signal };
  const attempt = (backupId = '1') => adapter.backUp(work, { id, backupId });
  return {
    ...{ ...scene, call, restoreIscsi, adapter, work, attempt },
    info: await volumes.get(id),
    backUp: async () => (await attempt()) ?? assert.fail(),
    create: (id: string, name = 'v') => volumes.create({ id, name, project: 'q', sizeBytes: 512 }),
  };
}

test('a backup without a manifest expires with a later one, or unfinished with its volume', async () => {
  const { id, objects, attempt, adapter, work, calls, place, volumes } = await start();
  const add = (year: number, name: string) =>
    objects.set(`${id}/${year}-01-01T00-00-00-000Z/${name}`, Buffer.alloc(1));
  const left = async () => {
    await adapter.prune(work, '2');
    return (await calls.list(place)).map(({ state }) => state);
  };
  await attempt();
  objects.set('.note', Buffer.alloc(1));
  add(1960, 'manifest');
  add(2100, 'manifest');
  add(2101, '00000000');
  await expect(adapter.prune({ ...work, signal: AbortSignal.abort(down) }, '2')).rejects.toBe(down);
  for (const error of [down, Object.assign(new Error('Other'), { code: 'volume-missing' })]) {
    vi.spyOn(volumes, 'get').mockRejectedValueOnce(error);
    await expect(left()).rejects.toBe(error);
  }
  expect(await left()).toEqual(['damaged', 'unfinished']);
  await volumes.delete(id);
  expect(await left()).toEqual(['damaged']);
});

test('a failure is ignored only if the volume is being deleted', async () => {
  const { attempt, volumes, info, adapter, id } = await start();
  const backup = vi.spyOn(volumes, 'backup').mockRejectedValue(down);
  await expect(attempt()).rejects.toBe(down);
  const get = vi.spyOn(volumes, 'get').mockResolvedValue({ ...info, state: 'deleting' });
  get.mockResolvedValueOnce(info);
  expect(await attempt()).toBeUndefined();
  get.mockResolvedValueOnce(info);
  backup.mockRejectedValue(new TypeError('Bug'));
  await expect(attempt()).rejects.toThrow(TypeError);
  vi.spyOn(volumes, 'listSnapshots').mockRejectedValue(down);
  await adapter.release(id);
});

test('a backup fails if the key changes meanwhile', async () => {
  const { attempt, volumes, info } = await start({ encryption });
  const { encryption: _, ...plain } = info;
  vi.spyOn(volumes, 'get').mockResolvedValueOnce(info).mockResolvedValue(plain);
  await expect(attempt()).rejects.toThrow(withCode('volume-busy'));
});

test('a restore brings the key and the targets, and refuses an unknown record', async () => {
  const { backUp, adapter, work, volumes, restoreIscsi, id } = await start({ encryption });
  const volume = await backUp();
  expect(await adapter.compare(work, volume)).toBeUndefined();
  await adapter.restore(work, volume);
  expect(restoreIscsi).toHaveBeenCalledWith(id, []);
  const keys = new StoredKeys('volume-key', { ...volumes.options, secret: salt });
  expect(await keys.find('key')).toMatchObject({ projectId: 'p' });
  await expect(adapter.restore(work, { ...volume, record: '{}' })).rejects.toThrow(
    withCode('newer-backup'),
  );
});

test('names are read once in each round', async () => {
  const { adapter, call, id } = await start();
  await adapter.findNext('p', '');
  call.mockResolvedValue([{ id, name: 'renamed' }]);
  expect(await adapter.findNext('p', '0')).toEqual({ id, name: 'v' });
  expect(await adapter.findNext('p', '')).toEqual({ id, name: 'renamed' });
});

test('a restore under a name continues only its own interrupted volume', async () => {
  const { backUp, adapter, work, call, volumes, info, create } = await start();
  const volume = await backUp();
  const restore = vi.spyOn(volumes, 'restore').mockResolvedValue(info);
  const chosenId = async () => {
    await adapter.restore(work, volume, { name: 'v', project: 'q' });
    return restore.mock.lastCall?.[0].id ?? '';
  };
  call.mockResolvedValueOnce([{ name: 'v' }]);
  await expect(chosenId()).rejects.toThrow(withCode('volume-exists'));
  call.mockResolvedValue([{ name: 'other' }, { name: 'v', state: 'unmanaged' }]);
  const stem = (await chosenId()).slice(0, -2);
  expect(call.mock.lastCall?.[0]).toBe('volume-adopt');

  const others = [await create(`${stem}00`), await create(`ffffffff${stem.slice(8)}01`)];
  for (let at = 10; at < 26; at++) others.push(await create(stem + at, 'other'));
  vi.spyOn(volumes, 'get').mockImplementation(async (id) =>
    id === `${stem}00` ? info : { ...info, state: 'creating' },
  );
  expect(others.map(({ id }) => id)).not.toContain(await chosenId());
  await create(`${stem}99`);
  expect(await chosenId()).toBe(`${stem}99`);
});
