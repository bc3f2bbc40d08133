/**
 * Combines the modules' settings into the document `settings.yaml`. The declarations are imported
 * from their own files, so that a process with one role does not load the other modules.
 */

import { blockGatewaySettings } from '#block-gateway/settings';
import { declareSettings, Failure, isFailure, parseSettings, usableMemoryBytes } from '#common';
import { readYamlFile } from '#common/documents/yaml-file';
import { listOf, matching } from '#common/setting-parsers';
import {
  type ExaminedSettings,
  examineSettings,
  nested,
  overlaid,
  type Written,
} from '#common/settings';
import { apiSettings, checkApiSettings } from '#core/api/settings';
import { identitySettings } from '#core/identity/settings';
import { journalSettings } from '#core/journal/settings';
import { operationSettings } from '#core/operations/settings';
import { alarmSettings } from '#core/schemas/alarm/settings';
import { balancerSettings } from '#core/schemas/balancer/settings';
import { bareMetalSettings } from '#core/schemas/baremetal/settings';
import { computeSettings } from '#core/schemas/compute/settings';
import { imageSettings } from '#core/schemas/image/settings';
import { meteringSettings } from '#core/schemas/metering/settings';
import { networkSettings } from '#core/schemas/network/settings';
import { orchestrationSettings } from '#core/schemas/orchestration/settings';
import { secretSettings } from '#core/secret/settings';
import { stateSettings } from '#core/state/settings';
import { volumeSettings } from '#core/volume/settings';
import type { DataFolder } from '#membership/folder/data-folder';
import { s3Settings } from '#proxy/s3/settings';
import { proxySettings } from '#proxy/settings';
import { swiftSettings } from '#proxy/swift/settings';
import { clusterSettings } from '#quorum/settings';
import { replicatorSettings } from '#replicator/settings';
import { shareSettings } from '#shares/settings';
import { storageNodeSettings } from '#storage-node/settings';
import { wireSettings } from '#wire/settings';
import { defaultsWithin } from './memory-budget.ts';
import { settingsIn } from './settings-environment.ts';
import { migrateSettings } from './settings-migration.ts';

const cloudSettings = declareSettings({
  logLevel: {
    type: 'choice',
    default: 'info',
    choices: ['trace', 'debug', 'info', 'warn', 'error'],
    about: 'Minimum severity of logged messages.',
  },
  installPackages: {
    type: 'switch',
    default: true,
    about:
      'As root, install missing system packages with apt when a feature first needs them. Otherwise the feature fails with the command to run. `PILEUS_INSTALLS=no` also turns this off.',
  },
  devices: {
    type: 'integer',
    default: 4,
    min: 1,
    max: 64,
    about: 'Number of devices created under `devices/` at the first start, each in its own zone.',
  },
  replicas: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 16,
    about:
      'Number of replicas of each row and blob; applies at the first start. 0 is one for each disk, up to three, also as disks are added.',
  },
  partPower: {
    type: 'integer',
    default: 10,
    min: 1,
    max: 24,
    about:
      'The first ring has 2^partPower partitions. A ring change doubles them when the disks need more.',
  },
  waveMovesMax: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 65_536,
    about:
      'Maximum number of partitions that move in one wave of a ring change; the parts of a doubled partition count as one. 0 means a sixteenth of the ring, and at least 64 and four per device. A wave is larger if full devices need that to become writable.',
  },
  processes: {
    type: 'choice',
    default: 'auto',
    choices: ['auto', 'one', 'two'],
    about:
      'Whether `pileus up` runs the data plane and the control plane as two processes. `auto` is one with `--only storage`, otherwise two.',
  },
  workers: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 32,
    about:
      'The most threads that serve clients and store data. They start when the load needs them. 0 chooses it from the cores, devices and memory; up to three cores get one.',
  },
  workerCycleMs: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 86_400_000,
    about:
      'For fault tests: ignore the load, and alternate between one worker and a random number at this interval. 0 disables it.',
  },
  workerIdleMs: {
    type: 'integer',
    default: 60_000,
    min: 0,
    max: 86_400_000,
    about: 'How long a worker that the load no longer needs keeps its thread and compiled code.',
  },
  controlPlaneStallMs: {
    type: 'integer',
    default: 120_000,
    min: 10_000,
    max: 86_400_000,
    about: 'A control plane process that does not respond for this long is killed and restarted.',
  },
  clockSkewMaxMs: {
    type: 'integer',
    default: 10_000,
    min: 2_000,
    max: 600_000,
    about:
      "A system clock that jumps by more than this, or differs by more from the cluster's time, is not trusted.",
  },
  clockGapMaxMs: {
    type: 'integer',
    default: 3_600_000,
    min: 900_000,
    max: 31_536_000_000,
    about:
      'After a reboot, a system clock that is further than this past the last recorded time needs confirming: by NTP, by the other members or by `pileus clock confirm`.',
  },
  memberTimeoutMs: {
    type: 'integer',
    default: 3_500,
    min: 2_000,
    max: 60_000,
    about:
      'A member that answers no heartbeat for this long counts as unreachable, and calls to it fail.',
  },
  memberDiscovery: {
    type: 'switch',
    default: true,
    about:
      'While a member misses another, it announces its address by multicast on its own link, so that members find each other after a change of addresses.',
  },
  peers: {
    type: 'text',
    default: '',
    parse: listOf(matching(/^[\w.:-]+$/, 'a DNS name')),
    example: 'store-0.example.org,store-1.example.org,store-2.example.org',
    about:
      'The DNS names of machines that form a cluster by themselves, this one included, in the same order on each. A machine with an empty data folder waits until it can join the others.',
  },
  peerSecretFile: {
    type: 'text',
    default: '',
    example: '/run/secrets/pileus-peers',
    about:
      'A file with the secret of `peers`, of at least 32 characters. Whoever has it can join as a member, and so gets all keys of the cloud.',
  },
  configFolder: {
    type: 'text',
    default: '',
    example: '/run/secrets',
    about:
      'The folder of `backup-targets.yaml`, `import-sources.yaml`, `replication-targets.yaml` and `single-sign-on.yaml`, such as a mounted Secret. Members do not share it. Empty means the data folder.',
  },
  witnessWaitMs: {
    type: 'integer',
    default: 300_000,
    min: 0,
    max: 86_400_000,
    about:
      'How long a member that has started waits for absent members that alone could tell whether it was restored from a snapshot.',
  },
  drainAfterMs: {
    type: 'integer',
    default: 1_800_000,
    min: 0,
    max: 2_592_000_000,
    about:
      'In a cluster of members, a machine that is down for this long is drained if the others have room for its data. 0 disables this.',
  },
  dashboardIdleMs: {
    type: 'integer',
    default: 1_800_000,
    min: 60_000,
    max: 86_400_000,
    about: 'Idle time after which a dashboard session expires.',
  },
});

