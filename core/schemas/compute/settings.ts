/** Settings of the compute service. */

import { declareSettings, Failure, type SettingsOf } from '#common';
import { fieldsOf, listOf, matching, oneOf, orEmpty } from '#common/setting-parsers';

const quota = (value: number, what: string) =>
  ({
    type: 'integer',
    default: value,
    min: -1,
    max: 1_000_000_000,
    about: `Default quota: ${what}; -1 is no limit.`,
  }) as const;

const driverNames = ['qemu', 'container', 'libvirt', 'fake'] as const;
const absolutePath = orEmpty(matching(/^\/./, 'an absolute path'));

function parsePortGroup(text: string) {
  const [name = '', device = ''] = fieldsOf(
    text,
    /^([\w.-]+):(\w[\w.-]{0,14})$/,
    'GROUP:INTERFACE',
  );
  return { name, device };
}

export const computeSettings = declareSettings({
  hypervisor: {
    type: 'choice',
    default: 'qemu',
    choices: driverNames,
    about: 'Default hypervisor driver of this host. `fake` runs no guests, and is meant for tests.',
  },
  drivers: {
    type: 'text',
    default: 'container',
    parse: listOf(oneOf(driverNames)),
    about:
      'Additional drivers of this host, separated by commas. An image or flavor selects one by `hypervisor_type`.',
  },
  memberContainers: {
    type: 'choice',
    default: 'auto',
    choices: ['auto', 'allow', 'deny'],
    about:
      'Whether project members may create containers, which share the host’s kernel. `auto` denies it, unless members had containers when the cloud was upgraded.',
  },
  hosts: {
    type: 'integer',
    default: 1,
    min: 1,
    max: 2,
    about:
      'Number of compute hosts on this machine, each with its own switch and network namespace. Use 2 to try migration.',
  },
  libvirtUri: {
    type: 'text',
    default: 'qemu:///system',
    parse: matching(
      /^((qemu|xen)(\+unix)?:\/\/\/system|esx:\/\/[\w.%-]+@[\w.:[\]-]+\/?)(\?\S+)?$/,
      'qemu:///system, xen:///system or esx://USER@HOST',
    ),
    example: 'xen:///system',
    about: 'Hypervisor of the `libvirt` driver: QEMU or Xen on this machine, or `esx://USER@HOST`.',
  },
  esxPasswordFile: {
    type: 'text',
    default: '',
    parse: absolutePath,
    example: '/etc/pileus/esx-password',
    about: 'Absolute path of a file whose first line is the password of the ESXi user.',
  },
  esxDatastore: {
    type: 'text',
    default: 'datastore1',
    parse: matching(/^\w[\w .()-]*$/, 'the name of a datastore'),
    about: 'ESXi datastore that receives the disks of servers.',
  },
  esxPortGroups: {
    type: 'text',
    default: '',
    parse: listOf(parsePortGroup),
    example: 'vlan101:eth1.101,vlan102:eth1.102',
    about:
      "ESXi port groups, each with this machine's interface in its VLAN. Every port of a server takes one.",
  },
  qemuProgram: {
    type: 'text',
    default: '',
    parse: absolutePath,
    example: '/opt/qemu/bin/qemu-system-x86_64',
    about: "Absolute path of QEMU's system emulator. Empty selects the distribution's.",
  },
  accelerator: {
    type: 'choice',
    default: 'auto',
    choices: ['auto', 'kvm', 'tcg'],
    about:
      'QEMU accelerator. `auto` uses KVM if a test guest boots with it, and TCG emulation otherwise.',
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
    parse: listOf(matching(/^\w[\w.-]*$/, 'the name of a CPU model')),
    example: 'Westmere,Haswell-noTSX',
    about:
      'QEMU CPU models for `cpuMode: custom`. A guest gets the first one that has the CPU traits that its flavor and image require.',
  },
  cpuModelExtraFlags: {
    type: 'text',
    default: '',
    parse: listOf((text) => matching(/^[+-]?\w[\w.-]*$/, 'a CPU feature')(text).toLowerCase()),
    example: '+pcid,-vmx',
    about: 'CPU features to enable (`+name` or `name`) or disable (`-name`) for guests.',
  },
  zone: {
    type: 'text',
    default: 'nova',
    parse: matching(/^[^:\s]{1,64}$/, '1 to 64 characters without a space or a colon'),
    about: 'Default availability zone of compute hosts. A host aggregate can override it.',
  },
  pageMax: {
    type: 'integer',
    default: 1000,
    min: 1,
    max: 10_000,
    about: 'Maximum page size of listings.',
  },
  cpuRatio: {
    type: 'integer',
    default: 16,
    min: 1,
    max: 256,
    about: 'CPU allocation ratio: vCPUs per host CPU.',
  },
  memoryPercent: {
    type: 'integer',
    default: 100,
    min: 1,
    max: 1000,
    about: 'Memory allocation ratio, as a percentage of the host’s memory.',
  },
  reservedMemoryMib: {
    type: 'integer',
    default: 1024,
    min: 0,
    max: 1_048_576,
    about: 'Memory reserved for each host itself.',
  },
  stopGraceMs: {
    type: 'integer',
    default: 60_000,
    min: 0,
    max: 3_600_000,
    about: 'How long a guest may take to shut down before it is powered off.',
  },
  silentMs: {
    type: 'integer',
    default: 60_000,
    min: 1_000,
    max: 3_600_000,
    about: 'Time without a heartbeat after which a compute host is considered down.',
  },
  consoleTokenMs: {
    type: 'integer',
    default: 600_000,
    min: 1_000,
    max: 86_400_000,
    about: 'Lifetime of a console URL. Each URL can be used once.',
  },
  consolesMax: {
    type: 'integer',
    default: 200,
    min: 1,
    max: 10_000,
    about: 'Maximum number of open consoles. One project can use three quarters of them.',
  },
  reclaimAfterMs: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 2_592_000_000,
    about: 'How long deleted servers can be restored; 0 deletes them immediately.',
  },
  restorableMs: {
    type: 'integer',
    default: 600_000,
    min: 0,
    max: 2_592_000_000,
    about:
      'How long a server deleted with `?restorable=true`, as the dashboard does, can be restored if `reclaimAfterMs` is 0.',
  },
  retiredQuotaMultiple: {
    type: 'integer',
    default: 5,
    min: 0,
    max: 1_000,
    about:
      'Retired servers (those that a stack has replaced or removed) do not count against the quota, up to this multiple of it.',
  },
  imageDiskGibMax: {
    type: 'integer',
    default: 16,
    min: 1,
    max: 16_384,
    about:
      'Largest local disk whose size comes from an image: a rescue disk, or the root disk of a flavor without a disk. The size of the flavor’s disk is always allowed, and administrators are exempt.',
  },
  createMax: {
    type: 'integer',
    default: 1000,
    min: 1,
    max: 10_000,
    about: 'Maximum number of servers that one request can create.',
  },
  containerStallMs: {
    type: 'integer',
    default: 300_000,
    min: 10_000,
    max: 3_600_000,
    about:
      'A container whose root disk does not answer for this long, while Pileus runs on its host, is restarted. Until then a `sync` of the host waits too.',
  },
  consoleLogMib: {
    type: 'integer',
    default: 4,
    min: 1,
    max: 1024,
    about: 'Maximum size of a server’s console log.',
  },
  instancesPerProject: quota(10, 'servers'),
  coresPerProject: quota(20, 'vCPUs'),
  ramMibPerProject: quota(51_200, 'RAM in MiB'),
  keypairsPerUser: quota(100, 'key pairs per user'),
  metadataItems: quota(128, 'metadata items per server'),
  serverGroupsPerProject: quota(10, 'server groups'),
  serverGroupMembers: quota(10, 'servers per server group'),
});

export type ComputeSettings = SettingsOf<typeof computeSettings>;

export function checkCpuSettings(
  settings: Pick<ComputeSettings, 'cpuMode' | 'cpuModels' | 'cpuModelExtraFlags'>,
): void {
  const refuse = (message: string) => new Failure('invalid', 'bad-settings', message);
  if (settings.cpuMode === 'custom' && settings.cpuModels.length === 0)
    throw refuse('compute.cpuMode is custom, but compute.cpuModels is empty. Name a CPU model');
  if (settings.cpuMode === 'none' && settings.cpuModelExtraFlags.length > 0)
    throw refuse(
      'compute.cpuModelExtraFlags cannot be used with compute.cpuMode none. Choose another mode',
    );
}
