/** Runs the image of `tools/container` under runc, with a container engine's defaults. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { until } from '#common/testing/until';
import { type RunResult, run, runOk } from '../support/cloud.ts';

/** The default capabilities of Docker and Podman. */
const usualRights = [
  ...['CHOWN', 'DAC_OVERRIDE', 'FSETID', 'FOWNER', 'NET_RAW', 'SETGID', 'SETUID', 'SETFCAP'],
  ...['SETPCAP', 'NET_BIND_SERVICE', 'SYS_CHROOT', 'KILL', 'AUDIT_WRITE', 'MKNOD'],
];

export interface ContainerOptions {
  /** Like `--cap-add`. */
  readonly rights: readonly string[];
  /** Like `--device`. */
  readonly devices: readonly string[];
  /** Like `--volume DATA:/var/lib/pileus`. */
  readonly data: string;
  /** The arguments after the image's name. */
  readonly command: readonly string[];
}

interface Spec {
  process: { terminal: boolean; args: string[]; capabilities: Record<string, string[]> };
  mounts: { destination: string; type: string; source: string; options?: string[] }[];
  linux: { namespaces: { type: string }[]; devices?: object[]; resources?: object };
}

export class Container {
  readonly name: string;
  private readonly bundle: string;
  private readonly log: string;
  private ended: Promise<unknown> = Promise.resolve();

  /** `bundle` is an OCI runtime bundle. */
  constructor(bundle: string) {
    this.name = `pileus-test-${process.pid}`;
    this.bundle = bundle;
    this.log = `${bundle}.log`;
  }

  /** Unpacks the image without starting it. */
  static async of(image: string, bundle: string): Promise<Container> {
    await runOk('umoci', ['unpack', '--image', image, bundle]);
    return new Container(bundle);
  }

  /** Starts it on the host's network, and waits for the cloud. Earlier files remain. */
  async start(options: ContainerOptions): Promise<void> {
    this.configure(options);
    const log = fs.openSync(this.log, 'w');
    const args = ['run', '--bundle', this.bundle, this.name];
    const child = spawn('runc', args, { stdio: ['ignore', log, log] });
    fs.closeSync(log);
    this.ended = once(child, 'exit');
    const said = () => fs.readFileSync(this.log, 'utf8');
    const isUp = (text: string) => text.includes('Pileus is up.');
    const last = await until(said, (text) => isUp(text) || child.exitCode !== null, {
      timeoutMs: 900_000,
    });
    if (!isUp(last)) throw new Error(`The container ended: ${said()}`);
  }

  private configure({ rights, devices, data, command }: ContainerOptions): void {
    const path = join(this.bundle, 'config.json');
    const original = `${path}.original`;
    if (!fs.existsSync(original)) fs.copyFileSync(path, original);
    const spec = JSON.parse(fs.readFileSync(original, 'utf8')) as Spec;
    const { process: started, mounts, linux } = spec;
    const granted = [...usualRights, ...rights].map((right) => `CAP_${right}`);
    const found = devices.map(deviceAt);
    const destination = '/var/lib/pileus';
    const changed: Spec = {
      ...spec,
      process: {
        ...started,
        terminal: false,
        // Replaces the image's default command, and keeps its entry point.
        args: [...started.args.slice(0, started.args.indexOf('up')), ...command],
        capabilities: { bounding: granted, effective: granted, permitted: granted },
      },
      mounts: [
        ...mounts.filter((mount) => mount.destination !== destination),
        { destination, type: 'none', source: data, options: ['bind', 'rw'] },
      ],
      linux: {
        ...linux,
        namespaces: linux.namespaces.filter(({ type }) => !['network', 'user'].includes(type)),
        devices: found,
        resources: {
          devices: [
            { allow: false, access: 'rwm' },
            ...found.map(({ type, major, minor }) => ({
              type,
              major,
              minor,
              allow: true,
              access: 'rwm',
            })),
          ],
        },
      },
    };
    fs.writeFileSync(path, JSON.stringify(changed));
  }

  run(...command: string[]): Promise<RunResult> {
    return run('runc', ['exec', this.name, ...command]);
  }

  async runOk(...command: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(...command);
    if (code !== 0) throw new Error(`${command.join(' ')}: ${code}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Like `docker stop`. Returns when all its processes have exited. */
  async stop(signal = 'TERM'): Promise<void> {
    await run('runc', ['kill', this.name, signal]);
    await this.ended;
  }
}

function deviceAt(path: string) {
  const { rdev, mode } = fs.statSync(path);
  const [major, minor] = [(rdev >> 8) & 0xfff, (rdev & 0xff) | ((rdev >> 12) & 0xfff00)];
  return {
    path,
    type: 'c',
    major,
    minor,
    fileMode: mode & 0o777,
    uid: 0,
    gid: fs.statSync(path).gid,
  };
}
