import { expect, test } from 'vitest';
import { silentLogger, systemClock } from '#common';
import { Outbox } from './outbox.ts';

test('events are repeated until their report is acknowledged, and not afterwards', () => {
  const outbox = new Outbox(systemClock, silentLogger);
  outbox.put({ id: 'one', assigned: 'a', applied: 'a', isServing: true, restarts: 0 });
  outbox.add([1]);
  expect(outbox.after('')?.events).toEqual([1]);
  outbox.add([2]);
  const { events, serial = '' } = outbox.after('') ?? {};
  expect(events).toEqual([1, 2]);
  expect(outbox.after(serial)).toBeUndefined();
  // A new controller polls with an empty serial.
  expect(outbox.after('')).toMatchObject({ isServing: true, events: [] });
});
