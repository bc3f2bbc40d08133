/** The rules of snapshot schedules. */
import { expect, test } from 'vitest';
import { assert } from '#common';
import { withCode } from '#common/testing/failures';
import { formatSchedule, isMissed, nextDueUs, parseSchedule, planPruning } from './schedule.ts';

const hourUs = 3_600_000_000;
const usOf = (time: string) => Date.parse(`${time}Z`) * 1000;
const timeOf = (us: number) => new Date(us / 1000).toISOString().slice(0, 16);

function scheduleOf(text: string) {
  const schedule = parseSchedule(text);
  assert(schedule !== undefined, 'the schedule keeps something');
  return schedule;
}

function keptBy(text: string, times: readonly number[], nowUs: number): number[] {
  const rows = times.map((created_at_us) => ({ created_at_us }));
  const pruned = planPruning(scheduleOf(text), rows, nowUs);
  return rows.filter((row) => !pruned.includes(row)).map((row) => row.created_at_us);
}

test('a schedule is written with its shortest period first, and without counts of 0', () => {
  expect(formatSchedule(scheduleOf('daily=7, weekly=0,hourly=24'))).toBe('hourly=24,daily=7');
  expect([parseSchedule('none'), parseSchedule('daily=0')]).toEqual([undefined, undefined]);
});

test('a schedule may keep 500', () => expect(scheduleOf('daily=500')[0].count).toBe(500));

test.each([
  '',
  '24',
  'hourly',
  'hourly=-1',
  'hourly=1.5',
  'yearly=1',
  'daily=1,daily=2',
  'daily=501',
])('the schedule "%s" is refused', (text) =>
  expect(() => parseSchedule(text)).toThrow(withCode('bad-schedule')),
);

test.each([
  ['hourly=1,daily=1', '2027-01-01T15:00', '2027-01-01T16:00'],
  ['daily=1', '2027-01-01T23:59', '2027-01-02T00:00'],
  ['weekly=1', '2027-01-01T12:00', '2027-01-04T00:00'],
  ['monthly=1', '2027-12-31T12:00', '2028-01-01T00:00'],
  ['weekly=1,monthly=1', '2027-03-30T12:00', '2027-04-01T00:00'],
])('%s is due after %s at %s', (text, last, next) => {
  expect(timeOf(nextDueUs(scheduleOf(text), usOf(last)))).toBe(next);
});

test('a snapshot is missed after five minutes, or when the next one is due', () => {
  const missed = (text: string, lateS: number) => isMissed(scheduleOf(text), 0, lateS * 1e6);
  expect([missed('hourly=1', 299), missed('hourly=1', 300)]).toEqual([false, true]);
  expect([missed('minutely=1', 59), missed('minutely=1', 60)]).toEqual([false, true]);
});

test('ten days of pruning leave the last 24 hours and the first snapshot of 7 days', () => {
  const startUs = usOf('2027-01-01T09:30');
  let kept: number[] = [];
  for (let us = startUs; us <= startUs + 240 * hourUs; us += hourUs)
    kept = keptBy('hourly=24,daily=7', [...kept, us], us);
  const days = [5, 6, 7, 8, 9, 10].map((day) => `2027-01-${String(day).padStart(2, '0')}T00:30`);
  const hours = Array.from({ length: 24 }, (_, at) => timeOf(startUs + (217 + at) * hourUs));
  expect(kept.map(timeOf)).toEqual([...days, ...hours]);
  expect(keptBy('hourly=24,daily=7', kept, usOf('2030-01-01T00:00'))).toEqual(kept);
});

test('the newest snapshot stays, and those of a wrong clock displace none', () => {
  const at = (...hours: number[]) => hours.map((hour) => usOf('2027-01-01T00:00') + hour * hourUs);
  const [nowUs = 0] = at(3);
  expect(keptBy('daily=1', at(1, 2, 3), nowUs)).toEqual(at(1, 3));
  expect(keptBy('hourly=2', at(90, 91, 92, 3, 2, 1), nowUs)).toEqual(at(90, 91, 92, 3, 2));
});
