/** Wake-ups between control planes through a real Redis. */
// @needs redis-tools
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { silentLogger } from '#common';
import { until } from '#common/testing/until';
import { connectWaker, type Waker } from './redis-waker.ts';

let folder: string;
let server: ChildProcess | undefined;
let wakers: Waker[];
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'pileus-redis-'));
  wakers = [];
});
afterEach(async () => {
  for (const waker of wakers) waker.close();
  await stop();
  await rm(folder, { recursive: true });
});

/** Redis's file checker is the server under another name, so no daemon package is needed. */
function start(): void {
  const socket = join(folder, 'redis.sock');
  const args = ['--port', '0', '--unixsocket', socket, '--save', '', '--dir', folder];
  server = spawn('/usr/bin/redis-check-rdb', args, { argv0: 'redis-server', stdio: 'ignore' });
}

async function stop(): Promise<void> {
  const ending = server;
  server = undefined;
  if (ending === undefined) return;
  await new Promise<void>((resolve) => {
    ending.once('exit', () => resolve());
    ending.kill('SIGKILL');
  });
}

function connect(cluster: string): Waker {
  const url = join(folder, 'redis.sock');
  const waker = connectWaker({ url, cluster, log: silentLogger });
  wakers.push(waker);
  return waker;
}

describe('control planes with Redis', () => {
  it("wake each other, but not another cloud's, also after Redis restarts", async () => {
    start();
    const [one, two, other] = [connect('a'), connect('a'), connect('b')];
    let woken = 0;
    let strangers = 0;
    two.listen(() => woken++);
    other.listen(() => strangers++);
    // Each subscription causes one wake-up, to cover missed notifications.
    await until(() => expect([woken, strangers]).toEqual([1, 1]));
    await until(async () =>
      expect(
        await (() => {
          one.announce();
          return woken;
        })(),
      ).toBeGreaterThan(1),
    );
    expect(strangers).toBe(1);
    await stop();
    one.announce();
    start();
    const before = woken;
    await until(async () =>
      expect(
        await (() => {
          one.announce();
          return woken;
        })(),
      ).toBeGreaterThan(before + 1),
    );
  });

  it('keep working without Redis', () => {
    const waker = connect('a');
    waker.listen(() => {
      throw new Error('nobody can have told');
    });
    expect(() => waker.announce()).not.toThrow();
  });
});
