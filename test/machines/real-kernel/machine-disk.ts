/** Builds a Debian 13 disk with our package, in a chroot because emulation is much slower. */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { DebianRoot } from '../../install/debian-root.ts';
import { runOk } from '../../support/cloud.ts';

export const machineName = 'cloud.example.org';
export const machineAddress = '192.0.2.2';
export const clientAddress = '192.0.2.1';

const systemPackages = [
  ...['linux-image-cloud-amd64', 'zstd', 'systemd-sysv', 'dbus', 'udev', 'adduser', 'procps'],
  ...['iptables', 'iputils-ping', 'openssh-server', 'libatomic1'],
];
const serverPackages = [
  ...['qemu-system-x86', 'qemu-utils', 'e2fsprogs'],
  ...['openvswitch-switch', 'ovn-central', 'ovn-host', 'iproute2', 'ethtool', 'nftables'],
];

const patience = { timeoutMs: 900_000 };

const files = {
  'etc/hostname': 'cloud\n',
  // As Debian's installer writes it on a machine with DHCP.
  'etc/hosts': `127.0.0.1 localhost\n127.0.1.1 ${machineName} cloud\n::1 localhost ip6-localhost ip6-loopback\n`,
  'etc/resolv.conf': '',
  'etc/systemd/network/uplink.network': `[Match]\nName=eth0\n[Network]\nAddress=${machineAddress}/24\nLinkLocalAddressing=no\n`,
  'etc/systemd/system/docker-firewall.service': `[Unit]
Description=What Docker does to the firewall
Before=pileus.service ssh.service
[Service]
Type=oneshot
ExecStart=modprobe br_netfilter
ExecStart=sysctl net.ipv4.ip_forward=1
ExecStart=iptables -P FORWARD DROP
[Install]
WantedBy=multi-user.target
`,
};

export interface DiskAdditions {
  readonly packages: readonly string[];
  /** Runs in the chroot after our package is installed, and can reach Debian's mirror. */
  readonly script: string;
  /** Leaves out what servers and networks need. */
  readonly isStorageOnly?: boolean;
}

/** Writes `disk`, `vmlinuz`, `initrd.img` and root's SSH `key` into `folder`. */
export async function buildMachineDisk(
  folder: string,
  deb: string,
  more: DiskAdditions = { packages: [], script: '' },
): Promise<void> {
  const packages = [
    ...new Set([
      ...systemPackages,
      ...(more.isStorageOnly ? [] : serverPackages),
      ...more.packages,
    ]),
  ];
  const debian = await DebianRoot.make(join(folder, 'root'), packages, 'trixie');
  fs.copyFileSync(deb, debian.path('tmp/pileus.deb'));
  debian.connect();
  await runScript(debian, `dpkg --install /tmp/pileus.deb\n${more.script}`);
  await runOk('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(folder, 'key')]);
  const key = fs.readFileSync(join(folder, 'key.pub'), 'utf8');
  for (const [path, text] of Object.entries({ ...files, 'root/.ssh/authorized_keys': key })) {
    fs.mkdirSync(dirname(debian.path(path)), { recursive: true });
    fs.writeFileSync(debian.path(path), text);
  }
  const install = `PILEUS_BUNDLE=now pileus --version
    systemctl enable systemd-networkd docker-firewall
    systemctl mask timers.target e2scrub_reap.service`;
  await runScript(debian, install);
  for (const name of ['vmlinuz', 'initrd.img'])
    fs.copyFileSync(debian.path(name), join(folder, name));
  const disk = join(folder, 'disk');
  await runOk('mke2fs', ['-q', '-t', 'ext4', '-d', debian.folder, disk, '32G'], patience);
  fs.rmSync(debian.folder, { recursive: true });
}

async function runScript(debian: DebianRoot, script: string): Promise<void> {
  const command = ['-i', 'PATH=/usr/sbin:/usr/bin', 'sh', '-ec', script];
  const { code, stderr } = await debian.run('env', command, patience);
  if (code !== 0) throw new Error(`The disk could not be prepared: ${stderr}`);
}
