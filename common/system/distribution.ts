/** Package names, program paths and recommended commands of each Linux distribution. */
import * as fs from 'node:fs';
import { ifThere } from '../if-there.ts';

export type Feature =
  | 'images'
  | 'servers'
  | 'containers'
  | 'containerImages'
  | 'mounts'
  | 'shares'
  | 'csi'
  | 'libvirt'
  | 'guest'
  | 'demo'
  | 'ipsec'
  | 'suricata'
  | 'wireguard'
  | 'networks'
  | 'balancers'
  | 'namespaces'
  | 'packetFaults'
  | 'clockFaults'
  | 'address'
  | 'erasure';

export interface DistributionFamily {
  /** With `apt`, Pileus installs packages and builds its guest image. `manual` only advises. */
  readonly installer: 'apt' | 'manual';
  readonly packages: Readonly<Record<Feature, readonly string[]>>;
  /** The system emulator: a name on `systemPath`, or an absolute path. */
  readonly qemu: string;
  /** A command for root, or an instruction where the package manager is unknown. */
  install(packages: readonly string[]): string;
  trustCa(file: string): string;
}

export interface Distribution extends DistributionFamily {
  readonly name: string;
  readonly isTested: boolean;
}

/** Without `--no-remove`, apt resolves a conflict by uninstalling the other package. */
export const aptOptions = ['-y', '--no-remove', '--no-install-recommends'] as const;

/** The programs that Pileus uses from a package. Another source may have supplied them. */
const programsOf = new Map<string, readonly string[]>([
  ...['runc', 'conmon', 'socat', 'skopeo', 'umoci', 'zstd', 'ethtool'].map(sameName),
  ...['busybox', 'haproxy', 'suricata', 'wireguard-go'].map(sameName),
  ['bubblewrap', ['bwrap']],
  ['e2fsprogs', ['mke2fs', 'mkfs.ext4', 'e2fsck', 'resize2fs', 'tune2fs', 'debugfs']],
  ['golang-github-containers-common', ['/usr/share/containers/seccomp.json']],
  ['iproute2', ['ip', 'tc']],
  ['iputils-ping', ['ping']],
  ['libnbd-bin', ['nbdfuse', 'nbdcopy', 'nbdinfo']],
  ['libvirt-clients', ['virsh']],
  ['nftables', ['nft']],
  ['openssh-client', ['ssh', 'ssh-keygen']],
  ['openvswitch-switch', ['ovs-vswitchd', 'ovs-vsctl', 'ovsdb-server']],
  ['ovn-central', ['ovn-northd']],
  ['ovn-host', ['ovn-controller']],
  ['qemu-system-common', ['qemu-storage-daemon']],
  ['qemu-system-x86', ['qemu-system-x86_64']],
  ['qemu-utils', ['qemu-img', 'qemu-io', 'qemu-nbd']],
  ['xz-utils', ['xz']],
  // The names of the Red Hat family.
  ...['nbdfuse', 'xz'].map(sameName),
  ['containers-common', ['/usr/share/containers/seccomp.json']],
  ['iproute', ['ip']],
  ['libvirt-client', ['virsh']],
  ['qemu-img', ['qemu-img', 'qemu-storage-daemon']],
]);

function sameName(name: string): [string, string[]] {
  return [name, [name]];
}

