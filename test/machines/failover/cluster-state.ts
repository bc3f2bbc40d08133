/** Waiting for a cluster and its probes. */
import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { burstPauseMs } from '#common/system/idle-memory';
import { until } from '#common/testing/until';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import type { Probe } from './probe.ts';

export function say(line: string): void {
  const time = new Date().toISOString().slice(11, 19);
  process.stdout.write(`${time} (load ${loadavg()[0]?.toFixed(1)}) ${line}\n`);
}

export const secondsSince = (beganMs: number): number =>
  Math.round((performance.now() - beganMs) / 100) / 10;

/** Waits until each member reports a healthy cloud and no ring change. */
export function untilHealthy(members: readonly TestMachine[]): Promise<void> {
  return until(async () => {
    for (const member of members) {
      const { healthy, problems, ring } = await member.status();
      expect(healthy, `${member.name}: ${problems.join('; ')}`).toBe(true);
      expect(ring.state, `the ring at ${member.name}`).not.toBe('running');
    }
  });
}

/** Waits until each probe has completed a write that began after this call. */
export async function untilWorking(probes: readonly Probe[]): Promise<void> {
  const nowMs = performance.now();
  const failing = () =>
    probes
      .filter((probe) => probe.worksSinceMs < nowMs)
      .map((probe) => `${probe.name}: ${probe.failures.at(-1)}`);
  await until(failing, (rest) => rest.length === 0);
}

export async function controllerOf(member: TestMachine): Promise<string | undefined> {
  return (await member.status()).machines.find(({ controller }) => controller)?.name;
}

export async function findLost(probes: readonly Probe[]): Promise<string[]> {
  await Promise.all(probes.map((probe) => probe.stop()));
  const counts = probes.map(({ name, acknowledged }) => `${name} ${acknowledged.length}`);
  const lost = (await Promise.all(probes.map((probe) => probe.findLost()))).flat();
  say(`acknowledged: ${counts.join(', ')}; lost: ${lost.length}`);
  return lost;
}

export const takePauses = (probes: readonly Probe[]): Record<string, number> =>
  Object.fromEntries(probes.map((probe) => [probe.name, probe.takePauseSeconds()]));

/** The PSS of each member without its guests, after V8 has released its startup memory. */
export async function idleMegabytes(members: readonly TestMachine[]): Promise<number[]> {
  // Forming a cluster can count as a load, after which the release begins later.
  await sleep(burstPauseMs + 45_000);
  return members.map((member) => {
    const processes = member.usage().filter(({ name }) => !name.startsWith('qemu'));
    const total = (these: typeof processes, field: 'pssMb' | 'rssMb') =>
      Math.round(these.reduce((sum, one) => sum + one[field], 0));
    const programs = [...Map.groupBy(processes, ({ name }) => name)].map(
      ([name, these]) => `${name} ${total(these, 'pssMb')}/${total(these, 'rssMb')}`,
    );
    say(
      `${member.name} idles in ${total(processes, 'pssMb')} MB (PSS/RSS: ${programs.join(', ')})`,
    );
    return total(processes, 'pssMb');
  });
}
