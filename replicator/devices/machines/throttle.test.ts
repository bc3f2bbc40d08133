/** Models a disk that serves one request at a time, shared by clients and repair copies. */
import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { Throttle } from './throttle.ts';

const seconds = 20;
const [clientMs, copyMs] = [4, 20];

/** The shares of the disk's time that the clients and the copies got. */
async function shares(clients: { readonly count: number; readonly thinkMs: number }) {
  const clock = new VirtualClock();
  const { signal } = new AbortController();
  const done = { calls: 0, copies: 0 };
  const throttle = new Throttle({ clock, bytesPerSecond: 0, clientCalls: () => done.calls });
  let freeMs = 0;
  const disk = (ms: number) => {
    freeMs = Math.max(freeMs, clock.monotonicMs()) + ms;
    return clock.sleep(freeMs - clock.monotonicMs());
  };
  const loop = async (work: () => Promise<void>) => {
    for (;;) await work();
  };
  for (let at = 0; at < clients.count; at++)
    void loop(async () => {
      await Promise.all([disk(clientMs), clock.sleep(clients.thinkMs)]);
      done.calls += 1;
    });
  for (let at = 0; at < 4; at++)
    void loop(async () => {
      await throttle.wait(1, signal);
      await disk(copyMs);
      done.copies += 1;
    });
  await clock.advance(seconds * 1000);
  const totalMs = seconds * 1000;
  return { clients: (done.calls * clientMs) / totalMs, copies: (done.copies * copyMs) / totalMs };
}

test('without clients, copies take the whole disk', async () => {
  expect((await shares({ count: 0, thinkMs: 0 })).copies).toBeGreaterThan(0.99);
});

test('clients that could saturate the disk keep 70 % of it, and copies still progress', async () => {
  const { clients, copies } = await shares({ count: 2, thinkMs: 0 });
  expect(clients).toBeGreaterThan(0.7);
  expect(copies).toBeGreaterThan(0.1);
});

test('copies use most of the disk if they do not slow clients down', async () => {
  const { clients, copies } = await shares({ count: 4, thinkMs: 200 });
  expect(clients).toBeGreaterThan(0.95 * ((4 * clientMs) / 200));
  expect(copies).toBeGreaterThan(0.6);
});
