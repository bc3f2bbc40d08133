import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { createMetrics, noObservers, seededRandom, silentLogger, VirtualClock } from '#common';
import { decodeCheckedJson, encodeCheckedJson } from '#common/documents/checked-json';
import { emptyLineage, type Lineage } from '#common/time/lineage';
import { NodeWitness, witnessNode } from '../nodes/node-witness.ts';
import { meterGuard } from './guard-metrics.ts';
import { guardStatus } from './guard-status.ts';
import { firstGuardState, type GuardState, guardFile } from './guard-store.ts';
import { RollbackGuard } from './rollback-guard.ts';

const waitMs = 300_000;
const random = seededRandom(1);

interface Disks {
  folder: GuardState;
  device: Lineage;
  isRefilling: boolean;
}

class Machine {
  disks: Disks = { folder: firstGuardState, device: emptyLineage, isRefilling: false };
  guard!: RollbackGuard;
  isOn = false;
  isHeld = true;
  /** The device is not open at the start. */
  isSlow = false;
  saves = 0;
  write = () => {};
  readonly name: string;
  private readonly clock: VirtualClock;

  constructor(name: string, clock: VirtualClock) {
    this.name = name;
    this.clock = clock;
  }

  async open({
    expectsWitnesses = true,
    refillableMax = 1,
    isBesideFolder = false,
  } = {}): Promise<void> {
    const store = async (change: Partial<Disks>) => {
      if (this.guard !== guard || !this.isOn) return;
      this.disks = { ...this.disks, ...change };
      this.saves++;
    };
    const guard: RollbackGuard = new RollbackGuard({
      clock: this.clock,
      log: silentLogger,
      observers: noObservers,
      random,
      waitMs,
      expectsWitnesses,
      store: { state: this.disks.folder, save: (folder) => store({ folder }) },
      refillableMax: () => refillableMax,
    });
    Object.assign(this, { guard, isOn: true, isHeld: true });
    if (this.isSlow) return;
    await guard.attach('d1', 'ab', {
      isBesideFolder,
      lineage: this.disks.device,
      save: (device) => store({ device }),
      markRolledBack: () => store({ isRefilling: true }),
      hold: async (isHeld) => void Object.assign(this, { isHeld }),
      onNextWrite: async (write) => void Object.assign(this, { write }),
    });
  }

  async crash(): Promise<void> {
    this.isOn = false;
    await this.guard.close();
  }
}

async function threeMachines() {
  const clock = new VirtualClock();
  const all = [new Machine('a', clock), new Machine('b', clock), new Machine('c', clock)] as const;
  const pass = async (seconds: number) => {
    for (let step = 0; step < 2 * seconds; step++) await clock.advance(500);
  };
  const connect = (from: Machine, to: Machine) =>
    from.guard.connect(to.name, async (statement) => to.guard.examine(from.name, statement));
  const start = async (...machines: Machine[]) => {
    for (const machine of machines) {
      const others = all.filter((other) => other !== machine);
      await machine.open();
      machine.guard.follow({
        names: () => others.map(({ name }) => name),
        patienceMs: () => undefined,
        isHearsay: (name) => others.some((other) => other.name === name && !other.isOn),
      });
      for (const other of others.filter(({ isOn }) => isOn)) {
        connect(machine, other);
        connect(other, machine);
      }
    }
    await pass(3);
  };
  const stop = async (...machines: Machine[]) => {
    for (const machine of machines) await machine.crash();
    for (const other of all.filter(({ isOn }) => isOn))
      for (const { name } of machines) other.guard.disconnect(name, name);
    await pass(15);
  };
  const write = async ({ write }: Machine) => {
    write();
    await pass(2);
  };
  await start(...all);
  const [a, b, c] = all;
  return { a, b, c, start, stop, write, pass };
}

const statusOf = ({ guard, name }: Machine) =>
  guardStatus(guard, { machine: name, nowUs: guard.facts.lastRollback?.atUs ?? 0 });