const debian: DistributionFamily = {
  installer: 'apt',
  packages: {
    images: ['qemu-utils'],
    servers: ['qemu-system-x86', 'qemu-utils', 'ovmf'],
    containers: [
      'runc',
      'conmon',
      'golang-github-containers-common',
      'socat',
      'e2fsprogs',
      'libnbd-bin',
      'qemu-system-common',
      'qemu-utils',
    ],
    containerImages: [
      'skopeo',
      'umoci',
      'bubblewrap',
      'e2fsprogs',
      'qemu-utils',
      'xz-utils',
      'zstd',
    ],
    libvirt: ['libvirt-clients', 'libnbd-bin', 'qemu-system-common', 'qemu-utils'],
    mounts: ['e2fsprogs', 'libnbd-bin', 'qemu-system-common', 'qemu-utils'],
    shares: [
      ...['samba', 'samba-vfs-modules', 'nfs-ganesha', 'nfs-ganesha-vfs', 'rpcbind'],
      ...['bubblewrap', 'e2fsprogs', 'libnbd-bin', 'qemu-system-common', 'qemu-utils'],
    ],
    csi: ['e2fsprogs', 'libnbd-bin', 'xfsprogs'],
    guest: ['qemu-system-x86', 'qemu-utils', 'e2fsprogs', 'util-linux'],
    demo: ['python3-openstackclient', 'openssh-client'],
    ipsec: [
      'strongswan-charon',
      'strongswan-starter',
      'strongswan-swanctl',
      'libcharon-extra-plugins',
      'libstrongswan-standard-plugins',
    ],
    suricata: ['suricata'],
    wireguard: ['wireguard-go'],
    networks: ['openvswitch-switch', 'ovn-central', 'ovn-host', 'iproute2', 'ethtool', 'nftables'],
    balancers: ['haproxy', 'iputils-ping'],
    namespaces: ['iproute2'],
    packetFaults: ['nftables', 'iproute2'],
    clockFaults: ['faketime'],
    address: ['iproute2'],
    erasure: ['libisal2'],
  },
  qemu: 'qemu-system-x86_64',
  install: (packages) => `apt-get install ${aptOptions.join(' ')} ${packages.join(' ')}`,
  trustCa: (file) =>
    `cp ${file} /usr/local/share/ca-certificates/pileus.crt && update-ca-certificates`,
};

/** Ubuntu's kernel modules are compressed with zstd. */
const ubuntu: DistributionFamily = {
  ...debian,
  packages: { ...debian.packages, guest: [...debian.packages.guest, 'zstd'] },
};

const fedora: DistributionFamily = {
  installer: 'manual',
  packages: {
    images: ['qemu-img'],
    servers: ['qemu-kvm', 'qemu-img', 'edk2-ovmf'],
    containers: [
      'runc',
      'conmon',
      'containers-common',
      'socat',
      'e2fsprogs',
      'nbdfuse',
      'qemu-img',
    ],
    containerImages: ['skopeo', 'umoci', 'bubblewrap', 'e2fsprogs', 'qemu-img', 'xz', 'zstd'],
    libvirt: ['libvirt-client', 'nbdfuse', 'qemu-img'],
    mounts: ['e2fsprogs', 'nbdfuse', 'qemu-img'],
    shares: ['samba', 'nfs-ganesha-vfs', 'bubblewrap', 'e2fsprogs', 'nbdfuse', 'qemu-img'],
    csi: ['e2fsprogs', 'nbdfuse', 'xfsprogs'],
    guest: [],
    demo: ['python3-openstackclient', 'openssh-clients'],
    ipsec: ['strongswan', 'strongswan-libipsec'],
    suricata: ['suricata'],
    wireguard: ['wireguard-go'],
    networks: ['openvswitch', 'ovn-central', 'ovn-host', 'iproute', 'ethtool', 'nftables'],
    balancers: ['haproxy', 'iputils'],
    namespaces: ['iproute'],
    packetFaults: ['nftables', 'iproute-tc'],
    clockFaults: ['libfaketime'],
    address: ['iproute'],
    erasure: ['isa-l'],
  },
  qemu: 'qemu-system-x86_64',
  install: (packages) => `dnf install -y ${packages.join(' ')}`,
  trustCa: (file) => `cp ${file} /etc/pki/ca-trust/source/anchors/pileus.crt && update-ca-trust`,
};

/** Open vSwitch and OVN come from another repository, with versions in the package names. */
const enterpriseLinux = (major: number, enableRepository: string): DistributionFamily => ({
  ...fedora,
  packages: {
    ...fedora.packages,
    networks: [
      ...(major >= 10
        ? ['openvswitch3.5', 'ovn25.03-central', 'ovn25.03-host']
        : ['openvswitch3.3', 'ovn24.03-central', 'ovn24.03-host']),
      'iproute',
      'ethtool',
      'nftables',
    ],
  },
  qemu: '/usr/libexec/qemu-kvm',
  install: (packages) =>
    packages.some((name) => name.startsWith('ovn'))
      ? `${enableRepository} && ${fedora.install(packages)}`
      : fedora.install(packages),
});

