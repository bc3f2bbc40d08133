import { expect, test } from 'vitest';
import { VirtualClock } from '../clock.ts';
import { withCode } from '../testing/failures.ts';
import { MemoryBudget } from './memory-budget.ts';
import { currentTransfer, needMemory } from './transfer.ts';

const mib = 2 ** 20;

/** 24 MiB for transfers, 32 waiters, 8 MiB for connections, and 12 each spare and for jobs. */
function world() {
  const clock = new VirtualClock();
  const garbageLimits: number[] = [];
  const limitGarbage = (bytesMax: number) => void garbageLimits.push(bytesMax);
  const memory = new MemoryBudget({ clock, bytes: 64 * mib, limitGarbage });
  const start = (tenant: string, bytes: number) => {
    const transfer = memory.begin(tenant);
    const started = { transfer, state: 'waiting' };
    const waiting = transfer.need(bytes);
    if (waiting === undefined) started.state = 'running';
    waiting?.then(
      () => Object.assign(started, { state: 'running' }),
      ({ kind }) => Object.assign(started, { state: kind }),
    );
    return started;
  };
  const flood = (tenant: string, count: number) =>
    Array.from({ length: count }, () => start(tenant, mib));
  return { clock, memory, start, flood, garbageLimits };
}

const tally = (all: readonly { state: string }[]) =>
  Object.fromEntries([...Map.groupBy(all, ({ state }) => state)].map(([k, v]) => [k, v.length]));

test('transfers that do not fit wait, then are refused, and leave room for others', async () => {
  const { clock, memory, start, flood } = world();
  const slow = flood('a', 100);
  const other = start('b', mib);
  await clock.advance(0);
  expect([tally(slow), other.state]).toEqual([{ running: 18, waiting: 32, busy: 50 }, 'running']);
  other.transfer.end();
  slow[0]?.transfer.end();
  await clock.advance(0);
  expect(tally(slow)).toEqual({ running: 19, waiting: 31, busy: 50 });
  await clock.advance(20_000);
  expect(tally(slow)).toEqual({ running: 19, busy: 81 });
  expect(memory.refusals).toBe(81);
  for (const { transfer } of slow) transfer.end();
  expect([memory.transfers.inUse, memory.transfers.waiting]).toEqual([0, 0]);
});

test('copies that all hold memory to read still get the memory to write', async () => {
  const { memory } = world();
  const copies = Array.from({ length: 36 }, async () => {
    const transfer = memory.begin('a');
    await transfer.run(async () => {
      await needMemory(mib / 2);
      await needMemory(3 * mib);
      // The next segment of the source.
      expect(needMemory(mib / 2)).toBeUndefined();
    });
    transfer.end();
  });
  await Promise.all(copies);
  expect(memory.transfers.inUse).toBe(0);
});

test('a need beyond the whole budget is served, and one after the end is not counted', async () => {
  const { memory, start } = world();
  const { transfer, state } = start('a', 1000 * mib);
  transfer.end();
  expect([state, transfer.need(mib), memory.transfers.inUse]).toEqual(['running', undefined, 0]);
});

test('a request that ends while it waits keeps nothing', async () => {
  const { clock, memory, flood } = world();
  for (const { transfer } of flood('a', 30).reverse()) transfer.end();
  await clock.advance(0);
  expect(memory.transfers.inUse).toBe(0);
});

test('unread bodies count from their arrival', async () => {
  const { clock, memory, flood } = world();
  const fits = Array.from({ length: 100 }, () => memory.begin('a').tryReceive(8 * mib));
  expect(fits.filter(Boolean)).toHaveLength(72);
  expect(memory.refusals).toBe(28);
  expect(memory.begin('a').tryReceive(100)).toBe(true);
  flood('b', 3);
  const late = expect(memory.begin('a').need(mib)).rejects.toThrow(withCode('too-many-waiting'));
  await clock.advance(20_000);
  await late;
});

test("spare buffers shrink to nothing, and one tenant's leave some to another", () => {
  const { memory } = world();
  const take = (tenant: string) =>
    memory.begin(tenant).run(() => memory.takeSpare(4 * mib, mib / 8));
  const taken = Array.from({ length: 100 }, () => take('a'));
  expect([taken[0]?.bytes, taken.at(-1)?.bytes]).toEqual([2 * mib, 0]);
  const other = take('b');
  expect(other.bytes).toBe(mib / 2);
  for (const one of [...taken, other]) one.release();
  expect(memory.spare.inUse).toBe(0);
});

