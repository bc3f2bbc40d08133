/** Schedules, undo points, exports of snapshots and deleted parents, over the real gateway. */
// @slow

import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { Failure, systemClock, systemRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { updateRows } from '#core/state';
import { MemoryStore } from '../../block-gateway/testing/memory-store.ts';
import { volumeExports } from '../../block-gateway/volumes/nbd-exports.ts';
import type { VolumeTables } from '../../core/volume/tables.ts';
import {
  newVolumeTestStorage,
  projects,
  startVolumeCloud,
} from '../../core/volume/testing/cloud.ts';
import { gatewayOver } from './gateway-cloud.ts';

const hourUs = 3_600_000_000;
const gib = 2 ** 30;
let aheadUs = 0;
const clock = { ...systemClock, nowUs: () => systemClock.nowUs() + aheadUs };
const store = new MemoryStore();
const { volumes: engine, gateway } = await gatewayOver(store, undefined, {
  clock,
  random: systemRandom,
});
const remains = newVolumeTestStorage();
const start = () =>
  startVolumeCloud({ snapshotsPerProject: 2 }, 'sqlite', { gateway, remains, clock });
let cloud = await start();
const operator = () =>
  cloud.forOperator({
    store: engine,
    adminProject: async () => projects.one,
    isServerDisk: async () => false,
  });

afterEach(async () => {
  vi.restoreAllMocks();
  await ask(
    200,
    'PUT',
    `/os-quota-sets/${projects.one}`,
    { quota_set: { gigabytes: 1000 } },
    'admin',
  );
  for (const { id } of (await ask(200, 'GET', '/volumes')).volumes)
    await ask(202, 'DELETE', `/volumes/${id}?cascade=true`);
  expect(await usage()).toEqual({ snapshots: 0, gigabytes: 0 });
});
afterAll(async () => {
  await cloud.close();
  await remains.database.remove();
  await engine.close();
});

async function ask(status: number, method: string, path: string, body?: object, token = 'member') {
  const answer = await cloud.call(token, method, path, body, '3.70');
  expect(answer.status, answer.text).toBe(status);
  await cloud.settled();
  return answer.body;
}

const newVolume = async (more = {}): Promise<string> =>
  (await ask(202, 'POST', '/volumes', { volume: { size: 1, ...more } })).volume.id;
const snapshot = async (volume_id: string, name: string): Promise<string> =>
  (await ask(202, 'POST', '/snapshots', { snapshot: { volume_id, name } })).snapshot.id;
const listed = async (): Promise<{ id: string; name: string }[]> =>
  (await ask(200, 'GET', '/snapshots?sort=created_at:asc')).snapshots;
const names = async () =>
  (await listed()).map(({ name }) => name.replace(/^auto-.*-(..)..$/, '$1'));
const act = (status: number, id: string, body: object, token?: string) =>
  ask(status, 'POST', `/volumes/${id}/action`, body, token);
const schedule = (id: string, keep: string, status = 200, token?: string) =>
  ask(status, 'PUT', `/volumes/${id}/snapshot-schedule`, { schedule: { keep } }, token);
const undoPoints = async (id: string): Promise<{ id: string; expires_at: string }[]> =>
  (await ask(200, 'GET', `/volumes/${id}/undo-points`)).undo_points;

async function usage() {
  const { quota_set: set } = await ask(200, 'GET', `/os-quota-sets/${projects.one}?usage=true`);
  return { snapshots: set.snapshots.in_use, gigabytes: set.gigabytes.in_use };
}

async function write(id: string, byte: number): Promise<void> {
  const { volume, release } = await engine.open(id);
  await volume.write(0, Buffer.alloc(4096, byte), 0, 4096);
  await volume.flush();
  release();
}

async function read(id: string): Promise<number | undefined> {
  const { volume, release } = await engine.openReadOnly(id);
  const bytes = Buffer.alloc(4096);
  await volume.read(0, 4096, bytes, 0);
  await release();
  return bytes[0];
}

/** Sets the clock to the next time that this hour of UTC begins. */
function goTo(hour: number): void {
  const dayUs = 24 * hourUs;
  aheadUs += dayUs - ((clock.nowUs() - hour * hourUs) % dayUs);
}

/** One visit starts a snapshot, and the next finds it. */
async function runScheduler(): Promise<void> {
  for (let visit = 0; visit < 2; visit++) {
    await cloud.scheduler.step(new AbortController().signal);
    await cloud.settled();
    aheadUs += 1_000_000;
  }
}

async function runAt(...hours: number[]): Promise<void> {
  for (const hour of hours) {
    goTo(hour);
    await runScheduler();
  }
}

async function scheduledVolume(keep: string): Promise<string> {
  const id = await newVolume();
  goTo(1);
  await schedule(id, keep);
  await runScheduler();
  return id;
}

test('a schedule keeps its count through a restart, and deletes only its own snapshots', async () => {
  const id = await scheduledVolume('hourly=2');
  await write(id, 1);
  const mine = await snapshot(id, 'auto-mine');
  await runAt(2);
  const [, , second] = await listed();
  await ask(200, 'PUT', `/snapshots/${second?.id}`, { snapshot: { name: 'keeper' } });
  await cloud.close();
  cloud = await start();
  await runAt(3, 4, 5);
  expect(await names()).toEqual(['auto-mine', 'keeper', '04', '05']);
  expect((await engine.listSnapshots(id)).length).toBe(4);
  expect(await usage()).toEqual({ snapshots: 2, gigabytes: 3 });
  expect(await cloud.scheduler.status()).toEqual({ problems: [], subjects: [], notes: [] });

  const [, , scheduled] = await listed();
  await ask(413, 'PUT', `/snapshots/${scheduled?.id}`, { snapshot: { name: 'a third' } });
  expect(await read(await newVolume({ snapshot_id: scheduled?.id }))).toBe(1);
  await act(400, id, { revert: { snapshot_id: mine } });
  await act(202, id, { revert: { snapshot_id: second?.id } });

  await schedule(id, 'hourly=1');
  await runScheduler();
  expect(await names()).toEqual(['auto-mine', 'keeper', '04', '05']);
  await runAt(6);
  expect(await schedule(id, 'none')).toEqual({ schedule: null });
  await runAt(7);
  expect(await names()).toEqual(['auto-mine', 'keeper', '06']);
});

test('a schedule that fails is reported, loses no snapshot, and resumes', async () => {
  const id = await scheduledVolume('hourly=2');
  await runAt(2);
  const refusal = new Failure('conflict', 'refused', 'The disks are full');
  const failing = vi.spyOn(gateway, 'snapshot').mockRejectedValue(refusal);
  await runAt(3, 2, 1);
  expect(await names()).toEqual(['01', '02']);
  expect((await cloud.scheduler.status()).problems).toEqual([
    expect.stringMatching(`volume ${id} has missed .*T03:00:00Z: The disks are full`),
  ]);
  expect((await cloud.scheduler.status()).subjects).toEqual([id]);
  const shown = await ask(200, 'GET', `/volumes/${id}/snapshot-schedule`);
  expect(shown.schedule).toMatchObject({ missed: true, failure: refusal.message });
  failing.mockRestore();
  await runAt(9);
  expect(await names()).toEqual(['02', '09']);
  expect(await cloud.scheduler.status()).toEqual({
    subjects: [],
    problems: [],
    notes: [expect.stringMatching(/from .*T03:00:00Z until .*T09:00/)],
  });
});

test('a schedule continues after the clock has gone back, and rests with a deleted volume', async () => {
  const id = await scheduledVolume('hourly=1');
  aheadUs -= 5 * hourUs;
  await runScheduler();
  await runAt(21);
  expect(await names()).toEqual(['21', '01']);
  await cloud.call('member', 'DELETE', `/volumes/${id}?cascade=true&retire_for=86400`);
  goTo(22);
  await cloud.scheduler.step(new AbortController().signal);
  expect((await engine.listSnapshots(id)).length).toBe(2);
  expect((await cloud.scheduler.status()).problems).toEqual([]);
  await act(202, id, { restore: null });
});

test("a schedule counts what it stores, and only the operator's exceeds the quota", async () => {
  const limit = (gigabytes: number) =>
    ask(200, 'PUT', `/os-quota-sets/${projects.one}`, { quota_set: { gigabytes } }, 'admin');
  const measured = async () => {
    while ((await cloud.keptData.step()) === 'busy');
    return (await usage()).gigabytes;
  };
  await limit(1);
  const id = await scheduledVolume('hourly=24,daily=7');
  await runAt(2, 3);
  expect([await names(), await measured()]).toEqual([['01', '02', '03'], 1]);

  const space = { liveBytes: 0, pinnedBytes: 1.5 * gib };
  vi.spyOn(gateway, 'report').mockImplementation(async (ids) => {
    const reports = await engine.report(ids);
    return { ...reports, volumes: reports.volumes.map((one) => ({ ...one, space })) };
  });
  await limit(3);
  await runAt(4);
  expect(await measured()).toBe(3);
  await runAt(5);
  expect(await measured()).toBe(3);
  await ask(413, 'POST', '/volumes', { volume: { size: 1 } });

  space.pinnedBytes = 2.5 * gib;
  await runAt(6);
  expect(await measured()).toBe(4);
  await schedule(id, 'hourly=1', 413);
  await schedule(id, 'hourly', 400);
  await schedule(id, 'none', 403, 'reader');
  await schedule(id, 'none', 404, 'other');
  await runAt(7, 8);
  expect((await cloud.scheduler.status()).problems).toEqual([expect.stringContaining('quota')]);
  await operator().prepareSchedule('hourly=9')?.(id);
  await runScheduler();
  expect((await names()).at(-1)).toBe('08');

  expect(await measured()).toBe(4);
  const remove = async (at: number) => {
    await ask(202, 'DELETE', `/snapshots/${(await listed()).at(at)?.id}`);
    return await measured();
  };
  expect(await remove(-1), 'the others still keep the data').toBe(4);
  space.pinnedBytes = 0.5 * gib;
  expect(await remove(0)).toBe(2);
});

test('a schedule takes one snapshot at a time, and gives it a name of its own', async () => {
  const id = await scheduledVolume('hourly=3');
  const [first] = await listed();
  const taking = { operation_id: 'running', operation_kind: 'snapshot.create' };
  const set = (table: 'volume_snapshot' | 'volume_schedule', key: string, change: object) =>
    updateRows(cloud.state.db.$extendTables<VolumeTables>(), table, { id: key }, change);
  // Its data is stored, but its operation has not ended.
  await set('volume_snapshot', first?.id ?? '', taking);
  await set('volume_schedule', id, { due_at_us: clock.nowUs(), visit_at_us: 0 });
  await runScheduler();
  await set('volume_snapshot', first?.id ?? '', { operation_id: null });
  expect(await listed()).toHaveLength(1);

  goTo(2);
  const name = `auto-${new Date(clock.nowUs() / 1000).toISOString().slice(0, 10)}-0200`;
  await snapshot(id, name);
  await runScheduler();
  expect((await listed()).map((one) => one.name)).toEqual([first?.name, name, `${name}-2`]);
});

test('nothing is pruned during a recovery', async () => {
  await scheduledVolume('hourly=1');
  vi.spyOn(cloud.operations.restore, 'holdsDeletions').mockResolvedValue(true);
  await runAt(2);
  expect(await names()).toEqual(['01', '02']);
});

test("a revert can be undone for a day, and changes none of Cinder's lists or quotas", async () => {
  const id = await newVolume();
  await write(id, 1);
  const good = await snapshot(id, 'good');
  const lists = async () => [
    await listed(),
    await usage(),
    await ask(200, 'GET', '/manageable_snapshots?host=here', undefined, 'admin'),
  ];
  const before = await lists();
  await write(id, 2);
  await act(202, id, { revert: { snapshot_id: good } });
  expect([await read(id), await lists()]).toEqual([1, before]);
  const [point] = await undoPoints(id);
  const leftMs = Date.parse(`${point?.expires_at}Z`) - clock.nowUs() / 1000;
  expect(Math.round(leftMs / 3_600_000)).toBe(24);
  await act(400, id, { 'pileus-revert': { undo_point_id: good } });
  await act(202, id, { 'pileus-revert': { undo_point_id: point?.id } });
  expect(await read(id)).toBe(2);

  for (let byte = 10; byte < 16; byte++) {
    await write(id, byte);
    await act(202, id, { revert: { snapshot_id: good } });
  }
  const kept = await undoPoints(id);
  for (const [at, one] of kept.slice(2).entries()) {
    await act(202, id, { 'pileus-revert': { undo_point_id: one.id } });
    expect(await read(id)).toBe(10 + at);
  }
  expect([kept.length, kept[0]]).toEqual([8, point]);
  await write(id, 3);
  const last = await operator().revert(id, { snapshot: good });
  await operator().revert(id, { snapshot: last?.id ?? '' });
  expect([await read(id), (await undoPoints(id)).length]).toEqual([3, 16]);
  await ask(202, 'DELETE', `/snapshots/${good}`);
  await ask(202, 'DELETE', `/volumes/${id}`);
  await expect(engine.get(id)).rejects.toThrow(withCode('volume-missing'));
});

test('a refused revert leaves no undo point, and a transfer passes none on', async () => {
  const id = await newVolume();
  const good = await snapshot(id, 'good');
  const { release } = await engine.open(id);
  await expect(operator().revert(id, { snapshot: good })).rejects.toThrow(
    withCode('volume-in-use'),
  );
  release();
  await expect(operator().revert(id, { atMs: 1 })).rejects.toThrow(withCode('not-in-retention'));
  expect(await undoPoints(id)).toEqual([]);
  await operator().revert(id, { snapshot: good });
  const { transfer } = await ask(202, 'POST', '/volume-transfers', { transfer: { volume_id: id } });
  expect(await undoPoints(id)).toHaveLength(1);
  const accept = { auth_key: transfer.auth_key };
  await ask(202, 'POST', `/volume-transfers/${transfer.id}/accept`, { accept });
  expect(await undoPoints(id)).toEqual([]);
});

test('what needs the place of an undo point is refused until that is deleted', async () => {
  const id = await newVolume();
  const { backup } = await ask(202, 'POST', '/backups', { backup: { volume_id: id } });
  const good = await snapshot(id, 'good');
  const revert = (status: number) => act(status, id, { revert: { snapshot_id: good } });
  for (let count = 0; count < 4; count++) await revert(202);
  // As if each undo point, the snapshot and the pin of the backup held a whole volume of their own.
  const all = await engine.report([id]);
  const space = { liveBytes: gib, pinnedBytes: 6 * gib };
  const volumes = all.volumes.map((one) => ({ ...one, space }));
  vi.spyOn(gateway, 'report').mockResolvedValue({ ...all, volumes });
  expect(JSON.stringify(await revert(409))).toContain('no room for another');
  const remove = (point: string, status = 204, token?: string) =>
    ask(status, 'DELETE', `/volumes/${id}/undo-points/${point}`, undefined, token);
  const first = (await undoPoints(id))[0]?.id ?? '';
  await remove(first, 403, 'reader');
  await remove(good, 404);
  await remove(first);
  await revert(202);
  await ask(202, 'DELETE', `/snapshots/${good}`);
  const restore = (status: number) =>
    ask(status, 'POST', `/backups/${backup.id}/restore`, { restore: { volume_id: id } });
  expect(JSON.stringify(await restore(400))).toContain('has undo points');
  for (const point of await undoPoints(id)) await remove(point.id);
  await restore(202);
  await ask(202, 'DELETE', `/backups/${backup.id}`);
});

/** It had the byte 1 at the time, which has no offset, and has had 2 for half an hour. */
async function volumeWithHistory() {
  const id = await newVolume();
  await engine.change(id, { retentionS: 86_400 });
  await write(id, 1);
  const time = new Date((clock.nowUs() + hourUs / 4) / 1000).toISOString().slice(0, -1);
  aheadUs += hourUs / 2;
  await write(id, 2);
  aheadUs += hourUs / 2;
  return { id, time };
}

test("a revert's time is UTC in every zone, and must have passed", async () => {
  const { id, time } = await volumeWithHistory();
  vi.stubEnv('TZ', 'America/New_York');
  await act(202, id, { 'pileus-revert': { as_of: time } }).finally(() => vi.unstubAllEnvs());
  expect(await read(id)).toBe(1);
  for (const as_of of ['2999-01-01T00:00:00Z', '01/02/2020'])
    await act(400, id, { 'pileus-revert': { as_of } });
  const atMs = (clock.nowUs() + hourUs) / 1000;
  await expect(operator().revert(id, { atMs })).rejects.toThrow(withCode('refused'));
});

test('the recipient of a transfer cannot return to what the donor has overwritten', async () => {
  const { id, time } = await volumeWithHistory();
  const { transfer } = await ask(202, 'POST', '/volume-transfers', { transfer: { volume_id: id } });
  const accept = { auth_key: transfer.auth_key };
  await ask(202, 'POST', `/volume-transfers/${transfer.id}/accept`, { accept }, 'other');
  await act(202, id, { 'pileus-revert': { as_of: `${time}Z` } }, 'other');
  expect([await read(id), (await engine.get(id)).retentionS]).toEqual([2, 86_400]);
  await ask(202, 'DELETE', `/volumes/${id}`, undefined, 'other');
});

test.each([
  [{ no_snapshots: true }, 0],
  [{ 'pileus:scheduled_snapshots': true }, 1],
])('a volume with a scheduled snapshot is offered only with %o', async (choice, passed) => {
  const id = await scheduledVolume('hourly=2');
  const offer = (status: number, more: object) =>
    ask(status, 'POST', '/volume-transfers', { transfer: { volume_id: id, ...more } });
  await offer(400, {});
  await offer(400, { no_snapshots: false });
  const { transfer } = await offer(202, choice);
  expect(await listed()).toHaveLength(1);
  const accept = { auth_key: transfer.auth_key };
  await ask(202, 'POST', `/volume-transfers/${transfer.id}/accept`, { accept }, 'other');
  expect((await ask(200, 'GET', '/snapshots', undefined, 'other')).snapshots).toHaveLength(passed);
  expect(await engine.listSnapshots(id)).toHaveLength(passed);
  await ask(202, 'DELETE', `/volumes/${id}?cascade=true`, undefined, 'other');
});

test('a transfer that the storage interrupts is completed before anyone can use the volume', async () => {
  const { id, time } = await volumeWithHistory();
  const address = new URL((await operator().addressOf(id)).nbd ?? '').pathname.slice(1);
  const { transfer } = await ask(202, 'POST', '/volume-transfers', { transfer: { volume_id: id } });
  const post = (path: string, body: object) => cloud.call('other', 'POST', path, body, '3.70');
  const revert = { 'pileus-revert': { as_of: `${time}Z` } };
  let early = 0;
  vi.spyOn(gateway, 'change').mockImplementationOnce(async () => {
    early = (await post(`/volumes/${id}/action`, revert)).status;
    throw new Failure('unreachable', 'no-quorum', 'The storage is down');
  });
  const accept = { auth_key: transfer.auth_key };
  const { status } = await post(`/volume-transfers/${transfer.id}/accept`, { accept });
  await cloud.settled();
  const { project } = await engine.get(id);
  const grant = await engine.attachments.authenticate(address);
  expect([status, early, project, await read(id), grant]).toEqual([
    202,
    409,
    projects.two,
    2,
    undefined,
  ]);
  await ask(202, 'DELETE', `/volumes/${id}`, undefined, 'other');
});

test('an export serves a snapshot read-only to the network, and keeps it from the schedule', async () => {
  const id = await scheduledVolume('hourly=1');
  await write(id, 1);
  await runAt(2);
  await write(id, 2);
  const [{ id: snapshot_id = '' } = {}] = await listed();
  const path = `/volumes/${id}/exports`;
  await ask(400, 'POST', path, { export: { snapshot_id, read_only: false } });
  await ask(404, 'POST', `/volumes/${await newVolume()}/exports`, { export: { snapshot_id } });
  const created = (await ask(201, 'POST', path, { export: { name: 'old', snapshot_id } })).export;
  await ask(409, 'POST', path, { export: { name: 'old', read_only: true } });
  // Release 0.5.0 reads only version 1, and would serve the volume.
  const row = await store.tables.get({ table: 'volume-attach', partition: id, sort: 'old' });
  expect(JSON.parse(String(row?.meta))).toMatchObject({ version: 2, snapshot: snapshot_id });
  const { export_name, psk_identity } = created.connection;
  for (const client of [
    { local: false, tls: false },
    { local: false, tls: true, identity: psk_identity },
  ]) {
    const options = { client, contexts: [], cut: () => {} };
    const { device, readOnly, release } = await volumeExports(engine).attach(export_name, options);
    const bytes = Buffer.alloc(4096);
    await device.read(0, 4096, bytes, 0);
    release();
    expect([bytes[0], readOnly]).toEqual([1, true]);
  }
  await ask(400, 'DELETE', `/snapshots/${snapshot_id}`);
  await runAt(3);
  expect(await names()).toEqual(['02', '03']);
  await ask(204, 'DELETE', `${path}/old`);
  await runAt(4);
  expect(await names()).toEqual(['04']);
});

test('what a deleted parent keeps is shown, and counted beyond the size of its clones', async () => {
  const parent = await newVolume();
  await write(parent, 1);
  const clones = [
    await newVolume({ source_volid: parent }),
    await newVolume({ source_volid: parent }),
  ];
  await ask(202, 'DELETE', `/volumes/${parent}`);
  const measure = async () => {
    aheadUs += hourUs;
    await ask(202, 'DELETE', `/volumes/${await newVolume()}`);
    while ((await cloud.keptData.step()) === 'busy');
    return (await ask(200, 'GET', `/volume-statistics?ids=${clones[0]}`)).statistics[0];
  };
  expect((await measure()).deleted_parent_bytes).toBeGreaterThanOrEqual(4096);
  expect((await usage()).gigabytes).toBe(2);

  let project = 'another';
  const inflated = vi.spyOn(gateway, 'report').mockImplementation(async (ids) => {
    const reports = await engine.report(ids);
    const volumes = reports.volumes.map((one) => ({
      ...one,
      deletedParents: one.deletedParents.map((kept) => ({ ...kept, project, keptBytes: 6 * gib })),
    }));
    return { ...reports, volumes };
  });
  // What another project's volume keeps for its other clones is not counted here.
  expect([(await measure()).extra_quota_gib, (await usage()).gigabytes]).toEqual([0, 2]);
  project = projects.one;
  expect([(await measure()).extra_quota_gib, (await usage()).gigabytes]).toEqual([2, 6]);
  await ask(200, 'PUT', `/os-quota-sets/${projects.one}`, { quota_set: { gigabytes: 6 } }, 'admin');
  await ask(413, 'POST', '/volumes', { volume: { size: 1 } });
  await ask(202, 'DELETE', `/volumes/${clones[1]}`);
  inflated.mockRestore();
  expect([(await measure()).extra_quota_gib, (await usage()).gigabytes]).toEqual([0, 1]);
});
