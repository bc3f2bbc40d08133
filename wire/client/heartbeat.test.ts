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

test('an idle process probes twice a minute, and still notices a silent node', async () => {
  const clock = new VirtualClock();
  let [probes, isSilent] = [0, false];
  const probe = async () => {
    probes += 1;
    if (isSilent) await clock.sleep(1e9);
    heartbeat.noteMessage();
    return true;
  };
  const parts = { clock, heartbeatMs: 1000, probe, isIdle: () => true };
  const heartbeat: Heartbeat = new Heartbeat(parts);
  await clock.advance(60_000);
  expect([probes, heartbeat.isResponsive]).toEqual([2, true]);
  isSilent = true;
  await clock.advance(33_000);
  expect(heartbeat.isResponsive).toBe(false);
});

test.each([1000, 10_000])('a rest does not shorten the patience of %i ms', (heartbeatMs) => {
  const lostAfterMs = (isIdle: boolean) => {
    const clock = new VirtualClock();
    let sentMs = 0;
    const probe = () => {
      sentMs = clock.monotonicMs();
      return new Promise<boolean>(() => undefined);
    };
    const heartbeat = new Heartbeat({ clock, heartbeatMs, probe, isIdle: () => isIdle });
    // Some other reply has arrived just before the probe.
    while (heartbeat.isResponsive) {
      if (sentMs === 0) heartbeat.noteMessage();
      clock.step();
    }
    return clock.monotonicMs() - sentMs;
  };
  expect(lostAfterMs(true)).toBe(lostAfterMs(false));
});
