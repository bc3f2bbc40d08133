/** What this host's QEMU can run: its version, accelerator and CPUs. */
import { availableParallelism, cpus, totalmem } from 'node:os';
import { type Clock, isFailure } from '#common';
import { cgroupProblem } from '#common/confinement/cgroups';
import { distribution, installAdvice } from '#common/system/distribution';
import { incompatibility, incompatibleHost, recordedCpu } from '../compatibility.ts';
import type { GuestSpec, HypervisorDetails } from '../driver.ts';
import type { Accelerator } from './arguments.ts';
import { type ProbedCpus, probeCapabilities } from './capabilities.ts';
import { type CpuSettings, passthroughCpu, pinnedCpu } from './cpu.ts';
import { acceleratorProbe } from './probe.ts';
import { programVersion } from './processes.ts';

export interface QemuHostOptions {
  readonly folder: string;
  readonly program?: string;
  readonly accelerator: 'auto' | Accelerator;
  readonly cpu?: CpuSettings;
  readonly clock: Clock;
}

const hostModel: CpuSettings = { cpuMode: 'host-model', cpuModels: [], cpuModelExtraFlags: [] };

export class QemuHost {
  readonly program: string;
  private readonly options: QemuHostOptions;
  private readonly probeAccelerator: () => Promise<Accelerator>;
  private version = 0;
  private readonly probes = new Map<string, Promise<ProbedCpus>>();

  constructor(options: QemuHostOptions) {
    this.options = options;
    this.program = options.program || distribution.qemu;
    this.probeAccelerator = acceleratorProbe(this.program, options.folder, options.clock);
  }

  async facts(): Promise<HypervisorDetails> {
    // QEMU may be installed or upgraded while this process runs.
    this.version = await programVersion(this.program);
    const accelerator = this.version === 0 ? undefined : await this.acceleratorOf();
    const model = cpus()[0]?.model ?? 'unknown';
    const unlimited = cgroupProblem('guests');
    const facts = {
      type: 'QEMU',
      version: this.version,
      vcpus: availableParallelism(),
      memoryMib: Math.floor(totalmem() / 2 ** 20),
      cpu: {
        arch: 'x86_64',
        vendor: /AMD/i.test(model) ? 'AMD' : 'Intel',
        model,
        accelerator: accelerator ?? 'none',
      },
      ...(unlimited === undefined ? {} : { unlimited }),
    };
    if (accelerator === undefined)
      return {
        ...facts,
        problem: `QEMU is not installed (${this.program}); ${installAdvice('servers')}`,
      };
    try {
      return { ...facts, capabilities: (await this.probe(accelerator)).capabilities };
    } catch (error) {
      if (!isFailure(error)) throw error;
      return { ...facts, problem: error.message };
    }
  }

  acceleratorOf(): Promise<Accelerator> {
    const { accelerator } = this.options;
    return accelerator === 'auto' ? this.probeAccelerator() : Promise.resolve(accelerator);
  }

  /** The `-cpu` argument. Fails `conflict` if this host cannot run the guest's memory state. */
  async cpuFor(spec: GuestSpec, accelerator: Accelerator): Promise<string> {
    const { capabilities, choices } = await this.probe(accelerator);
    const { places, cpuFeatures = [] } = spec;
    if (places === undefined) {
      const fitting = choices.find(({ features }) =>
        cpuFeatures.every((name) => features.includes(name)),
      );
      // An operator may have given the host a trait that none of its models has.
      return (fitting ?? choices[0])?.argument ?? passthroughCpu(accelerator);
    }
    const reason = incompatibility(places, capabilities);
    if (reason !== undefined) throw incompatibleHost(spec.id, reason);
    const cpu = recordedCpu(places);
    return cpu === undefined
      ? passthroughCpu(accelerator)
      : pinnedCpu(cpu, capabilities.fullCpu.features);
  }

  private async probe(accelerator: Accelerator): Promise<ProbedCpus> {
    const { clock, cpu = hostModel } = this.options;
    const key = `${this.version} ${accelerator}`;
    const probing = this.probes.getOrInsertComputed(key, () =>
      probeCapabilities({ program: this.program, accelerator, clock }, cpu),
    );
    try {
      return await probing;
    } catch (error) {
      this.probes.delete(key);
      throw error;
    }
  }
}
