/** Servers and guests after a restore of the database. */
import { afterAll, expect, test } from 'vitest';
import { Failure, systemClock } from '#common';
import { withCode } from '#common/testing/failures';
import type { Difference } from '#core/operations';
import { AwaitedVolumes } from '#core/recovery/awaited-volumes';
import { tablesOf } from '#core/state';
import { changeServers } from '../server-rows.ts';
import type { ComputeTables, ServerRow } from '../tables.ts';
import { imageId, startComputeCloud } from '../testing/cloud.ts';

const cloud = await startComputeCloud({ hosts: ['one', 'two'], settings: { restorableMs: 1 } });
afterAll(() => cloud.close());

const db = cloud.state.db.$extendTables<ComputeTables>();
const rowOf = (id: string) =>
  db.selectFrom('compute_server').selectAll().where('id', '=', id).executeTakeFirstOrThrow();
const setBack = (id: string, row: Partial<ServerRow>) =>
  cloud.state.transaction((transaction) =>
    changeServers(
      { clock: systemClock },
      tablesOf<ComputeTables>(transaction),
      (of) => [of('id', '=', id)],
      row,
    ),
  );
const status = async (id: string) =>
  (await cloud.call('member', 'GET', `/servers/${id}`)).body.server?.status;
const rootOf = (id: string) =>
  db.selectFrom('compute_disk').selectAll().where('server_id', '=', id).executeTakeFirstOrThrow();

async function make(): Promise<string> {
  const server = { name: 'web', imageRef: imageId, flavorRef: '1' };
  const { body } = await cloud.call('member', 'POST', '/servers', { server });
  await cloud.settled();
  return body.server.id;
}

async function guests(): Promise<string[]> {
  const lists = await Promise.all([...cloud.hypervisors.values()].map((one) => one.list()));
  return lists.flat().map(({ id }) => id);
}

async function differences(attached = new Map<string, string>()): Promise<Map<string, Difference>> {
  const found = new Map<string, Difference>();
  const comparing = cloud.compare({
    getVolume: async (id) => {
      if (cloud.disks.kept.has(id))
        return { state: 'ready', createdUs: [...cloud.disks.kept.keys()].indexOf(id) };
      throw new Failure('missing', 'volume-missing', 'There is no such volume');
    },
    hasAttachment: async () => false,
    foundAttachments: async () => [],
    findAttached: async (_project, attachment) => attached.get(attachment),
  });
  for await (const difference of comparing) found.set(difference.id, difference);
  return found;
}

test('nothing is deleted before the recovery is finished, and each difference can be settled', async () => {
  const ids: string[] = [];
  for (let count = 0; count < 7; count++) ids.push(await make());
  const [
    same = '',
    newer = '',
    binned = '',
    moved = '',
    rebuilt = '',
    deleted = '',
    detached = '',
  ] = ids;
  const { host } = await rowOf(moved);
  const [root, lost] = [await rootOf(rebuilt), await rootOf(deleted)];
  await setBack(newer, { deleted_at_us: systemClock.nowUs() });
  await setBack(binned, { mode: 'soft-deleted', power: 'stopped' });
  await setBack(moved, { host: host === 'one' ? 'two' : 'one' });
  await db
    .updateTable('compute_disk')
    .set({ volume_id: 'old' })
    .where('id', '=', root.id)
    .execute();
  const data = {
    id: 'data',
    kind: 'volume',
    device: 'vdb',
    boot_index: null,
    delete_on_termination: 1,
  };
  await db
    .insertInto('compute_disk')
    .values({ ...(await rootOf(detached)), ...data })
    .execute();
  await cloud.disks.delete(lost.volume_id, { force: true });
  for (const hypervisor of cloud.hypervisors.values()) await hypervisor.remove(deleted);
  await cloud.operations.restore.begin('command', 0);

  await cloud.reconcile();
  await cloud.settled();
  expect(await guests()).toEqual(expect.arrayContaining([newer, binned, moved]));
  const found = await differences(new Map([[root.id, root.volume_id]]));
  expect(ids.map((id) => [found.get(id)?.kind, found.get(id)?.atRisk === true])).toEqual([
    [undefined, false],
    ['unknown', true],
    ['pending', true],
    ['changed', true],
    ['changed', false],
    ['missing', false],
    ['changed', false],
  ]);

  for (const { repair } of found.values()) await repair?.();
  await found.get(binned)?.adopt?.({ userId: 'operator' });
  expect(await Promise.all([same, binned, moved, deleted].map(status))).toEqual([
    'ACTIVE',
    'ACTIVE',
    'ACTIVE',
    'ERROR',
  ]);
  expect([(await rowOf(moved)).host, (await rootOf(rebuilt)).volume_id]).toEqual([
    host,
    root.volume_id,
  ]);
  const left = await differences();
  expect([...left.keys()].sort()).toEqual([newer, deleted].sort());
  await left.get(deleted)?.delete?.();
  await cloud.settled();

  await cloud.operations.restore.finish();
  await cloud.reconcile();
  expect((await guests()).sort()).toEqual([same, binned, moved, rebuilt, detached].sort());
  expect(await status(deleted)).toBeUndefined();
  expect(cloud.disks.kept.has((await rootOf(newer)).volume_id)).toBe(true);
});

