import { expect, test } from 'vitest';
import { purgeFenceScope } from '#wire';
import type { ReplicaTask } from '../machines/protocol.ts';
import { failures, ScriptedRepair } from '../testing/scripted-repair.ts';

const keyOf = (sort: string) => ({ table: 'object', partition: 'papers', sort, hash: 0 });
const blobOf = (letter: string) => ({ id: letter.repeat(32), hash: 0 });
const body = Buffer.from('ten bytes.');

class Partition extends ScriptedRepair {
  /** Stores a row and a blob of that name. */
  async hold(devices: readonly number[], name = 'a', timeUs = 1): Promise<this> {
    const row = { version: { timeUs, coordinator: 1 }, meta: Buffer.of(), body, bytes: 1 };
    for (const memory of devices.map((device) => this.world.memory(device))) {
      await memory.acceptRow({ ...row, key: keyOf(name), deleted: false, copied: true });
      await memory.putBlob(blobOf(name), [body], {});
    }
    return this;
  }

  repair(task: Partial<ReplicaTask> = {}) {
    const all = { partition: 0, rows: true, blobs: true, owners: [0, 1, 2], strangers: [] };
    return this.partitions.repair({ kind: 'replicas', ...all, ...task }, this.stop.signal);
  }

  /** The devices with the row `a`, and those with the blob, as in `012 01`. */
  async holders(): Promise<string> {
    let [rows, blobs] = ['', ''];
    for (const [device, memory] of this.world.memories.entries()) {
      if (await memory.readRow(keyOf('a'), { body: false })) rows += device;
      if (await memory.statBlob(blobOf('a'))) blobs += device;
    }
    return `${rows} ${blobs}`;
  }
}

const holding = (...devices: number[]) => new Partition().hold(devices);

test.each([
  [{ rows: false }, '0 012'],
  [{ blobs: false }, '012 0'],
  [{ rows: false, blobs: false, strangers: [3] }, '012 012'],
])('the task %o leaves the replicas on %s', async (task, holders) => {
  const partition = await holding(0);
  await partition.repair(task);
  expect(await partition.holders()).toBe(holders);
});

test('copies are counted, and without handoffs nothing else is read', async () => {
  const partition = await (await holding(2)).hold([2], 'b');
  expect(await partition.repair()).toMatchObject({ behind: [], irreparable: [] });
  expect(partition.tally).toMatchObject({ rows: 4, blobs: 4, bytes: 80, movedBytes: 0 });
  expect(['readRow', 'readBlob', 'wait 0'].map((call) => partition.count(call))).toEqual([0, 4, 2]);
});

test('a newer version is read from its holder, and a deleted blob is not counted', async () => {
  const partition = await (await holding(0, 1, 2)).hold([0], 'a', 2);
  for (const device of [1, 2]) await partition.world.memory(device).deleteBlob(blobOf('a'));
  partition.before.set('readBlob 0', () => partition.world.memory(0).deleteBlob(blobOf('a')));
  await partition.repair();
  expect(partition.tally).toMatchObject({ rows: 2, blobs: 0 });
});

test('one task moves the only replicas from a handoff to the primaries', async () => {
  const partition = await holding(3);
  await partition.repair({ strangers: [3] });
  expect(await partition.holders()).toBe('012 012');
});

test('the bytes for a new primary count as moved', async () => {
  const partition = await holding(0, 1);
  const { ring } = partition.world;
  const before = { ...ring, primaries: () => [0, 1, 3].map((id) => ({ id })) };
  partition.layout.follow({ ...ring, before, after: ring }, partition.devices);
  await partition.repair();
  expect(partition.tally.movedBytes).toBe(20);
});

test('all handoffs are emptied, at the pace of the throttle', async () => {
  const partition = await holding(0, 1, 2, 3, 4);
  await partition.repair({ strangers: [3, 4] });
  expect(await partition.holders()).toBe('012 012');
  expect(partition.tally).toMatchObject({ handedBack: 4, rows: 0, blobs: 0 });
  expect(partition.count('wait')).toBe(2);
});

