import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { Heartbeat } from './heartbeat.ts';

test('a heartbeat measures the round trip, detects silence, and counts recoveries', async () => {
  const clock = new VirtualClock();
  let delayMs = 100;
  const probe = async () => {
    await clock.sleep(delayMs);
    heartbeat.noteMessage();
    return true;
  };
  const heartbeat: Heartbeat = new Heartbeat({ clock, heartbeatMs: 1000, probe });
  const pass = async (ms: number) => {
    for (const untilMs = clock.monotonicMs() + ms; clock.monotonicMs() < untilMs; clock.step())
      await new Promise((resolve) => setImmediate(resolve));
  };
  heartbeat.connected();
  await pass(10_000);
  expect(heartbeat).toMatchObject({ isResponsive: true, roundTripMs: 100, returns: 1 });
  delayMs = 5000;
  await pass(2500);
  expect(heartbeat.isResponsive).toBe(false);
  delayMs = 100;
  await pass(5000);
  expect(heartbeat).toMatchObject({ isResponsive: true, roundTripMs: 100, returns: 2 });
});
