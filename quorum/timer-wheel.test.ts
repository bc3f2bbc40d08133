import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { VirtualClock } from '#common';
import { TimerWheel } from './timer-wheel.ts';

describe('TimerWheel', () => {
  it('expires each entry once, not before its time and at most two ticks after', async () => {
    const delays = fc.array(fc.integer({ min: 1, max: 12_000 }), { minLength: 1, maxLength: 30 });
    await fc.assert(
      fc.asyncProperty(delays, async (wanted) => {
        const clock = new VirtualClock();
        const wheel = new TimerWheel(clock);
        const fired: { delayMs: number; atMs: number }[] = [];
        for (const delayMs of wanted)
          wheel.add(delayMs, () => fired.push({ delayMs, atMs: clock.monotonicMs() }));
        while (clock.step()) if (clock.monotonicMs() > 20_000) break;
        expect(fired.map(({ delayMs }) => delayMs).sort()).toEqual([...wanted].sort());
        for (const { delayMs, atMs } of fired) {
          expect(atMs).toBeGreaterThanOrEqual(delayMs);
          expect(atMs).toBeLessThanOrEqual(delayMs + 2 * (delayMs < 2000 ? 5 : 50));
        }
      }),
      { numRuns: 30 },
    );
  });

  it('drops cancelled entries, and stops its timer when empty', () => {
    const clock = new VirtualClock();
    const wheel = new TimerWheel(clock);
    const entry = wheel.add(50, () => expect.unreachable());
    expect(entry.cancel()).toBe(true);
    expect(entry.cancel()).toBe(false);
    while (clock.step());
    expect(clock.monotonicMs()).toBeLessThan(20);
  });

  it('does not count a stall of this process against deadlines', () => {
    let nowMs = 0;
    let turn = () => {};
    const virtual = new VirtualClock();
    const wheel = new TimerWheel({
      nowUs: () => nowMs * 1000,
      earliestUs() {
        return this.nowUs();
      },
      latestUs() {
        return this.nowUs();
      },
      isConfirmed: () => true,
      monotonicMs: () => nowMs,
      after: (_, run) => {
        turn = run;
        return { cancel: () => undefined };
      },
      sleep: (delayMs) => virtual.sleep(delayMs),
    });
    let expired = 0;
    wheel.add(1000, () => {
      expired += 1;
    });
    // The process stalled for five seconds, during which unread replies arrived.
    nowMs = 5000;
    turn();
    expect(expired).toBe(0);
    for (let step = 0; step < 200; step++) {
      nowMs += 5;
      turn();
    }
    expect(expired).toBe(1);
  });

  it('lets an expiring entry add and cancel others in the same slot', () => {
    const clock = new VirtualClock();
    const wheel = new TimerWheel(clock);
    const fired: string[] = [];
    const second = { cancel: () => false };
    wheel.add(20, () => {
      fired.push('first');
      second.cancel();
      wheel.add(20, () => fired.push('third'));
    });
    const entry = wheel.add(20, () => fired.push('second'));
    second.cancel = () => entry.cancel();
    while (clock.step());
    expect(fired).toEqual(['first', 'third']);
  });
});
