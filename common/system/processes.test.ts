import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { systemClock as clock } from '../clock.ts';
import { until } from '../testing/until.ts';
import {
  findProcess,
  parentPidOf,
  readPid,
  recordPid,
  recordProcess,
  sharesNamespace,
  signalPid,
  startTimeOf,
  statFieldsOf,
  stopProcess,
  waitForExit,
} from './processes.ts';

const folder = fs.mkdtempSync(join(tmpdir(), 'processes-'));
const file = join(folder, 'pid');
afterAll(() => fs.rmSync(folder, { recursive: true }));

/** Runs `script`, which prints a process ID, and then keeps running. */
async function start(script = 'echo $$') {
  const child = spawn('sh', ['-c', `${script}; exec sleep 600`]);
  onTestFinished(() => void child.kill('SIGKILL'));
  const exited = once(child, 'exit');
  return { pid: Number(String(await once(child.stdout, 'data'))), exited };
}

test('finds a recorded process until it exits', async () => {
  const { pid } = await start();
  recordProcess(file, pid);
  expect([findProcess(file), parentPidOf(pid)]).toEqual([pid, process.pid]);
  expect(await waitForExit(pid, clock, 0)).toBe(false);
  expect(await stopProcess(pid, { clock, killMs: 60_000 })).toBe(true);
  expect([findProcess(file), readPid(file)]).toEqual([undefined, pid]);
});

test('reads a PID file that ends with a newline', () => {
  fs.writeFileSync(file, `${process.pid} ${startTimeOf(process.pid)}\n`);
  expect(findProcess(file)).toBe(process.pid);
});

test.each(['', '0 1', '-1 1', 'PID 1', 'PID'])('finds no process for the PID file "%s"', (text) => {
  fs.writeFileSync(file, text.replace('PID', String(process.pid)));
  expect(findProcess(file)).toBeUndefined();
});

test('identifies the process of a plain PID file by its command line', () => {
  recordPid(file, process.pid, '\n');
  expect(fs.readFileSync(file, 'utf8')).toBe(`${process.pid}\n`);
  expect(findProcess(file, (line) => line.includes('node'))).toBe(process.pid);
  expect(findProcess(file, (line) => line.startsWith('haproxy'))).toBeUndefined();
});

test('treats a zombie as exited', async () => {
  const { pid } = await start('sleep 600 & echo $!');
  await until(() =>
    expect(fs.readFileSync(`/proc/${parentPidOf(pid)}/comm`, 'utf8')).toBe('sleep\n'),
  );
  signalPid(pid, 'SIGKILL');
  await until(() => expect(statFieldsOf(pid)[0]).toBe('Z'));
  expect(startTimeOf(pid)).toBeUndefined();
});

test.each([
  ['SIGTERM', 'echo $$', 60_000],
  ['SIGKILL', 'trap "" TERM; echo $$', 20],
])('stopProcess ends with %s for "%s"', async (signal, script, graceMs) => {
  const { pid, exited } = await start(script);
  expect(await stopProcess(pid, { clock, graceMs, killMs: 60_000 })).toBe(true);
  expect(await exited).toEqual([null, signal]);
});

test('a child shares our namespaces until it has exited', async () => {
  const child = spawn('sleep', ['60']);
  const pid = child.pid ?? 0;
  expect([sharesNamespace(pid, 'net'), sharesNamespace(pid, 'pid')]).toEqual([true, true]);
  child.kill();
  await once(child, 'exit');
  expect(sharesNamespace(pid, 'net')).toBeUndefined();
});
