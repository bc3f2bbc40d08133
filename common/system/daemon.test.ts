import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../clock.ts';
import { silentLogger } from '../log.ts';
import { until } from '../testing/until.ts';
import { ChildDaemon } from './child-daemon.ts';
import { startDaemon, stopDaemon } from './daemon.ts';
import { findProcess, startTimeOf } from './processes.ts';

const folder = fs.mkdtempSync(join(tmpdir(), 'daemon-'));
const [pidFile, logFile] = [join(folder, 'pid'), join(folder, 'log')];
afterAll(() => fs.rmSync(folder, { recursive: true }));

const sleeper = async () => ({ command: ['sleep', '600'] });

/** `advance` moves the daemon's clock ahead of the real one. */
function childDaemon() {
  let aheadMs = 0;
  const monotonicMs = () => systemClock.monotonicMs() + aheadMs;
  const clock = Object.assign(Object.create(systemClock) as typeof systemClock, { monotonicMs });
  const parts = { name: 'sample', pidFile, logFile, clock, log: silentLogger, graceMs: 60_000 };
  const daemon = new ChildDaemon(parts);
  onTestFinished(() => daemon.stop());
  const advance = (ms: number) => {
    aheadMs += ms;
  };
  return { daemon, advance };
}

test('a daemon writes to its log and is stopped through its PID file', async () => {
  const command = ['sh', '-c', 'echo $$; exec sleep 600'];
  const { pid = 0 } = startDaemon(command, { pidFile, logFile });
  await until(() => expect(fs.readFileSync(logFile, 'utf8')).toContain(`${pid}\n`));
  expect(findProcess(pidFile)).toBe(pid);
  expect(await stopDaemon(pidFile, { clock: systemClock, killMs: 60_000 })).toBe(true);
  expect([startTimeOf(pid), fs.existsSync(pidFile)]).toEqual([undefined, false]);
});

test('ChildDaemon restarts a running daemon only when its identity changes', async () => {
  const { daemon } = childDaemon();
  await daemon.ensure('a', sleeper);
  const first = findProcess(pidFile) ?? 0;
  await daemon.ensure('a', sleeper);
  expect(findProcess(pidFile)).toBe(first);
  await daemon.ensure('b', sleeper);
  expect(startTimeOf(first)).toBeUndefined();
  expect(findProcess(pidFile)).toBeDefined();
});

test('ChildDaemon kills the daemon that an earlier process left behind', async () => {
  const { pid = 0 } = startDaemon(['sleep', '600'], { pidFile });
  await childDaemon().daemon.ensure('a', sleeper);
  await until(() => expect(startTimeOf(pid)).toBeUndefined());
});

test('ChildDaemon reports a daemon that keeps exiting', async () => {
  const { daemon, advance } = childDaemon();
  await until(async () => {
    advance(5_000);
    await daemon.ensure('a', async () => ({ command: ['false'] }));
    expect(daemon.problem).toBe(`sample keeps exiting (status 1); see ${logFile}`);
  });
});
