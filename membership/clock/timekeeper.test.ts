import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { CheckedTime } from '#common/time/timeline';
import { singleMachineProblems } from './clock-problems.ts';
import { decodeClockRecord, encodeClockRecord } from './clock-record.ts';
import { nodeClockCalls } from './node-clocks.ts';
import { type ClockRecord, Timekeeper } from './timekeeper.ts';

const [second, hour, day] = [1e6, 3600e6, 86_400e6];
const epochUs = 1_800_000_000 * second;

/** A machine whose true time is `epochUs + passedUs`. */
class Machine {
  bootId = 'first';
  passedUs = 0;
  skewUs = 0;
  bootedUs = 0;
  sleptUs = 0;
  hasNtp = false;
  readonly time = new CheckedTime(this);
  keeper = this.start(undefined);

  get trueUs(): number {
    return epochUs + this.passedUs;
  }

  wallUs(): number {
    return this.trueUs + this.skewUs;
  }

  uptimeUs(): number {
    return this.passedUs - this.bootedUs;
  }

  monotonicUs(): number {
    return this.uptimeUs() - this.sleptUs;
  }

  isSynchronized(): boolean {
    return this.hasNtp;
  }

  start(record: ClockRecord | undefined, isAlone = true): Timekeeper {
    const settings = { clockSkewMaxMs: 10_000, clockGapMaxMs: 3_600_000 };
    const publish = (timeline: CheckedTime['timeline']) => Object.assign(this.time, { timeline });
    this.keeper = new Timekeeper({ machine: this, settings, record, isAlone, publish });
    return this.keeper;
  }

  restart({ afterUs = 0, skewUs = this.skewUs, reboots = false }): void {
    const record = this.keeper.record();
    this.passedUs += afterUs;
    this.skewUs = skewUs;
    if (reboots) [this.bootId, this.bootedUs] = [`${this.passedUs}`, this.passedUs];
    this.start(record);
  }

  /** Relative to the true time. */
  bounds() {
    const { time, trueUs } = this;
    return [time.earliestUs() - trueUs, time.latestUs() - trueUs, time.isConfirmed()];
  }
}

const confirmed = [0, 0, true];

test.each([8 * day, -8 * day])('a jump by %d µs counts from the next reading on', (skewUs) => {
  const machine = new Machine();
  expect(machine.bounds()).toEqual(confirmed);
  machine.skewUs = skewUs;
  const held = [Math.min(0, skewUs), Math.max(0, skewUs), false];
  expect(machine.bounds()).toEqual(held);
  machine.restart({ afterUs: 3 * day });
  expect(machine.bounds()).toEqual(held);
  expect(singleMachineProblems(machine.keeper).outages?.join()).toContain(
    skewUs > 0 ? '8 days ahead of' : '8 days behind',
  );
  machine.skewUs = 0;
  expect(machine.bounds()).toEqual(confirmed);
});

test('a stop within one boot, a short reboot and a suspend need no confirmation', () => {
  const machine = new Machine();
  machine.restart({ afterUs: 30 * day });
  expect(machine.bounds()).toEqual(confirmed);
  machine.restart({ afterUs: hour / 2, reboots: true });
  expect(machine.bounds()).toEqual(confirmed);
  machine.passedUs += day;
  machine.sleptUs += day;
  machine.keeper.check();
  expect(machine.bounds()).toEqual(confirmed);
});

test.each(['NTP', 'the operator'])('a weekend without power is a note until %s ends it', (who) => {
  const machine = new Machine();
  machine.restart({ afterUs: 3 * day, reboots: true });
  machine.restart({ afterUs: day });
  expect(machine.bounds()).toEqual([-3 * day, 0, false]);
  expect(singleMachineProblems(machine.keeper)).toEqual({
    notes: [expect.stringContaining('stopped for 3 days')],
  });
  if (who === 'NTP') machine.hasNtp = true;
  else machine.keeper.confirm();
  expect(singleMachineProblems(machine.keeper)).toEqual({});
  expect(machine.bounds()).toEqual(confirmed);
});

test('a boot with a wrong date is held, and recovers when the clock is corrected', () => {
  for (const skewUs of [8 * day, -8 * day]) {
    const machine = new Machine();
    machine.restart({ afterUs: 60 * second, skewUs, reboots: true });
    expect(machine.time.earliestUs()).toBeLessThan(machine.trueUs);
    expect(machine.time.isConfirmed()).toBe(false);
    machine.skewUs = 0;
    machine.keeper.check();
    expect(machine.bounds()).toEqual(confirmed);
  }
});

test('a wrong time that was trusted does not count as passed after the correction', () => {
  const machine = new Machine();
  machine.skewUs = 8 * day;
  machine.start(undefined);
  machine.skewUs = 0;
  expect(machine.bounds()).toEqual([0, 8 * day, false]);
});

test("a node has no time until it is told, and then follows the controller's", async () => {
  const machine = new Machine();
  machine.skewUs = 8 * day;
  const calls = nodeClockCalls(machine.start(undefined, false));
  expect(machine.time.earliestUs()).toBe(0);
  const told = { atUs: 0, wallUs: machine.wallUs(), timeUs: machine.trueUs, isConfirmed: true };
  // The call arrives late.
  machine.passedUs += hour;
  expect(await calls['tell-time'](told)).toEqual({ isOff: true });
  expect([machine.time.nowUs(), ...machine.bounds()]).toEqual([machine.trueUs, ...confirmed]);
});

test('a clock record of version 1', () => {
  const text = fs.readFileSync(join(import.meta.dirname, '../golden/clock-record-1.json'), 'utf8');
  const record = decodeClockRecord(text);
  expect(record).toMatchObject({ timeUs: 1_799_276_122_870_881, isExact: true, confirmations: 1 });
  expect(encodeClockRecord(record)).toBe(text);
});
