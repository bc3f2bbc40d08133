/** A private libvirtd, with its configuration and state in a separate mount namespace. */

import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { until } from '#common/testing/until';
import { runOk, scratchFolder } from '../../support/cloud.ts';

const qemuConf = `stdio_handler = "file"
security_driver = "none"
remember_owner = 0
cgroup_controllers = []
namespaces = []
`;

/**
 * A probe takes seconds. libvirt would probe QEMU's other emulators, and again at each call if only
 * root can open /dev/kvm.
 */
const script = `
for path in /etc/libvirt /run/libvirt /var/lib/libvirt /var/cache/libvirt /var/log/libvirt /etc/pki/qemu /etc/apparmor.d; do
  mkdir -p $path "$0$path"
  mount --bind "$0$path" $path
done
for file in passwd group; do
  sed -E 's/^no(body|group):/libvirt-qemu:/' /etc/$file >"$0/$file"
  mount --bind "$0/$file" /etc/$file
done
{ cat /etc/hosts; echo "127.0.1.1 $(hostname)"; } >"$0/hosts"
mount --bind "$0/hosts" /etc/hosts
install -m 0 /dev/null "$0/no-kvm"
[ ! -e /dev/kvm ] || mount --bind "$0/no-kvm" /dev/kvm
cp "$0"/*.conf /etc/libvirt/
mkdir -p "$0/bin"
ln -sf /usr/bin/qemu-system-x86_64 /usr/bin/qemu-img "$0/bin/"
PATH="$0/bin:/usr/sbin" exec libvirtd --pid-file "$0/pid" >>"$0/log" 2>&1`;

export class Libvirtd {
  readonly folder = scratchFolder('libvirtd');
  private readonly socket = join(this.folder, 'run/libvirt/libvirt-sock');
  readonly uri = `qemu+unix:///system?socket=${this.socket}`;
  private pid = 0;
  private end: () => Promise<unknown> = async () => undefined;

  private readonly machine: { readonly enter: readonly string[] } | undefined;
  private readonly hostUuid = randomUUID();

  /** It runs on this machine, unless it is given a simulated one. */
  constructor(machine?: { readonly enter: readonly string[] }) {
    this.machine = machine;
  }

  async start(): Promise<this> {
    fs.chmodSync(this.folder, 0o711);
    fs.writeFileSync(join(this.folder, 'qemu.conf'), qemuConf);
    fs.writeFileSync(
      join(this.folder, 'libvirtd.conf'),
      `auth_unix_rw = "none"\nauth_unix_ro = "none"\nunix_sock_rw_perms = "0700"\nhost_uuid = "${this.hostUuid}"\n`,
    );
    fs.rmSync(this.socket, { force: true });
    const command = ['unshare', '--mount', 'sh', '-ec', script, this.folder];
    const child = spawn('nsenter', [...(this.machine?.enter ?? []), ...command], {
      stdio: 'ignore',
    });
    const exited = once(child, 'exit');
    this.pid = child.pid ?? 0;
    this.end = () => {
      child.kill('SIGKILL');
      return exited;
    };
    await until(async () => fs.existsSync(this.socket) || child.exitCode !== null, Boolean);
    await this.virsh('version');
    return this;
  }

  virsh(...args: string[]): Promise<string> {
    return runOk('virsh', ['--quiet', '--keepalive-interval=0', `--connect=${this.uri}`, ...args]);
  }

  /** Runs commands as the host's administrator would, with this libvirtd as the default. */
  sh(commands: string, cwd = this.folder): Promise<string> {
    const enter = [`--target=${this.pid}`, '--mount', '--net', '--uts', `--wd=${cwd}`];
    return runOk('nsenter', [...enter, 'bash', '-eo', 'pipefail', '-c', commands]);
  }

  async killAndRestart(): Promise<void> {
    await this.end();
    await this.start();
  }

  async remove(): Promise<void> {
    for (const name of (await this.virsh('list', '--name')).match(/\S+/g) ?? [])
      await this.virsh('destroy', name);
    await this.end();
    fs.rmSync(this.folder, { recursive: true, force: true });
  }
}