test('handoffs keep everything while a primary outside the task lacks it', async () => {
  const partition = await holding(3);
  await partition.repair({ owners: [0, 1], strangers: [3] });
  expect(await partition.holders()).toBe('013 013');
  partition.disconnect(2);
  await partition.repair({ owners: [0, 1], strangers: [3] });
  expect(await partition.holders()).toBe('013 013');
});

test('handoffs keep everything while a primary cannot be asked', async () => {
  const partition = await holding(0, 1, 2, 3);
  partition.world.away.add(2);
  expect((await partition.repair({ owners: [0, 1], strangers: [3] })).behind).toEqual([]);
  expect(await partition.holders()).toBe('0123 0123');
});

test('a handoff keeps a row of which a primary has only an older version', async () => {
  const partition = await (await holding(2, 4)).hold([0, 1, 3], 'a', 2);
  await partition.repair({ owners: [0, 1], strangers: [3, 4] });
  expect(await partition.holders()).toBe('0123 012');
});

test('a corrupt replica is replaced from the handoff before that is emptied', async () => {
  const partition = await holding(0, 1, 2, 3);
  partition.world.memory(2).damageBlob(blobOf('a'));
  await partition.repair({ strangers: [3] });
  expect(await partition.world.memory(2).readBlob(blobOf('a'), 0, 10)).toEqual(body);
  expect([partition.count('putBlob'), partition.count('readBlob 2')]).toEqual([1, 2]);
});

test('a blob without an intact replica is reported', async () => {
  const partition = await holding(0, 1);
  for (const device of [0, 1]) partition.world.memory(device).damageBlob(blobOf('a'));
  expect(await partition.repair()).toMatchObject({ behind: [2], irreparable: [{ device: 2 }] });
});

test.each([
  ['acceptRow 2', { blobs: false }],
  ['putBlob 2', { rows: false }],
])('a full device gets no second %s', async (call, task) => {
  const partition = await (await holding(0, 1)).hold([0, 1], 'b');
  partition.fail(call, failures.full);
  expect(await partition.repair(task)).toMatchObject({ behind: [2], full: [2], irreparable: [] });
  expect([partition.count(call), partition.count('readRow')]).toEqual([1, 0]);
});

test('a row that could not be copied is not looked for on the primaries', async () => {
  const partition = await holding(0, 1, 3);
  partition.fail('acceptRow 2');
  await partition.repair({ strangers: [3] });
  expect(partition.count('readRow')).toBe(0);
});

test.each([
  [29_999, 0],
  [30_000, 1],
])('a listed row that has waited %i ms is read %i more times', async (waitedMs, reads) => {
  const partition = await holding(0, 1);
  partition.before.set('status 0', () => {
    partition.nowMs = waitedMs;
  });
  await partition.repair();
  expect(partition.count('readRow')).toBe(reads);
});

test('a row that its only holder must forget is not copied', async () => {
  const partition = new Partition();
  partition.world.replace(0);
  await partition.hold([0]);
  await partition.world.memory(1).raiseFence({ scope: purgeFenceScope, epoch: 2 });
  await partition.repair({ blobs: false });
  expect(partition.count('acceptRow')).toBe(0);
});

test('a failed comparison leaves every device of the task behind', async () => {
  const partition = await holding(0);
  partition.fail('survey 1');
  expect((await partition.repair({ strangers: [3, 4] })).behind).toEqual([0, 1, 2, 3, 4]);
});

test.each(['survey 1', 'readRow 1'])('a programming error in %s ends the task', async (call) => {
  const partition = await holding(0, 1, 2, 3);
  partition.fail(call, failures.bug);
  await expect(partition.repair({ strangers: [3] })).rejects.toBe(failures.bug);
});

test.each([{ rows: false }, { blobs: false }])('a stopped task %o starts no copy', async (task) => {
  const partition = await holding(0);
  partition.stop.abort(failures.lost);
  await expect(partition.repair(task)).rejects.toBe(failures.lost);
  expect(partition.count('wait')).toBe(0);
});
