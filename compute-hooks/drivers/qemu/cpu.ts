/** A guest's virtual CPU: builds the `-cpu` argument, and reads the result from QEMU. */
import type { VirtualCpu } from '../compatibility.ts';
import type { Accelerator } from './arguments.ts';
import type { Monitor } from './monitor.ts';

/** Nova's `cpu_mode`, `cpu_models` and `cpu_model_extra_flags`. */
export interface CpuSettings {
  readonly cpuMode: 'host-model' | 'host-passthrough' | 'custom' | 'none';
  readonly cpuModels: readonly string[];
  readonly cpuModelExtraFlags: readonly string[];
}

export const passthroughCpu = (accelerator: Accelerator): string =>
  accelerator === 'kvm' ? 'host' : 'max';

const flagsOf = ({ cpuModelExtraFlags }: CpuSettings): string[] =>
  cpuModelExtraFlags.map(
    (flag) => `${flag.replace(/^[+-]/, '')}=${flag.startsWith('-') ? 'off' : 'on'}`,
  );

const addressLimit = (accelerator: string, bits: number): string[] =>
  accelerator === 'kvm' ? ['host-phys-bits=on', `host-phys-bits-limit=${bits}`] : [];

/** QEMU's default for named models. Some distributions use the host's, which is less portable. */
const namedModelAddressBits = 40;

/** Every feature that the host can provide. `host` omits `topoext`, which the EPYC models have. */
export function fullCpu(settings: CpuSettings, accelerator: Accelerator): string {
  const enabled = flagsOf(settings).filter((flag) => flag.endsWith('=on'));
  return [accelerator === 'kvm' ? 'host,topoext=on' : 'max', ...enabled].join(',');
}

/** The CPUs that a guest may boot with, in order of preference. */
export function bootCpus(settings: CpuSettings, accelerator: Accelerator): string[] {
  const flags = flagsOf(settings);
  const limit = addressLimit(accelerator, namedModelAddressBits);
  const models = {
    'host-model': [[accelerator === 'kvm' ? 'host,pmu=off' : 'max']],
    'host-passthrough': [[passthroughCpu(accelerator)]],
    custom: settings.cpuModels.map((model) => [model, ...limit]),
    none: [['qemu64', ...limit]],
  }[settings.cpuMode];
  // Without it QEMU drops the features that the host does not have.
  const strict = settings.cpuMode === 'custom' || flags.length > 0 ? ['enforce=on'] : [];
  return models.map((model) => [...model, ...flags, ...strict].join(','));
}

/** The CPU that the guest booted with, on a host that may have more features. */
export function pinnedCpu(cpu: VirtualCpu, hostFeatures: readonly string[]): string {
  const identity = ['vendor', 'family', 'model', 'stepping', 'level', 'xlevel'] as const;
  return [
    cpu.type,
    ...identity.map((name) => `${name}=${cpu[name]}`),
    `model-id=${cpu.brand}`,
    `pmu=${cpu.pmu ? 'on' : 'off'}`,
    ...addressLimit(cpu.accelerator, cpu.addressBits),
    ...hostFeatures.map((name) => `${name}=${cpu.features.includes(name) ? 'on' : 'off'}`),
  ].join(',');
}

/** QEMU derives these from the number of vCPUs, or changes them while the guest runs. */
const derivedFeatures: ReadonlySet<string> = new Set(['apic', 'ht', 'cmp-legacy']);

/** Reads the first vCPU itself: the host's settings may have changed since the guest booted. */
export async function readCpu(monitor: Monitor): Promise<VirtualCpu> {
  const [first] = (await monitor.run('query-cpus-fast')) as { readonly 'qom-path': string }[];
  const get = (property: string) => monitor.run('qom-get', { path: first?.['qom-path'], property });
  const { enabled } = (await monitor.run('query-kvm')) as { readonly enabled: boolean };
  const { model } = (await monitor.run('query-cpu-model-expansion', {
    type: 'static',
    model: { name: 'base' },
  })) as { readonly model: { readonly props: Readonly<Record<string, unknown>> } };
  const names = Object.keys(model.props)
    .filter((name) => typeof model.props[name] === 'boolean' && !derivedFeatures.has(name))
    .sort();
  const values = await Promise.all(names.map(get));
  return {
    accelerator: enabled ? 'kvm' : 'tcg',
    type: String(await get('type')).replace(/-x86_64-cpu$/, ''),
    vendor: String(await get('vendor')),
    // `-cpu` has no way to quote a comma.
    brand: String(await get('model-id')).replace(/[^ -~]|,/g, ' '),
    family: Number(await get('family')),
    model: Number(await get('model')),
    stepping: Number(await get('stepping')),
    level: Number(await get('level')),
    xlevel: Number(await get('xlevel')),
    addressBits: Number(await get('phys-bits')),
    pmu: (await get('pmu')) === true,
    features: names.filter((_name, at) => values[at] === true),
  };
}
