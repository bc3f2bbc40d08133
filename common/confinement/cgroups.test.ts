/** On a plain directory. `test/functions/engine.test.ts` has the kernel enforce the limits. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { systemClock } from '../clock.ts';
import { runTool } from '../system/tools.ts';
import { Cgroup, cgroupProblem } from './cgroups.ts';

const limits = { memoryBytes: 2 ** 30, cpus: 0.5, tasks: 7, cpuShares: 2_048 };
let root: string;
beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'pileus-groups-'));
});
afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

function filesOf(...path: string[]): Record<string, string> {
  const read = (name: string) => fs.readFileSync(join(root, ...path, name), 'utf8').trim();
  return Object.fromEntries(fs.readdirSync(join(root, ...path)).map((name) => [name, read(name)]));
}

test('without cgroups a command runs unlimited, and the reason is reported', async () => {
  const group = new Cgroup('functions', 'one', root);
  expect(group.ensure(limits)).toEqual([]);
  await group.add(4711);
  await group.remove(systemClock);
  expect(fs.readdirSync(root)).toEqual([]);
  const problem = () => cgroupProblem('functions', root);
  expect(problem()).toBe(`no cgroup file system is mounted at ${root}`);
  fs.writeFileSync(join(root, 'cgroup.controllers'), 'cpu hugetlb\n');
  expect(problem()).toBe('the cgroup controllers memory, pids are not available');
  fs.writeFileSync(join(root, 'cgroup.controllers'), 'cpuset cpu io memory pids\n');
  fs.mkdirSync(join(root, 'cgroup.subtree_control'));
  expect(problem()).toBe('the cgroup hierarchy is not writable (EISDIR)');
});

test('version 1: a helper leaves every hierarchy of its container', async () => {
  const hierarchies = ['cpu', 'memory', 'pids', 'devices', 'freezer'];
  for (const name of hierarchies) {
    fs.mkdirSync(join(root, name));
    fs.writeFileSync(join(root, name, 'cgroup.procs'), '');
  }
  fs.symlinkSync('cpu', join(root, 'cpuacct'));
  const prefix = new Cgroup('helpers', 'one', root).ensure(limits);
  const pid = await runTool([...prefix, 'sh', '-c', 'echo $$']);
  const atTop = hierarchies.map((name) =>
    fs.readFileSync(join(root, name, 'cgroup.procs'), 'utf8'),
  );
  expect(atTop).toEqual(['', '', '', pid, pid]);
});

test('version 2: the command joins the group before it runs', async () => {
  fs.writeFileSync(join(root, 'cgroup.controllers'), 'cpu memory pids\n');
  const group = new Cgroup('functions', 'one', root);
  const pid = (await runTool([...group.ensure(limits), 'sh', '-c', 'echo $$'])).trim();
  expect(filesOf('pileus-functions', 'one')).toEqual({
    'cgroup.procs': pid,
    'cpu.max': '50000 100000',
    'cpu.weight': '79',
    'memory.max': '1073741824',
    'pids.max': '7',
  });
  expect(group.has(Number(pid))).toBe(true);
  const enabled = join(root, 'pileus-functions', 'cgroup.subtree_control');
  expect(fs.readFileSync(enabled, 'utf8')).toBe('+cpu +memory +pids');
});

test('version 1: the process joins a group in each hierarchy', async () => {
  for (const name of ['cpu', 'memory', 'pids']) {
    fs.mkdirSync(join(root, name));
    fs.writeFileSync(join(root, name, 'cgroup.procs'), '');
  }
  const group = new Cgroup('guests', 'one', root);
  group.ensure(limits);
  await group.add(4711);
  const joined = { 'cgroup.procs': '4711' };
  expect(['cpu', 'memory', 'pids'].map((name) => filesOf(name, 'pileus-guests', 'one'))).toEqual([
    { ...joined, 'cpu.cfs_period_us': '100000', 'cpu.cfs_quota_us': '50000', 'cpu.shares': '2048' },
    { ...joined, 'memory.limit_in_bytes': '1073741824' },
    { ...joined, 'pids.max': '7' },
  ]);
});
