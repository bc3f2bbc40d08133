import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { systemClock } from '#common';
import { applyLimits, cgroupProblem, dropLimits, limitsOf } from './control-groups.ts';

const spec = {
  id: '5f0c3c56-3a0e-4d54-9a53-0d7a2b1f9e11',
  name: 'one',
  vcpus: 2,
  memoryMib: 512,
  disks: [],
  ports: [],
  configDrive: undefined,
};
let root: string;
beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'pileus-groups-'));
});
afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

test("the flavor determines the guest's CPU limits", () => {
  expect(limitsOf(spec)).toEqual({
    'cpu.weight': '79',
    'cpu.max': 'max 100000',
    'memory.max': String(2048 * 2 ** 20),
    'pids.max': '130',
  });
  const cpu = { shares: 262_144, quotaUs: 25_000, periodUs: 50_000 };
  expect(limitsOf({ ...spec, cpu })).toMatchObject({
    'cpu.weight': '10000',
    'cpu.max': '50000 50000',
  });
});

test('missing cgroup support is reported', () => {
  expect(cgroupProblem(root)).toBe(`no cgroup file system is mounted at ${root}`);
  fs.mkdirSync(join(root, 'memory'));
  expect(cgroupProblem(root)).toMatch(/cgroups v1/);
  fs.writeFileSync(join(root, 'cgroup.controllers'), 'cpu hugetlb\n');
  expect(cgroupProblem(root)).toBe('the cgroup controllers memory, pids are not available');
  fs.writeFileSync(join(root, 'cgroup.controllers'), 'cpuset cpu io memory pids\n');
  fs.mkdirSync(join(root, 'cgroup.subtree_control'));
  expect(cgroupProblem(root)).toBe('the cgroup hierarchy is not writable (EISDIR)');
  fs.rmdirSync(join(root, 'cgroup.subtree_control'));
  expect(cgroupProblem(root)).toBeUndefined();
});

test("a guest's process gets its own cgroup if cgroups are available", async () => {
  applyLimits(spec, 4711, root);
  expect(fs.readdirSync(root)).toEqual([]);
  fs.writeFileSync(join(root, 'cgroup.controllers'), 'cpu memory pids\n');
  applyLimits(spec, 4711, root);
  const group = join(root, 'pileus-guests', spec.id);
  expect(fs.readFileSync(join(group, 'cgroup.procs'), 'utf8')).toBe('4711');
  expect(fs.readFileSync(join(group, 'cpu.max'), 'utf8')).toBe('max 100000');
  const given = fs.readFileSync(join(root, 'pileus-guests', 'cgroup.subtree_control'), 'utf8');
  expect(given).toBe('+cpu +memory +pids');
  // The kernel's own files do not keep a group from being removed.
  for (const file of fs.readdirSync(group)) fs.rmSync(join(group, file));
  await dropLimits(spec.id, systemClock, root);
  await dropLimits(spec.id, systemClock, root);
  expect(fs.existsSync(group)).toBe(false);
});