test('a transfer that is alone gets its whole buffers', () => {
  const { memory, start } = world();
  const { transfer } = start('a', mib / 4);
  const take = () => transfer.run(() => memory.takeSpare(4 * mib, mib / 8));
  const taken = [take(), take()];
  expect(taken.map(({ bytes }) => bytes)).toEqual([4 * mib, 4 * mib]);
  for (const one of taken) one.release();
  start('b', mib / 4);
  expect(take().bytes).toBe(2 * mib);
});

test('a job always runs one step, whatever clients and other jobs hold', async () => {
  const { clock, memory, flood, garbageLimits } = world();
  flood('a', 100);
  const running: string[] = [];
  const target = Promise.withResolvers<void>();
  const step = (job: string) =>
    memory.step({ job, bytes: 5 * mib }, async () => {
      running.push(job);
      expect(currentTransfer()).toBeUndefined();
      await target.promise;
    });
  const jobs = ['backup', 'backup', 'backup', 'repair', 'repair'];
  const steps = memory.begin('b').run(() => jobs.map(step));
  await clock.advance(0);
  expect(running).toEqual(['backup', 'backup', 'repair']);
  target.resolve();
  await Promise.all(steps);
  expect(garbageLimits).toEqual(jobs.map(() => 16 * mib));
});

test('a new connection replaces the longest idle one, and never a busy one', () => {
  const { memory } = world();
  const closed: number[] = [];
  const open = (id: number) => memory.connections.open(2 * mib, () => closed.push(id));
  const all = [0, 1, 2, 3].map(open);
  all[0]?.setIdle(false);
  all.push(open(4));
  expect(closed).toEqual([1]);
  for (const one of all) one?.setIdle(false);
  expect(open(5)).toBeUndefined();
  // Its socket reports the close later.
  all[1]?.release();
  expect(open(6)).toBeUndefined();
  all[0]?.release();
  expect([open(7) !== undefined, closed]).toEqual([true, [1]]);
});

/** Builds an answer of `bytes`, after `work`. The workspace has 16 MiB. */
function answer(memory: MemoryBudget, bytes: number, work = Promise.resolve()) {
  const transfer = memory.begin('blue');
  const built = { transfer, builds: 0, state: 'waiting' };
  const build = async () => {
    built.builds += 1;
    await work;
  };
  transfer.build(build, { workBytes: 4 * mib, bytesOf: () => bytes }).then(
    () => Object.assign(built, { state: 'ready' }),
    ({ kind }) => Object.assign(built, { state: kind }),
  );
  return built;
}

test('any number of small answers pass the workspace, even beside full transfers', async () => {
  const { clock, memory, flood } = world();
  flood('blue', 30);
  const { promise, resolve } = Promise.withResolvers<void>();
  const answers = Array.from({ length: 500 }, () => answer(memory, 1000, promise));
  await clock.advance(1);
  expect(answers.filter(({ builds }) => builds > 0).length).toBe(3);
  resolve();
  await clock.advance(1);
  expect(new Set(answers.map(({ state, builds }) => `${state} ${builds}`))).toEqual(
    new Set(['ready 1']),
  );
  expect(memory.workspace.inUse).toBe(0);
});

test('a large answer that does not fit holds nothing, and is built again or refused', async () => {
  const { clock, memory } = world();
  const answers = [8, 8, 8, 8].map((size) => answer(memory, size * mib));
  const states = () => answers.map(({ state, builds }) => `${state} ${builds}`);
  await clock.advance(1);
  expect(states()).toEqual(['ready 1', 'ready 1', 'waiting 1', 'waiting 1']);
  expect([memory.transfers.inUse / mib, memory.workspace.inUse]).toEqual([16, 0]);
  answers[0]?.transfer.end();
  await clock.advance(20_000);
  expect(states().slice(2)).toEqual(['ready 2', 'busy 1']);
  for (const { transfer } of answers) transfer.end();
  expect(memory.transfers.inUse).toBe(0);
});
