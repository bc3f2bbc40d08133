import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type Clock, systemClock } from '#common';
import { acceleratorProbe, kvmProblem } from './probe.ts';

function setUp() {
  const folder = fs.mkdtempSync(`${tmpdir()}/pileus-probe-`);
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  const [program, device] = [`${folder}/qemu`, `${folder}/kvm`];
  fs.writeFileSync(device, '');
  fs.chmodSync(device, 0o660);
  const time = { nowMs: 0, deadlineMs: 0 };
  const clock: Clock = Object.assign(Object.create(systemClock), {
    monotonicMs: () => time.nowMs,
    after: (_: number, act: () => void) => systemClock.after(time.deadlineMs, act),
  });
  const setQemu = (script: string, deadlineMs: number) => {
    fs.writeFileSync(program, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    time.deadlineMs = deadlineMs;
  };
  return { device, time, setQemu, start: () => acceleratorProbe(program, folder, clock, device) };
}

test('a probe that timed out is repeated, and only its success is stored', async () => {
  const { time, setQemu, start } = setUp();
  const probe = start();
  setQemu('exec sleep 600', 1);
  expect(await probe()).toBe('tcg');
  setQemu('exit 85', 200_000);
  expect(await probe()).toBe('tcg');
  time.nowMs += 30_000;
  expect(await probe()).toBe('kvm');
  setQemu('exit 1', 200_000);
  expect(await start()()).toBe('kvm');
});

test('started by root, guests do not use KVM while only root can open it', async () => {
  const getuid = vi.spyOn(process as { getuid(): number }, 'getuid').mockReturnValue(0);
  onTestFinished(() => getuid.mockRestore());
  const { device, setQemu, start } = setUp();
  const probe = start();
  setQemu('exit 85', 200_000);
  fs.chmodSync(device, 0o600);
  expect(await probe()).toBe('tcg');
  expect(kvmProblem(device)).toContain('chmod g+rw');
  fs.chmodSync(device, 0o660);
  expect(await probe()).toBe('kvm');
});
