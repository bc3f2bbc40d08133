/** A function's daemon, in bubblewrap. A shell loop restarts it, even while Pileus is down. */

import * as fs from 'node:fs';
import { type Clock, Failure, ifThere, pollUntil } from '#common';
import { findProcess, parentPidOf, signalPid } from '#common/system/processes';
import { ensureTunAccess, tunDevice } from '#common/system/tun-device';
import { ensureNamespace, hasNamespace, run } from '../commands.ts';
import type { InstanceFolder } from './instance-folder.ts';
import { configFolder, type FunctionKind, runFolder } from './kind.ts';

const fileBytesMax = 64 * 1024 * 1024;
const threadsMax = 512;
const stopMs = 5_000;

/** The loop pauses between starts after five quick exits in a row. */
const supervisor = `
cd "$0" && echo $$ >supervisor.pid || exit
exec </dev/null >>log 2>&1
while [ -d config ]; do
  echo >>starts
  IFS=. read began rest </proc/uptime
  "$@" 3>sandbox.json
  # The daemon survives if only bubblewrap was killed.
  pid=$(sed -n 's/.*"child-pid": *\\([0-9]*\\).*/\\1/p' sandbox.json)
  [ "/proc/$pid/ns/net" -ef /proc/$$/ns/net ] && kill -9 "$pid"
  IFS=. read ended rest </proc/uptime
  short=$((ended - began < 3 ? short + 1 : 0))
  [ $short -lt 5 ] || sleep 3
done`;

export class ConfinedDaemon {
  private readonly folder: InstanceFolder;
  private readonly namespace: string;
  private readonly clock: Clock;

  constructor(folder: InstanceFolder, namespace: string, clock: Clock) {
    this.folder = folder;
    this.namespace = namespace;
    this.clock = clock;
  }

  get supervisorPid(): number | undefined {
    const argument = `\0${this.folder.path()}\0`;
    return findProcess(this.folder.path('supervisor.pid'), (line) => line.includes(argument));
  }

  get pid(): number | undefined {
    const pid = Number(/"child-pid": *(\d+)/.exec(this.folder.read('sandbox.json'))?.[1]);
    const grandparent = parentPidOf(parentPidOf(pid) ?? 0);
    return grandparent !== undefined && grandparent === this.supervisorPid ? pid : undefined;
  }

  get restarts(): number {
    return Math.max(0, this.folder.read('starts').length - 1);
  }

  async ensure(kind: FunctionKind): Promise<void> {
    if (this.supervisorPid !== undefined) return;
    if (this.folder.read('starts') !== '') await this.stop();
    if (kind.capabilities?.includes('net_admin')) ensureTunAccess();
    const loop = ['setsid', '--fork', 'sh', '-c', supervisor, this.folder.path()];
    const daemon = ['bwrap', '--info-fd', '3', ...this.confinement(kind, 'config')];
    await this.enter(kind, [...loop, ...daemon, ...kind.command]);
  }

  /** Unlike the daemon it is not pid 1, so it dies with bubblewrap after a timeout. */
  exec(
    kind: FunctionKind,
    files: 'config' | 'candidate',
    command: readonly string[],
  ): Promise<string> {
    const confinement = this.confinement(kind, files).filter(
      (argument) => argument !== '--as-pid-1',
    );
    return this.enter(kind, ['bwrap', '--die-with-parent', ...confinement, ...command]);
  }

  signal(signal: NodeJS.Signals): void {
    const { pid } = this;
    if (pid !== undefined) signalPid(pid, signal);
  }

  /** Kills every process in the instance's network namespace. */
  async stop(): Promise<void> {
    const { supervisorPid, namespace, clock } = this;
    if (supervisorPid !== undefined) {
      await ensureNamespace(namespace, supervisorPid);
      signalPid(-supervisorPid, 'SIGKILL');
    }
    const isEmpty = await pollUntil({ clock, everyMs: 20, limitMs: stopMs }, async () => {
      if (!hasNamespace(namespace)) return true;
      const pids = (await run('ip', ['netns', 'pids', namespace])).match(/\d+/g) ?? [];
      for (const pid of pids) signalPid(Number(pid), 'SIGKILL');
      return pids.length === 0;
    });
    if (isEmpty) return;
    const message = `The processes in ${namespace} did not exit after SIGKILL: check dmesg`;
    throw new Failure('busy', 'daemon-stays', message);
  }

  private enter({ env = {} }: FunctionKind, command: readonly string[]): Promise<string> {
    return run('nsenter', [`--net=/run/netns/${this.namespace}`, ...command], { env });
  }

  private confinement(
    { capabilities = [], reads = [], configAt = configFolder }: FunctionKind,
    files: string,
  ): string[] {
    const { folder } = this;
    const allowed = ['-all', ...capabilities.map((name) => `+${name}`)].join(',');
    return [
      ['--as-pid-1', '--unshare-pid', '--unshare-ipc'],
      ['--dir', '/etc', '--proc', '/proc', '--dev', '/dev'],
      ...['/usr', '/bin', '/sbin', '/lib', '/lib64', '/etc/ld.so.cache', ...reads].map(readOnly),
      capabilities.includes('net_admin')
        ? ['--dir', '/dev/net', '--dev-bind', tunDevice, tunDevice]
        : [],
      ['--ro-bind', folder.path(files), configAt, '--bind', folder.path('run'), runFolder],
      ['--dir', '/var', '--symlink', runFolder, '/var/run', '--chdir', '/'],
      ['prlimit', `--fsize=${fileBytesMax}`, `--nproc=${threadsMax}`, '--core=0'],
      ['setpriv', `--reuid=${folder.uid}`, `--regid=${folder.uid}`, '--clear-groups'],
      [
        `--inh-caps=${allowed}`,
        `--ambient-caps=${allowed}`,
        `--bounding-set=${allowed}`,
        '--no-new-privs',
      ],
    ].flat();
  }
}

function readOnly(path: string): string[] {
  const stats = ifThere(() => fs.lstatSync(path));
  if (stats === undefined) return [];
  if (stats.isSymbolicLink()) return ['--symlink', fs.readlinkSync(path), path];
  // Parents that bubblewrap creates by itself are private to root.
  return ['--dir', path.replace(/[^/]+$/, ''), '--ro-bind', path, path];
}
