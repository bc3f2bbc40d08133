import { expect, test } from 'vitest';
import { Window } from './window.ts';

/** The window after 10 s in which it is always full, and its work ends in bursts. */
function settled(msPerCost: number, idleMs: number): number {
  const window = new Window();
  for (let nowMs = 0; nowMs < 10_000;) {
    const turnMs = window.cost * msPerCost;
    nowMs += turnMs + idleMs;
    window.wasFull = true;
    window.noteTurn(turnMs, nowMs);
  }
  return window.cost;
}

test('a busy processor gets turns of about 1.5 ms, whatever its speed', () => {
  for (const msPerCost of [0.0001, 0.0003, 0.001]) {
    expect(settled(msPerCost, 0) * msPerCost).toBeGreaterThan(1.1);
    expect(settled(msPerCost, 0) * msPerCost).toBeLessThan(1.7);
  }
});

test('slow disks get more work at once', () => {
  expect(settled(0.0003, 20)).toBeGreaterThan(3 * settled(0.0003, 0));
});