test('a root disk that a revert has kept is told from the one that the server uses', async () => {
  const id = await make();
  const root = await rootOf(id);
  const kindWith = async (volume: string) =>
    (await differences(new Map([[root.id, volume]]))).get(id)?.kind;
  await cloud.disks.create({ id: 'later', name: '', project: '' });
  expect(await kindWith('later')).toBe('changed');
  // The failed deletion of an earlier disk leaves its attachment.
  expect([await kindWith(root.volume_id), await kindWith('content')]).toEqual([
    undefined,
    undefined,
  ]);
});

test('on new hardware, the servers of lost hosts move here and can be started', async () => {
  const [id, suspended] = [await make(), await make()];
  const one = await db.selectFrom('compute_host').selectAll().executeTakeFirstOrThrow();
  await db
    .insertInto('compute_host')
    .values({ ...one, id: 'lost', name: 'lost' })
    .execute();
  await db
    .updateTable('compute_allocation')
    .set({ provider_id: 'lost' })
    .where('consumer_id', '=', id)
    .execute();
  await setBack(id, { host: 'lost' });
  await setBack(suspended, { power: 'suspended' });
  for (const hypervisor of cloud.hypervisors.values()) await hypervisor.remove(id);
  await cloud.forgetLostHosts();
  expect([await status(id), await status(suspended)]).toEqual(['SHUTOFF', 'SHUTOFF']);
  const hosts = await db
    .selectFrom('compute_host')
    .select(['id', 'name'])
    .orderBy('name')
    .execute();
  expect(hosts.map(({ name }) => name)).toEqual(['one', 'two']);
  const claims = db
    .selectFrom('compute_allocation')
    .select('provider_id')
    .distinct()
    .where('consumer_id', '=', id);
  expect(await claims.execute()).toEqual([{ provider_id: hosts[0]?.id }]);

  const start = () => cloud.call('member', 'POST', `/servers/${id}/action`, { 'os-start': null });
  const { restore } = cloud.operations;
  await restore.begin('command', 0);
  let isRestoring = true;
  const awaited = new AwaitedVolumes({
    restore,
    isRestoring: async () => isRestoring,
    recordedIds: async () => ['back', 'away'],
    isReady: async (volume) => volume === 'back',
  });
  await awaited.update();
  const refusal = await start();
  expect([refusal.status, JSON.stringify(refusal.body)]).toEqual([
    409,
    expect.stringContaining('restored from the backup'),
  ]);
  restore.checkResource?.({ type: 'volume', id: 'back' });
  expect(() => restore.checkResource?.({ type: 'volume', id: 'away' })).toThrow(
    withCode('volumes-restoring'),
  );
  isRestoring = false;
  await awaited.update();
  await start();
  await cloud.settled();
  expect([await status(id), (await rowOf(id)).host]).toEqual(['ACTIVE', 'one']);
});
