/** Settings of the compute service. */
import { declareSettings, type SettingsOf } from '#common';

const quota = (value: number, what: string) =>
  ({
    type: 'integer',
    default: value,
    min: -1,
    max: 1_000_000_000,
    about: `Default quota: ${what}; -1 is no limit.`,
  }) as const;

export const computeSettings = declareSettings({
  hypervisor: {
    type: 'choice',
    default: 'qemu',
    choices: ['qemu', 'fake'],
    about: 'What runs guests on this host; `fake` only keeps the books, for trials of scale.',
  },
  hosts: {
    type: 'integer',
    default: 1,
    min: 1,
    max: 2,
    about:
      'Compute hosts that this machine plays, each with guests, a switch and a network namespace of its own; two are for trying out moves.',
  },
  qemuProgram: {
    type: 'text',
    default: '',
    pattern: /^(|\/.+)$/,
    example: '/opt/qemu/bin/qemu-system-x86_64',
    about: "Absolute path of QEMU's system emulator. Empty selects the distribution's.",
  },
  accelerator: {
    type: 'choice',
    default: 'auto',
    choices: ['auto', 'kvm', 'tcg'],
    about:
      'How QEMU runs guests: `auto` tries KVM by booting with it, and emulates where that fails.',
  },
  cpuMode: {
    type: 'choice',
    default: 'host-model',
    choices: ['host-model', 'host-passthrough', 'custom', 'none'],
    about:
      'CPU of the guests that boot on this host, as Nova’s `cpu_mode`. It decides which hosts they can be live migrated to.',
  },
  cpuModels: {
    type: 'text',
    default: '',
    pattern: /^(\w[\w.-]*(,\w[\w.-]*)*)?$/,
    example: 'Westmere,Haswell-noTSX',
    about:
      'QEMU CPU models for `cpuMode: custom`. A guest gets the first one that has the CPU traits that its flavor and image require.',
  },
  cpuModelExtraFlags: {
    type: 'text',
    default: '',
    pattern: /^([+-]?\w[\w.-]*(,[+-]?\w[\w.-]*)*)?$/,
    example: '+pcid,-vmx',
    about: 'CPU features to enable (`+name` or `name`) or disable (`-name`) for guests.',
  },
  zone: {
    type: 'text',
    default: 'nova',
    pattern: /^[^:\s]{1,64}$/,
    example: 'nova',
    about: 'Availability zone of hosts that are in no aggregate with a zone of its own.',
  },
  pageMax: {
    type: 'integer',
    default: 1000,
    min: 1,
    max: 10_000,
    about: 'Rows of one page of a listing.',
  },
  cpuRatio: {
    type: 'integer',
    default: 16,
    min: 1,
    max: 256,
    about: 'Virtual processors that are given out for each real one.',
  },
  memoryPercent: {
    type: 'integer',
    default: 100,
    min: 1,
    max: 1000,
    about: 'Share of a host’s memory that is given out to guests.',
  },
  reservedMemoryMib: {
    type: 'integer',
    default: 1024,
    min: 0,
    max: 1_048_576,
    about: 'Memory of each host that is not given out.',
  },
  stopGraceMs: {
    type: 'integer',
    default: 60_000,
    min: 0,
    max: 3_600_000,
    about: 'How long a guest may take to shut down before its power is taken away.',
  },
  silentMs: {
    type: 'integer',
    default: 60_000,
    min: 1_000,
    max: 3_600_000,
    about: 'A host counts as down after this time without a sign of life.',
  },
  consoleTokenMs: {
    type: 'integer',
    default: 600_000,
    min: 1_000,
    max: 86_400_000,
    about: 'How long the address of a console can be opened; it can be opened once.',
  },
  consolesMax: {
    type: 'integer',
    default: 200,
    min: 1,
    max: 10_000,
    about: 'Consoles that may be open at a time. One project can use three quarters.',
  },
  reclaimAfterMs: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 2_592_000_000,
    about: 'How long deleted servers can be restored; 0 deletes at once.',
  },
  restorableMs: {
    type: 'integer',
    default: 600_000,
    min: 0,
    max: 2_592_000_000,
    about:
      'The same for servers that are deleted with `?restorable=true`, as the dashboard does, where `reclaimAfterMs` is 0.',
  },
  retiredQuotaMultiple: {
    type: 'integer',
    default: 5,
    min: 0,
    max: 1_000,
    about:
      'Retired servers (those that a stack has replaced or removed) do not count against the quota, up to this multiple of it.',
  },
  createMax: {
    type: 'integer',
    default: 1000,
    min: 1,
    max: 10_000,
    about: 'Servers that one request may make.',
  },
  consoleLogMib: {
    type: 'integer',
    default: 4,
    min: 1,
    max: 1024,
    about: 'How much of a guest’s console log is kept.',
  },
  instancesPerProject: quota(10, 'servers'),
  coresPerProject: quota(20, 'virtual processors of servers'),
  ramMibPerProject: quota(51_200, 'MiB of memory of servers'),
  keypairsPerUser: quota(100, 'key pairs of a user'),
  metadataItems: quota(128, 'metadata items of a server'),
  serverGroupsPerProject: quota(10, 'server groups'),
  serverGroupMembers: quota(10, 'servers in a group'),
});

export type ComputeSettings = SettingsOf<typeof computeSettings>;