const unknown: DistributionFamily = {
  installer: 'manual',
  packages: {
    images: ['qemu-img'],
    servers: ['qemu-system-x86_64', 'qemu-img'],
    containers: [
      'runc',
      'conmon',
      '/usr/share/containers/seccomp.json',
      'socat',
      'resize2fs',
      'nbdfuse',
      'qemu-storage-daemon',
    ],
    containerImages: ['skopeo', 'umoci', 'bwrap', 'mkfs.ext4', 'qemu-img', 'xz', 'zstd'],
    libvirt: ['virsh', 'nbdfuse', 'qemu-storage-daemon'],
    mounts: ['mkfs.ext4', 'nbdfuse', 'nbdinfo', 'qemu-storage-daemon', 'qemu-img'],
    shares: ['smbd', 'ganesha.nfsd', 'bwrap', 'mkfs.ext4', 'nbdfuse', 'qemu-storage-daemon'],
    csi: ['mkfs.ext4', 'mkfs.xfs', 'nbdfuse'],
    guest: [],
    demo: ['openstack', 'ssh'],
    ipsec: ['charon'],
    suricata: ['suricata'],
    wireguard: ['wireguard-go'],
    networks: ['ovs-vswitchd', 'ovn-northd', 'ovn-controller', 'ip', 'ethtool', 'nft'],
    balancers: ['haproxy', 'ping'],
    namespaces: ['ip'],
    packetFaults: ['nft', 'tc'],
    clockFaults: ['faketime'],
    address: ['ip'],
    erasure: ['libisal.so.2'],
  },
  qemu: 'qemu-system-x86_64',
  install: (programs) => `install the packages that provide ${programs.join(', ')}`,
  trustCa: (file) => `add ${file} to the system's CA certificates`,
};

/** By `ID` and `ID_LIKE` of os-release(5), the most specific first. */
const familiesOf = (major: number): readonly (readonly [string, DistributionFamily])[] => [
  ['ubuntu', ubuntu],
  ['debian', debian],
  ['centos', enterpriseLinux(major, 'dnf install -y centos-release-nfv-openvswitch')],
  [
    'rhel',
    enterpriseLinux(
      major,
      `subscription-manager repos --enable fast-datapath-for-rhel-${major}-x86_64-rpms`,
    ),
  ],
  ['fedora', fedora],
];

export function distributionOf(osRelease: string): Distribution {
  const field = (key: string): string =>
    new RegExp(`^${key}=["']?([^"'\\r\\n]*)`, 'm').exec(osRelease)?.[1] ?? '';
  // RHEL 10 has CentOS in `ID_LIKE`, but its own repositories.
  const ids = field('ID') === 'rhel' ? ['rhel'] : [field('ID'), ...field('ID_LIKE').split(' ')];
  const families = familiesOf(Number.parseInt(field('VERSION_ID'), 10) || 9);
  return {
    ...(families.find(([id]) => ids.includes(id))?.[1] ?? unknown),
    name: field('PRETTY_NAME') || field('ID') || 'an unidentified system',
    isTested: field('ID') === 'debian' && ['12', '13'].includes(field('VERSION_ID')),
  };
}

const read = (path: string) => ifThere(() => fs.readFileSync(path, 'utf8'));

export const distribution = distributionOf(
  read('/etc/os-release') ?? read('/usr/lib/os-release') ?? '',
);

/** Whether a package's programs are present, as `runc` is with Docker's `containerd.io`. */
export function isProvided(name: string, path = systemPath): boolean {
  const programs = programsOf.get(name);
  return programs?.every((program) => findProgram(program, path) !== undefined) === true;
}

/** The command to print. It omits packages whose programs are present, since they may conflict. */
export function installCommand(packages: readonly string[]): string {
  const missing = packages.filter((name) => !isProvided(name));
  return distribution.install(missing.length > 0 ? missing : packages);
}

export const installAdvice = (feature: Feature): string =>
  `as root: ${installCommand(distribution.packages[feature])}`;

/** Where daemons and guests are started from, whatever the caller's PATH. */
export const systemPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

export function findProgram(program: string, path = systemPath): string | undefined {
  const candidates = program.startsWith('/')
    ? [program]
    : path.split(':').map((folder) => `${folder}/${program}`);
  return candidates.find((candidate) => fs.existsSync(candidate));
}

export const hasPrograms = (feature: Feature): boolean =>
  unknown.packages[feature].every((program) => findProgram(program) !== undefined);