const controlSettings = declareSettings({
  failover: {
    type: 'switch',
    default: false,
    about:
      'Keeps the database of a cluster with `--only storage` in PostgreSQL, with Patroni and etcd, like that of other clusters. Failover is automatic either way.',
  },
});

export const settingsSections = {
  cloud: cloudSettings,
  control: controlSettings,
  storage: storageNodeSettings,
  cluster: clusterSettings,
  wire: wireSettings,
  replicator: replicatorSettings,
  proxy: proxySettings,
  s3: s3Settings,
  swift: swiftSettings,
  gateway: blockGatewaySettings,
  state: stateSettings,
  operations: operationSettings,
  api: apiSettings,
  journal: journalSettings,
  identity: identitySettings,
  image: imageSettings,
  volume: volumeSettings,
  shares: shareSettings,
  secret: secretSettings,
  orchestration: orchestrationSettings,
  metering: meteringSettings,
  alarm: alarmSettings,
  balancer: balancerSettings,
  compute: computeSettings,
  baremetal: bareMetalSettings,
  network: networkSettings,
} as const;

export type Settings = ReturnType<typeof parseSettings<typeof settingsSections>>;

/**
 * Members share `settings.yaml`. A value in `settings.local.yaml` replaces it on this machine, and
 * a variable replaces both. `draft` takes the place of `settings.yaml`. `given` has the
 * `SECTION.NAME` of each setting that one of the three sources has set.
 */
export function examineFolder(
  folder: DataFolder,
  env = process.env,
  draft?: unknown,
): ExaminedSettings<typeof settingsSections> & { readonly given: ReadonlySet<string> } {
  const doubts: string[] = [];
  const variables = settingsIn(env, settingsSections, doubts);
  const memoryBytes = usableMemoryBytes();
  let merged: unknown = defaultsWithin(memoryBytes, settingsSections);
  const given = new Set(keysOf(variables));
  const read = (document: unknown) => {
    const ofFile = nested(migrateSettings(document ?? {}));
    merged = overlaid(merged, ofFile);
    // The file's own errors count even where a variable replaces the value.
    parseSettings(settingsSections, merged);
    for (const key of keysOf(ofFile)) given.add(key);
  };
  const paths = [folder.path('settings.yaml'), folder.path('settings.local.yaml')];
  if (draft !== undefined) naming(paths.shift() ?? '', read)(draft);
  for (const path of paths)
    if (folder.files.existsSync(path))
      readYamlFile(path, { code: 'bad-settings', read: naming(path, read) }, folder.files);
  const ofFiles = examineSettings(settingsSections, merged);
  const { settings, written } = examineSettings(
    settingsSections,
    overlaid(ofFiles.written, variables),
  );
  return { settings: checked(settings), written, given, doubts: [...ofFiles.doubts, ...doubts] };
}

const keysOf = (document: unknown): string[] =>
  Object.entries(document ?? {}).flatMap(([section, values]) =>
    Object.keys(values ?? {}).map((name) => `${section}.${name}`),
  );

/** `key` is `SECTION.NAME`. */
export function writtenAt(
  written: Readonly<Record<string, Readonly<Record<string, Written>>>>,
  key: string,
): Written | undefined {
  const [section = '', name = ''] = key.split('.');
  return written[section]?.[name];
}

export const readSettings = (folder: DataFolder, env = process.env): Settings =>
  examineFolder(folder, env).settings;

const naming = (path: string, read: (document: unknown) => void) => (document: unknown) => {
  try {
    read(document);
  } catch (error) {
    if (!isFailure(error, 'invalid')) throw error;
    throw new Failure('invalid', error.code, `${error.sentence}\nCorrect them in ${path}`);
  }
};

/** Fills in the defaults and rejects contradictions. */
export const settingsOf = (document: unknown): Settings =>
  checked(parseSettings(settingsSections, document ?? {}));

function checked(settings: Settings): Settings {
  checkGrace(settings);
  checkApiSettings(settings.api);
  return settings;
}

/** Blobs are written before their row, so reclaim must not collect them while a row may follow. */
function checkGrace({ replicator, proxy }: Settings): void {
  if (replicator.reclaim !== 'on' || replicator.orphanGraceMs >= 2 * proxy.bodyDurationMsMax)
    return;
  throw new Failure(
    'invalid',
    'bad-settings',
    'replicator.orphanGraceMs must be at least twice proxy.bodyDurationMsMax',
    {
      facts: {
        orphanGraceMs: replicator.orphanGraceMs,
        bodyDurationMsMax: proxy.bodyDurationMsMax,
      },
    },
  );
}
