/** Finds this host's CPUs and machine types by starting QEMU with a machine that never runs. */

import { spawn } from 'node:child_process';
import { Duplex } from 'node:stream';
import { type Clock, Failure, isFailure } from '#common';
import { checkCpuSettings } from '#core/schemas/compute/settings';
import type { HostCapabilities } from '../driver.ts';
import type { Accelerator } from './arguments.ts';
import { bootCpus, type CpuSettings, fullCpu, readCpu } from './cpu.ts';
import { Monitor } from './monitor.ts';

export interface ProbedCpus {
  readonly capabilities: HostCapabilities;
  /** In order of preference. */
  readonly choices: readonly { readonly argument: string; readonly features: readonly string[] }[];
}

interface Probe {
  readonly program: string;
  readonly accelerator: Accelerator;
  readonly clock: Clock;
}

/** Fails `invalid` if the host cannot provide the CPU that the settings describe. */
export async function probeCapabilities(probe: Probe, settings: CpuSettings): Promise<ProbedCpus> {
  checkCpuSettings(settings);
  const full = fullCpu(settings, probe.accelerator);
  const host = await withQemu(probe, full, async (monitor) => {
    const names = async (command: string) =>
      ((await monitor.run(command)) as { readonly name: string }[]).map(({ name }) => name).sort();
    return {
      fullCpu: await readCpu(monitor),
      cpuModels: await names('query-cpu-definitions'),
      machineTypes: (await names('query-machines')).filter((name) => name.startsWith('pc-q35-')),
    };
  });
  const choices: ProbedCpus['choices'][number][] = [];
  for (const argument of bootCpus(settings, probe.accelerator)) {
    const cpu = argument === full ? host.fullCpu : await withQemu(probe, argument, readCpu);
    choices.push({ argument, features: cpu.features });
  }
  const bootFeatures = [...new Set(choices.flatMap(({ features }) => features))].sort();
  return { capabilities: { ...host, bootFeatures, pciBridge: true }, choices };
}

async function withQemu<T>(
  { program, accelerator, clock }: Probe,
  cpu: string,
  query: (monitor: Monitor) => Promise<T>,
): Promise<T> {
  const options = `-machine q35,accel=${accelerator} -m 16M -S -nodefaults -no-user-config -display none -qmp stdio`;
  // QEMU ignores the end of its input, and would outlive a killed parent.
  const child = spawn('setpriv', [
    '--pdeathsig',
    'KILL',
    program,
    ...options.split(' '),
    '-cpu',
    cpu,
  ]);
  let errors = '';
  child.stderr.on('data', (chunk: Buffer) => {
    errors += chunk.toString();
  });
  child.on('error', (error) => {
    errors += error.message;
  });
  // @ts-expect-error The types of Node.js lack this documented form.
  const stream = Duplex.from({ readable: child.stdout, writable: child.stdin });
  const closed = new Promise((resolve) => child.once('close', resolve));
  try {
    return await query(await Monitor.over(stream, clock));
  } catch (error) {
    if (!isFailure(error, 'closed')) throw error;
    await closed;
    const missing = [...errors.matchAll(/feature: \S*?E[A-D]X\.(\S+)/g)].map(([, name]) => name);
    const reason =
      missing.length > 0
        ? `the host does not have ${missing.join(', ')}`
        : errors.trim().slice(-500);
    throw new Failure(
      'invalid',
      'bad-settings',
      `QEMU cannot provide the CPU model ${cpu.split(',')[0]} with ${accelerator}: ${reason}. Check compute.cpuModels, compute.accelerator and any extra CPU flags in the settings`,
    );
  } finally {
    child.kill('SIGKILL');
    await closed;
  }
}