test('a machine serves nothing until a witness answers, and then without a wait', async () => {
  const { a, b, c, start, stop } = await threeMachines();
  await stop(a, b, c);
  await start(a);
  expect([a.isHeld, a.guard.hasVote]).toEqual([true, false]);
  await start(b);
  expect([a.isHeld, b.isHeld, a.guard.hasVote, a.disks.isRefilling]).toEqual([
    false,
    false,
    true,
    false,
  ]);
});

test('a machine reboots without a wait while another is dead', async () => {
  const { a, c, start, stop } = await threeMachines();
  await stop(a);
  await stop(c);
  await start(c);
  expect(c.guard.hasVote).toBe(true);
});

test('an idle cluster stores its positions once a minute', async () => {
  const { a, pass } = await threeMachines();
  const { saves, disks } = a;
  await pass(62);
  expect(a.saves - saves).toBeLessThanOrEqual(3);
  expect(a.disks.device).toBe(disks.device);
});

test('a restored machine is marked for a refill and loses its vote, once', async () => {
  const { c, start, stop, write } = await threeMachines();
  const snapshot = c.disks;
  await write(c);
  await stop(c);
  c.disks = snapshot;
  await start(c);
  expect([c.disks.isRefilling, c.isHeld, c.guard.hasVote]).toEqual([true, false, false]);
  expect(statusOf(c).repaired?.[0]).toContain('on c, the data folder, device d1 went back');
  const metrics = createMetrics();
  meterGuard(c.guard, metrics);
  expect(await metrics.metrics()).toMatch(/^pileus_rollback_timestamp_seconds [1-9]/m);
  await c.guard.regainVote();
  await stop(c);
  c.disks = { ...c.disks, isRefilling: false };
  await start(c);
  expect([c.disks.isRefilling, c.guard.hasVote]).toEqual([false, true]);
});

test('a device that opens after its machine was found restored is refilled too', async () => {
  const { a, b, c, start, stop, write, pass } = await threeMachines();
  const snapshot = c.disks;
  // The witness sees the data folder go on, and misses the device's writes.
  c.guard.noteWrite();
  await pass(2);
  await stop(b);
  await write(c);
  await stop(a, c);
  Object.assign(c, { disks: snapshot, isSlow: true });
  await start(b, c);
  await stop(c);
  c.isSlow = false;
  await start(c);
  expect([c.disks.isRefilling, c.isHeld]).toEqual([true, false]);
  await stop(c);
  c.disks = { ...c.disks, isRefilling: false };
  await start(c);
  expect(c.disks.isRefilling).toBe(false);
});

test('a lost or damaged file of positions costs the vote, and no refill', async () => {
  const { c, start, stop } = await threeMachines();
  await stop(c);
  c.disks = { ...c.disks, folder: firstGuardState };
  await start(c);
  expect([c.disks.isRefilling, c.isHeld, c.guard.hasVote]).toEqual([false, false, false]);
});

test('a witness passes on what it knows of a machine that is down', async () => {
  const { a, b, c, start, stop, write } = await threeMachines();
  await stop(b);
  const snapshot = c.disks;
  await write(c);
  await stop(c);
  await start(b);
  await stop(a);
  c.disks = snapshot;
  await start(c);
  expect(c.disks.isRefilling).toBe(true);
});

test('a witness that was away does not suffice, and a late one still counts', async () => {
  const { a, b, c, start, stop, write, pass } = await threeMachines();
  await stop(b);
  const snapshot = c.disks;
  await write(c);
  await stop(a, c);
  c.disks = snapshot;
  await start(b, c);
  await stop(c);
  await start(c);
  expect([c.isHeld, c.guard.hasVote]).toEqual([true, false]);
  expect(statusOf(c).faults?.[0]).toContain('only a can tell');
  await pass(waitMs / 1000);
  expect(c.isHeld).toBe(false);
  await write(c);
  await start(a);
  expect(c.disks.isRefilling).toBe(true);
  expect(statusOf(c).problems?.[0]).toContain('after it had served');
});

