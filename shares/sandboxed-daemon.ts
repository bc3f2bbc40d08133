/**
 * A file server that sees only the system's programs, its own configuration and its shares. It ends
 * with this process, which alone can withdraw a client's access.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { ensureFree, Failure, ifThere, pollUntil } from '#common';
import { bubblewrap } from '#common/confinement/bubblewrap';
import { ChildDaemon } from '#common/system/child-daemon';
import { startTimeOf } from '#common/system/processes';
import { runTool } from '#common/system/tools';
import type { DaemonParts } from './parts.ts';
import { readSockets } from './sockets.ts';

export interface Launch {
  readonly command: readonly string[];
  readonly address: { readonly host: string; readonly port: number };
  /** The setting that moves the port. */
  readonly setting: string;
  /** It appears as `/shares`, also with the mounts that are made in it later. */
  readonly shares: string;
  /** A daemon that runs with another value is restarted. */
  readonly identity?: string;
}

/** Those of a server that acts as its clients' users. NFS opens files by their handles. */
const capabilities = [
  ...['chown', 'dac_override', 'dac_read_search', 'fowner', 'fsetid', 'kill', 'lease'],
  ...['net_bind_service', 'setgid', 'setuid', 'sys_resource'],
];
const listenMs = 20_000;
const exitMs = 3_000;

export class SandboxedDaemon {
  private readonly name: string;
  private readonly folder: string;
  private readonly parts: DaemonParts;
  private readonly logFile: string;
  private readonly child: ChildDaemon;
  private identity: string | undefined;
  private isListening = false;

  constructor(name: string, folder: string, parts: DaemonParts) {
    this.name = name;
    this.folder = folder;
    this.parts = parts;
    this.logFile = join(parts.logFolder, `${name}.log`);
    const files = { pidFile: join(folder, 'pid'), logFile: this.logFile };
    this.child = new ChildDaemon({ ...parts, ...files, name, graceMs: exitMs });
  }

  /** Replaces files of its `/etc`, and returns whether any has changed. */
  configure(files: Readonly<Record<string, string>>): boolean {
    const etc = join(this.folder, 'etc');
    fs.mkdirSync(etc, { recursive: true });
    fs.chmodSync(etc, 0o755);
    let hasChanged = false;
    for (const [name, text] of Object.entries(files)) {
      const path = join(etc, name);
      if (ifThere(() => fs.readFileSync(path, 'utf8')) === text) continue;
      fs.writeFileSync(`${path}.new`, text);
      fs.chmodSync(`${path}.new`, name === 'smbpasswd' ? 0o600 : 0o644);
      fs.renameSync(`${path}.new`, path);
      hasChanged = true;
    }
    return hasChanged;
  }

  /** Resolves when it listens. Returns whether it was running before. */
  async ensure(launch: Launch): Promise<boolean> {
    const identity = JSON.stringify(launch);
    if (identity !== this.identity) await this.stop();
    this.identity = identity;
    const wasRunning = this.isListening && this.initPid !== undefined;
    const start = () => this.child.ensure(identity, () => this.prepare(launch));
    await start();
    if (wasRunning) return true;
    const polling = { clock: this.parts.clock, everyMs: 50, limitMs: listenMs };
    const { port } = launch.address;
    this.isListening = false;
    await pollUntil(polling, async () => {
      await start();
      const sockets = this.initPid === undefined ? [] : await readSockets();
      this.isListening = sockets.some((one) => one.isListening && one.port === port);
      return this.isListening || this.child.problem !== undefined;
    });
    if (this.isListening) return false;
    const message = this.child.problem ?? `${this.name} does not listen; see ${this.logFile}`;
    throw new Failure('unreachable', 'share-daemon-failed', message);
  }

  /** Runs a program beside the daemon, whose process ID there is 2. */
  run(command: readonly string[]): Promise<string> {
    return runTool(['nsenter', `--target=${this.initPid}`, '--mount', '--pid', ...command]);
  }

  /** Clients see a crash, after which they reconnect and reclaim their locks. */
  async stop(): Promise<void> {
    this.identity = undefined;
    this.isListening = false;
    const { initPid } = this;
    await this.child.stop();
    if (initPid === undefined) return;
    const polling = { clock: this.parts.clock, everyMs: 10, limitMs: exitMs };
    await pollUntil(polling, () => startTimeOf(initPid) === undefined);
    fs.rmSync(join(this.folder, 'info'), { force: true });
  }

  /** The first process of the running sandbox. */
  private get initPid(): number | undefined {
    const info = ifThere(() => fs.readFileSync(join(this.folder, 'info'), 'utf8')) ?? '';
    const pid = Number(/"child-pid": (\d+)/.exec(info)?.[1] ?? 0);
    return pid > 0 && startTimeOf(pid) !== undefined ? pid : undefined;
  }

  private async prepare({ command, address, setting, shares }: Launch) {
    await ensureFree(this.parts.net, address).catch((cause: unknown) => {
      const message = `${this.name} cannot listen on port ${address.port} of ${address.host}. Stop the server that uses the port, or change the setting ${setting}`;
      throw new Failure('conflict', 'share-port-taken', message, { cause });
    });
    this.configure({ 'nsswitch.conf': 'passwd: files\ngroup: files\nhosts: files\n' });
    const system = ['/usr', '/bin', '/sbin', '/lib', '/lib64'];
    const sandbox = [
      ...['--die-with-parent', '--unshare-pid', '--unshare-ipc', '--info-fd', '3'],
      ...system.flatMap((path) => ['--ro-bind-try', path, path]),
      ...['--proc', '/proc', '--dev', '/dev', '--dir', '/tmp', '--dir', '/run', '--dir', '/var'],
      ...['--bind', join(this.folder, 'etc'), '/etc', '--bind', shares, '/shares'],
    ];
    // Bubblewrap leaves root's bounding set, from which the next program would regain all.
    const limited = [
      'setpriv',
      '--inh-caps=-all',
      `--bounding-set=-all,+${capabilities.join(',+')}`,
    ];
    const withInfo = ['sh', '-c', 'exec "$@" 3>"$0"', join(this.folder, 'info')];
    return { command: [...withInfo, ...bubblewrap(), ...sandbox, ...limited, ...command] };
  }
}
