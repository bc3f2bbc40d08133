/** A Debian root file system, booted with systemd in its own namespaces. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { until } from '#common/testing/until';
import { type RunResult, run, runOk } from '../support/cloud.ts';
import type { DebianRoot } from './debian-root.ts';

/** The capabilities that systemd needs. They apply only within its namespaces. */
const rights = [
  ...['CHOWN', 'DAC_OVERRIDE', 'DAC_READ_SEARCH', 'FOWNER', 'FSETID', 'IPC_LOCK', 'IPC_OWNER'],
  ...['KILL', 'MKNOD', 'NET_ADMIN', 'NET_BIND_SERVICE', 'NET_RAW', 'SETFCAP', 'SETGID'],
  ...['SETPCAP', 'SETUID', 'SYS_ADMIN', 'SYS_CHROOT', 'SYS_NICE', 'SYS_PTRACE'],
].map((name) => `CAP_${name}`);

export interface BootOptions {
  /** Must differ between systems that run at the same time. */
  readonly hostname?: string;
  /** Bind mounts from this machine, by mount point. */
  readonly shares?: Readonly<Record<string, string>>;
}

export class BootedRoot {
  private readonly name: string;
  private readonly ended: Promise<unknown>;

  private constructor(name: string, ended: Promise<unknown>) {
    this.name = name;
    this.ended = ended;
  }

  /** It needs the packages `systemd-sysv` and `dbus`. */
  static async boot(
    debian: DebianRoot,
    bundle: string,
    { hostname = 'booted', shares = {} }: BootOptions = {},
  ): Promise<BootedRoot> {
    fs.mkdirSync(bundle);
    await runOk('runc', ['spec', '--bundle', bundle]);
    const path = join(bundle, 'config.json');
    const spec = JSON.parse(fs.readFileSync(path, 'utf8'));
    Object.assign(spec.process, {
      terminal: false,
      args: ['/sbin/init'],
      noNewPrivileges: false,
      rlimits: [],
      env: ['PATH=/usr/sbin:/usr/bin:/sbin:/bin', 'container=runc'],
      capabilities: { bounding: rights, effective: rights, permitted: rights },
    });
    spec.root = { path: debian.folder, readonly: false };
    spec.hostname = hostname;
    const temporary = { type: 'tmpfs', source: 'tmpfs', options: ['nosuid', 'nodev', 'mode=755'] };
    spec.mounts = [
      ...spec.mounts.map((mount: { type: string; options: string[] }) =>
        mount.type === 'cgroup'
          ? { ...mount, options: ['nosuid', 'noexec', 'nodev', 'rw'] }
          : mount,
      ),
      { destination: '/run', ...temporary },
      ...Object.entries(shares).map(([destination, source]) => ({
        destination,
        source,
        type: 'none',
        options: ['bind', 'rw'],
      })),
    ];
    spec.linux.namespaces.push({ type: 'cgroup' });
    Object.assign(spec.linux, { maskedPaths: [], readonlyPaths: [] });
    fs.writeFileSync(path, JSON.stringify(spec));

    const name = `pileus-${hostname}-${process.pid}`;
    const log = fs.openSync(join(bundle, 'log'), 'w');
    const child = spawn('runc', ['run', '--bundle', bundle, name], { stdio: ['ignore', log, log] });
    fs.closeSync(log);
    const booted = new BootedRoot(name, once(child, 'exit'));
    const isRunning = ['systemctl', 'is-system-running'];
    await until(
      async () => (await booted.run(...isRunning)).stdout.trim(),
      // Some of Debian's own units fail in namespaces.
      (state) => state === 'running' || state === 'degraded',
    );
    return booted;
  }

  run(...command: string[]): Promise<RunResult> {
    return run('runc', ['exec', this.name, ...command]);
  }

  async runOk(...command: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(...command);
    if (code !== 0) throw new Error(`${command.join(' ')}: ${code}\n${stdout}${stderr}`);
    return stdout.trim();
  }

  /** The PID of its init process, in this machine's namespace. */
  async pid(): Promise<number> {
    return (JSON.parse(await runOk('runc', ['state', this.name])) as { pid: number }).pid;
  }

  /** An orderly shutdown. */
  async powerOff(): Promise<void> {
    await this.run('systemctl', 'poweroff');
    await this.ended;
  }

  async kill(): Promise<void> {
    await run('runc', ['delete', '--force', this.name]);
    await this.ended;
  }
}