test('a folder that was copied back waits for every witness, or for the operator', async () => {
  const { a, b, c, start, stop } = await threeMachines();
  await stop(a, b, c);
  c.disks = { ...c.disks, folder: { ...c.disks.folder, isCopy: true } };
  await start(b, c);
  expect(c.guard.wait?.witnesses).toEqual(['a']);
  await c.guard.trust();
  expect([c.isHeld, c.guard.hasVote]).toEqual([false, true]);
});

test('a machine that has lost all contacts asks again before it serves', async () => {
  const { a, b, c, start, stop } = await threeMachines();
  await stop(a);
  await stop(b);
  expect(c.isHeld).toBe(true);
  await start(a);
  expect(c.isHeld).toBe(false);
});

test.each([
  { refillableMax: 1, isRefilling: true },
  { refillableMax: 0, isRefilling: false },
])('the data folder notices that one disk went back: %o', async ({ refillableMax, ...fate }) => {
  const clock = new VirtualClock();
  const machine = new Machine('a', clock);
  const open = async () => {
    await machine.open({ expectsWitnesses: false, refillableMax });
    await clock.advance(2_000);
    await machine.crash();
  };
  await open();
  const { device } = machine.disks;
  await open();
  machine.disks = { ...machine.disks, device };
  await open();
  expect(machine.disks).toMatchObject(fate);
  expect(machine.isHeld).toBe(false);
  expect(machine.guard.facts.lastRollback?.subjects).toEqual(['d1']);
});

test('the controller notices that a storage node went back', async () => {
  const clock = new VirtualClock();
  const [controller, node] = [new Machine('a', clock), new Machine('shelf', clock)];
  await controller.open({ expectsWitnesses: false });
  const run = async () => {
    await node.open();
    const { call } = new NodeWitness(node.guard, waitMs);
    expect(node.isHeld).toBe(true);
    const client = { call: (_: string, args: unknown) => Reflect.apply(call, undefined, [args]) };
    void witnessNode('shelf', client, controller.guard);
    for (let step = 0; step < 6; step++) await clock.advance(500);
    expect(node.isHeld).toBe(false);
    await node.crash();
  };
  await run();
  const snapshot = node.disks;
  await run();
  expect(node.disks.isRefilling).toBe(false);
  node.disks = snapshot;
  await run();
  expect(node.disks.isRefilling).toBe(true);
});

test('the golden file is read and written as it is, and a damaged one is not', () => {
  const golden = fs.readFileSync(new URL('golden/positions-1', import.meta.url));
  const state = decodeCheckedJson<GuardState>(guardFile.format, golden);
  expect(state).toMatchObject({ company: ['m2', 'm3'], lineage: { since: 0 }, rollbacks: 0 });
  expect(encodeCheckedJson(guardFile.format, { ...firstGuardState, ...state })).toEqual(golden);
  const damaged = Buffer.from(golden.toString().replace('"count":7', '"count":8'));
  expect(decodeCheckedJson(guardFile.format, damaged)).toBeUndefined();
});

test.each([
  { isBesideFolder: true, saves: 4 },
  { isBesideFolder: false, saves: 80 },
])('a slow writer on a single machine stores $saves positions in two minutes', async (one) => {
  const clock = new VirtualClock();
  const machine = new Machine('a', clock);
  await machine.open({ expectsWitnesses: false, isBesideFolder: one.isBesideFolder });
  await clock.advance(5000);
  machine.saves = 0;
  for (let writes = 0; writes < 40; writes++) {
    const { write } = machine;
    machine.write = () => {};
    write();
    await clock.advance(3000);
  }
  await clock.advance(5000);
  expect(machine.saves).toBe(one.saves);
  await machine.crash();
});
