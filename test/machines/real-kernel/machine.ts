/** An emulated machine. Its clients run natively, in an isolated network namespace. */

import { type ChildProcess, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { until } from '#common/testing/until';
import { type RunOptions, type RunResult, run, runOk } from '../../support/cloud.ts';
import { clientAddress, machineAddress } from './machine-disk.ts';

const timeoutMs = 1_800_000;
/** These listen on the machine's loopback address, and SSH forwards them to the clients. */
const forwardedPorts = [8080, 8081, 8082, 8088];

export class Machine {
  readonly sshConfig: string;
  private readonly folder: string;
  private readonly namespace = `pileus-clients-${process.pid}`;
  private readonly children: ChildProcess[] = [];

  /** `folder`: as `buildMachineDisk` leaves it. */
  constructor(folder: string) {
    this.folder = folder;
    this.sshConfig = join(folder, 'ssh_config');
  }

  async boot(): Promise<void> {
    const config = `Host machine
      HostName ${machineAddress}
      User root
      IdentityFile ${this.folder}/key
      ControlPath ${this.folder}/ssh.sock
    Host *
      BatchMode yes
      LogLevel error
      KexAlgorithms curve25519-sha256
      StrictHostKeyChecking accept-new
      UserKnownHostsFile /dev/null\n`;
    fs.writeFileSync(this.sshConfig, config);
    await runOk('ip', ['netns', 'add', this.namespace]);
    await this.onClient(`ip link set lo up; ip tuntap add dev tap0 mode tap
      ip address add ${clientAddress}/24 dev tap0; ip link set tap0 up`);
    this.start('qemu-system-x86_64', [
      ...['-accel', 'tcg', '-cpu', 'Nehalem', '-m', '4G', '-nodefaults', '-display', 'none'],
      // The clock counts instructions, so timeouts do not depend on this host's load.
      ...['-icount', 'shift=0', '-serial', 'file:console.log', '-device', 'virtio-rng-pci'],
      ...['-kernel', 'vmlinuz', '-initrd', 'initrd.img', '-append'],
      'root=/dev/vda rw console=ttyS0 quiet net.ifnames=0 mitigations=off init_on_alloc=0',
      ...['-drive', 'file=disk,format=raw,if=virtio,cache=unsafe'],
      ...['-nic', 'tap,ifname=tap0,script=no,downscript=no,model=virtio-net-pci'],
    ]);
    await this.connect('');
  }

  async reboot(): Promise<void> {
    const before = await this.runOk('cat /proc/sys/kernel/random/boot_id');
    await this.runOk('systemd-run --on-active=1 --timer-property=AccuracySec=1 systemctl reboot');
    await this.run('', ['-O', 'exit']);
    await this.connect(before);
  }

  private async connect(previousBoot: string): Promise<void> {
    await until(
      () => this.run('cat /proc/sys/kernel/random/boot_id', ['-o', 'ConnectTimeout=30']),
      ({ code, stdout }) => code === 0 && stdout.trim() !== previousBoot,
      { timeoutMs },
    );
    const forwards = forwardedPorts.map((port) => `-L${port}:127.0.0.1:${port}`);
    this.start('ssh', ['-F', this.sshConfig, '-MN', ...forwards, 'machine']);
    await until(
      () => this.run('', ['-O', 'check']),
      ({ code }) => code === 0,
    );
  }

  private start(program: string, args: readonly string[]): void {
    const command = ['netns', 'exec', this.namespace, program, ...args];
    this.children.push(spawn('ip', command, { cwd: this.folder, stdio: ['ignore', 2, 2] }));
  }

  /** Runs a shell script on the machine, as root. */
  run(script: string, sshOptions: readonly string[] = []): Promise<RunResult> {
    const ssh = ['ssh', '-n', '-F', this.sshConfig, ...sshOptions, 'machine', `set -e; ${script}`];
    return run('ip', ['netns', 'exec', this.namespace, ...ssh], { timeoutMs });
  }

  async runOk(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(script);
    if (code !== 0) throw new Error(`${script}: exit code ${code}\n${stdout}${stderr}`);
    return stdout.trim();
  }

  /** Runs a shell script in the clients' namespace. */
  onClient(script: string, options: RunOptions = {}): Promise<string> {
    const command = ['netns', 'exec', this.namespace, 'bash', '-ec', script];
    return runOk('ip', command, { timeoutMs, ...options });
  }

  async destroy(): Promise<void> {
    for (const child of this.children) child.kill('SIGKILL');
    await run('ip', ['netns', 'delete', this.namespace]);
  }
}
