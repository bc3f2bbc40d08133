/** What a seed draws: its machines, its settings, and which workloads and faults it has. */
import type { Random } from '#common';
import { type Settings, settingsOf } from '#server/settings';
import { between, pick, streamOf } from './draws.ts';
import { drawSettings, resolveContradictions, type SettingValues } from './scaled-settings.ts';

export interface HostPlan {
  readonly cores: number;
  readonly hasNtp: boolean;
  readonly syncMs: number;
  readonly systemBytes: number;
  /** Without any, the devices are in the data folder. */
  readonly drives: readonly { readonly bytes: number; readonly devices: number }[];
}

export const workloads = [
  ...['shared-keys', 'versioning', 'multipart', 'copies', 'swift', 'erasure', 'locks'],
  ...['lifecycle', 'slow-clients', 'volumes', 'resharding', 'bursts', 'leaps', 'filling'],
  ...['emptying', 'disaster', 'slow-scans'],
] as const;

/** The share of all seeds that has each of these. Those with runs take twice as long. */
const commonWorkloads = { operations: 0.75, runs: 0.5 };

export interface Blueprint {
  readonly seed: number;
  readonly hosts: readonly HostPlan[];
  readonly latencyMs: number;
  /** The longest scan of an index. Slow scans stand for a large store. */
  readonly scanMs: number;
  /** `settings.yaml`. */
  readonly values: SettingValues;
  readonly settings: Settings;
  /** No timeout or limit is scaled, so a healthy cloud must answer every request. */
  readonly hasDefaultLimits: boolean;
  /** Workloads, faults, scaled settings and episodes. `--without` removes any of them. */
  readonly features: ReadonlySet<string>;
}

export interface Restrictions {
  readonly without?: readonly string[] | undefined;
  readonly profile?: string | undefined;
  readonly workers?: number | undefined;
}

/** A profile with features draws the others half as often. Most have three machines. */
export const profiles: Readonly<Record<string, readonly string[] | undefined>> = {
  'one-machine': undefined,
  devices: ['shared-keys', 'swift', 'index-crash', 'disk-errors', 'hung-disk'],
  objects: [
    ...['shared-keys', 'versioning', 'multipart', 'copies', 'locks', 'lifecycle', 'resharding'],
    ...['slow-clients', 'kill', 'pause', 'partition', 'reset'],
  ],
  gateways: ['volumes', 'kill', 'power-loss', 'pause', 'partition', 'reset'],
  disks: ['swapped-disks', 'reinstall', 'conversion', 'erasure', 'versioning', 'volumes'],
  members: ['kill', 'pause', 'partition', 'clock', 'join', 'lost-machine'],
};

/** A simulated second costs about as much as the square of the count. */
const machineCounts = [1, 1, 1, 1, 1, 1, 1, 1, 2, 2, 3, 3, 3, 3, 3, 3, 3, 3, 4, 5];
const gib = 1024 ** 3;

export function drawBlueprint(
  seed: number,
  faultKinds: readonly string[],
  { without = [], ...fixed }: Restrictions,
): Blueprint {
  const random = streamOf(seed, 'blueprint');
  const required = profiles[fixed.profile ?? ''];
  const isAlone = fixed.profile === 'one-machine' || fixed.profile === 'devices';
  const machines = pick(random, isAlone ? [1] : required ? [3] : machineCounts);
  const hosts = Array.from({ length: machines }, () =>
    drawHost(random, machines, fixed.profile === 'disks'),
  );
  const share = pick(random, [0.25, 0.5, 0.75]) / (required ? 2 : 1);
  const drawn = [
    ...workloads.filter(() => random.unit() < (required ? share : 0.6)),
    ...faultKinds.filter(() => random.unit() < share),
    ...Array.from({ length: 2 + random.below(2) }, (_, at) => `episode-${at + 1}`),
    ...Object.entries(commonWorkloads).flatMap(([name, share]) =>
      streamOf(seed, name).unit() < 1 - share ? [] : name,
    ),
    ...(required ?? []),
  ];
  const { scaled, hasDefaultLimits } = drawSettings(streamOf(seed, 'settings'));
  const isKept = (name: string) => !without.includes(name) && !(isAlone && name === 'join');
  const features = new Set([...drawn, ...Object.keys(scaled)].filter(isKept));
  const values: SettingValues = {
    ...Object.fromEntries(Object.entries(scaled).filter(([name]) => isKept(name))),
    ...layoutSettings(random, hosts, features),
    // An upload of two parts would otherwise cost as much as fifty other requests.
    ...(features.has('operations') && { 'proxy.partBytesMin': 100_000 }),
    ...(fixed.workers !== undefined && { 'cloud.workers': fixed.workers }),
    'identity.passwordCostLog2': 10,
    // gRPC's library has timers of its own, and discovery uses multicast.
    'wire.transport': 'framed',
    'cloud.memberDiscovery': false,
  };
  resolveContradictions(values);
  const latencyMs = pick(random, [0.1, 0.3, 0.3, 2]);
  const settings = settingsOf(sectionsOf(values));
  const scanMs = features.has('slow-scans') ? between(random, 5, 100) : 0;
  return { seed, hosts, latencyMs, scanMs, values, settings, hasDefaultLimits, features };
}

export function drawHost(random: Random, machines: number, hasDisks = false): HostPlan {
  const size = () => Math.round(between(random, 4, 40)) * gib;
  const count =
    machines === 1 ? pick(random, [0, 4, 4, 6]) : pick(random, hasDisks ? [2] : [0, 1, 1, 2]);
  const sharedShare = pick(random, machines === 1 ? [0, 0, 0.2, 1] : [0, hasDisks ? 0 : 0.2]);
  const drives = Array.from({ length: sharedShare === 1 ? count >> 1 : count }, () => ({
    bytes: size(),
    devices: random.unit() < sharedShare ? 2 : 1,
  }));
  const [cores, syncMs] = [pick(random, [2, 2, 4]), pick(random, [0.2, 1, 8])];
  return { cores, syncMs, drives, systemBytes: size(), hasNtp: random.below(2) === 0 };
}

function layoutSettings(random: Random, hosts: readonly HostPlan[], features: ReadonlySet<string>) {
  const replicas = hosts.length === 1 ? pick(random, [1, 2, 3, 3, 3, 3, 3, 3]) : 3;
  const code = pick(random, ['2+2', '3+2', '4+2']);
  const [partPower, cycleMs] = [
    pick(random, hosts.length === 1 ? [4, 6, 6, 10] : [4, 4, 6]),
    pick(random, [0, 0, 4000]),
  ];
  return {
    'cloud.replicas': replicas,
    'cloud.partPower': partPower,
    ...(features.has('bursts') && { 'cloud.workerCycleMs': cycleMs }),
    ...(features.has('erasure') && {
      'proxy.erasurePolicies': `coded=${code}=shared`,
      'proxy.classPolicies': 'GLACIER_IR=coded',
    }),
  };
}

export function sectionsOf(values: SettingValues): Record<string, SettingValues> {
  const sections: Record<string, SettingValues> = {};
  for (const [name, value] of Object.entries(values)) {
    const [section = '', setting = ''] = name.split('.');
    sections[section] = { ...sections[section], [setting]: value };
  }
  return sections;
}
