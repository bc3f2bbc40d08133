/** A real cloud for tests, started by the launcher with its own folder and ports. */

import { spawn, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { systemClock } from '#common';
import { signalPid, startTimeOf } from '#common/system/processes';
import { fetch } from '#common/testing/http';
import { withoutClientVariables } from '../../cli/client-variables.ts';
import { preloadedClient } from '../../common/testing/python-programs.ts';
import { activeContainers } from '../../compute-hooks/drivers/container/layout.ts';
import { powerOffGuests } from '../../compute-hooks/drivers/unmanaged-guests.ts';
import { folderVariable, scratchListFile } from '../runner/outcome.ts';

export const root = join(import.meta.dirname, '../..');
export const launcher = join(root, 'pileus');

export interface CloudInfo {
  readonly endpoints: Record<
    | 'api'
    | 'dashboard'
    | 's3'
    | 'swift'
    | 'swift_auth_v1'
    | 'identity'
    | 'image'
    | 'volume'
    | 'nbd'
    | 'metrics'
    | 'health',
    string
  >;
  readonly admin: { username: string; password: string; project: string; domain: string };
  readonly s3: { access_key: string; secret_key: string };
  readonly data: string;
  readonly pid: number;
}

export interface RunResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunOptions {
  readonly env?: Record<string, string>;
  readonly cwd?: string;
  readonly input?: string | Buffer;
  readonly timeoutMs?: number;
  /** Receives standard output as it arrives. */
  readonly heard?: (text: string) => void;
}

// Drops proxy and CA bundle variables, because the clients contact only this machine.
const environment = Object.fromEntries(
  Object.entries(withoutClientVariables(process.env)).filter(([name]) => !/_proxy$/i.test(name)),
);

const alive = (pid: number): boolean => startTimeOf(pid) !== undefined;

const children = new Set<number>();
/** Running clouds, which are killed at exit in case a failed test did not stop them. */
const clouds = new Set<TestCloud>();
process.on('exit', () => {
  for (const pid of children) killGroup(pid);
  for (const cloud of clouds) {
    if (alive(cloud.info.pid)) cloud.killNine();
    fs.rmSync(join(cloud.data, '..'), { recursive: true, force: true });
  }
});

const killGroup = (pid: number): void => void signalPid(-pid, 'SIGKILL');

/** Runs a program in its own process group. Never throws for its exit code. */
export async function run(
  command: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<RunResult> {
  const program = await preloadedClient(command);
  return await new Promise((resolve, reject) => {
    const child = spawn(program, args, {
      cwd: options.cwd ?? root,
      env: { ...environment, ...options.env },
      stdio: ['pipe', 'pipe', 'pipe'],
      detached: true,
    });
    const pid = child.pid;
    if (pid !== undefined) children.add(pid);
    const out: Buffer[] = [];
    const err: Buffer[] = [];
    const limit = setTimeout(() => {
      if (pid !== undefined) killGroup(pid);
    }, options.timeoutMs ?? 300_000);
    child.stdout.on('data', (chunk: Buffer) => {
      out.push(chunk);
      options.heard?.(chunk.toString());
    });
    child.stderr.on('data', (chunk: Buffer) => err.push(chunk));
    child.stdin.on('error', () => child.stdin.destroy());
    child.stdin.end(options.input);
    child.on('error', reject);
    child.on('close', (code) => {
      clearTimeout(limit);
      if (pid !== undefined) children.delete(pid);
      resolve({
        code: code ?? -1,
        stdout: Buffer.concat(out).toString(),
        stderr: Buffer.concat(err).toString(),
      });
    });
  });
}

/** Like `run`, but throws unless the exit code is 0. Returns standard output. */
export async function runOk(
  command: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<string> {
  return printedBy(command, args, await run(command, args, options));
}

function printedBy(command: string, args: readonly string[], ran: RunResult): string {
  if (ran.code === 0) return ran.stdout;
  const output = `${ran.stdout.slice(-4000)}\n${ran.stderr.slice(-4000)}`;
  throw new Error(`${command} ${args.join(' ')} exited ${ran.code}\n${output}`);
}

export function pileus(args: readonly string[], options: RunOptions = {}): Promise<RunResult> {
  return run(launcher, args, options);
}

const portBases = { first: 20_000, end: 32_700, step: 20 } as const;

/**
 * A public range tied to the port base, so that it stays reserved across restarts. It is never the
 * default range, which a stopped cloud may need again.
 */
function publicRangeOf(portBase: number): string {
  const slot = (portBase - portBases.first) / portBases.step;
  return `172.${25 + Math.floor(slot / 256)}.${slot % 256}.0/24`;
}

/**
 * Reserves a free port base until this process exits, by listening on its unused last port. It is
 * below the ephemeral range (32,768 and up), where another test's client could take a port.
 */
export async function freePortBase(): Promise<number> {
  const { first, end, step } = portBases;
  const slots = (end - first) / step;
  for (let tried = 0; tried < slots; tried++) {
    const base = first + ((process.pid + tried) % slots) * step;
    const hold = await listenAt(base + step - 1);
    if (hold === undefined) continue;
    if (await allFree(base)) return base;
    hold.close();
  }
  throw new Error('no free ports');
}

async function allFree(base: number): Promise<boolean> {
  for (let port = base; port < base + portBases.step - 1; port++) {
    const probe = await listenAt(port);
    if (probe === undefined) return false;
    await new Promise((resolve) => probe.close(resolve));
  }
  return true;
}

/** Undefined if the port is in use. The listener does not keep the process alive. */
function listenAt(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer().unref();
    server.once('error', () => resolve(undefined));
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}

/** The runner removes it at the end of the run, if the test has not. */
export function scratchFolder(name: string, parent = tmpdir()): string {
  const folder = fs.mkdtempSync(join(parent, `pileus-${name}-`));
  const run = process.env[folderVariable];
  if (run !== undefined) fs.appendFileSync(scratchListFile(run), `${fs.realpathSync(folder)}\n`);
  return folder;
}

/** For the logs of a failed test, which outlast the run. */
export const logsFolder = (): string => fs.mkdtempSync(join(tmpdir(), 'pileus-logs-'));

/** Several workers, as on any machine with four or more cores. */
export const testWorkers = Number(process.env.PILEUS_TEST_WORKERS ?? 3);

/** Skips building the guest image, which would slow unrelated tests. */
const withoutGuest = 'image:\n  guest: false\n';

/**
 * Adds test defaults: the cheapest password hash, because each login would cost 0.1 s of CPU time,
 * and `testWorkers` workers on any machine.
 */
function forTests(settings: string, portBase: number): string {
  const { identity, network, proxy, ...others } = parse(settings) ?? {};
  return stringify({
    ...others,
    identity: { passwordCostLog2: 10, ...identity },
    network: { externalRange: publicRangeOf(portBase), ...network },
    proxy: { httpWorkers: testWorkers - 1, httpWorkersMin: testWorkers - 1, ...proxy },
  });
}

export class TestCloud {
  readonly data: string;
  readonly portBase: number;
  info: CloudInfo;

  private constructor(data: string, portBase: number, info: CloudInfo) {
    this.data = data;
    this.portBase = portBase;
    this.info = info;
  }

  static async start(
    name: string,
    settings?: string,
    args: readonly string[] = [],
    parent?: string,
  ): Promise<TestCloud> {
    const data = join(scratchFolder(name, parent), 'data');
    const portBase = await freePortBase();
    fs.mkdirSync(data, { recursive: true });
    fs.writeFileSync(join(data, 'settings.yaml'), forTests(settings ?? withoutGuest, portBase));
    const info = await up(data, ['--port-base', String(portBase), ...args]);
    const cloud = new TestCloud(data, portBase, info);
    clouds.add(cloud);
    return cloud;
  }

  /** Starts again on the same data after `down` or `killNine`. */
  async restart(args: readonly string[] = [], options?: RunOptions): Promise<CloudInfo> {
    this.info = await up(this.data, args, options);
    return this.info;
  }

  killNine(): void {
    const planes = fs.globSync('run/*-plane.pid', { cwd: this.data });
    const pids = planes.map((file) => Number(fs.readFileSync(join(this.data, file), 'utf8')));
    process.kill(this.info.pid, 'SIGKILL');
    while ([this.info.pid, ...pids].some(alive)) spawnSync('sleep', ['0.01']);
  }

  pidOf(plane: 'data-plane' | 'control-plane'): number {
    return Number(fs.readFileSync(join(this.data, 'run', `${plane}.pid`), 'utf8'));
  }

  async down(): Promise<void> {
    await runUntilDone(['down', '--data', this.data]);
  }

  /** Stops it, with servers that a failed test left running, and removes its data. */
  async remove(): Promise<void> {
    // Guests would outlive the cloud, and their networks would conflict with the next one's.
    const guests = fs.globSync(['guests', 'guests-*', 'hosts/*/data/guests'], { cwd: this.data });
    // A running cloud would tear containers down at the same time as the loop below.
    if (guests.some((folder) => activeContainers(join(this.data, folder)).length > 0))
      await this.pileus(['down', '--all', '--timeout', '0']);
    for (const folder of guests) await powerOffGuests(join(this.data, folder), systemClock);
    await this.down();
    clouds.delete(this);
    fs.rmSync(join(this.data, '..'), { recursive: true, force: true });
  }

  pileus(args: readonly string[], options: RunOptions = {}): Promise<string> {
    return runOk(launcher, [...args, '--data', this.data], options);
  }

  swiftEnv(): Record<string, string> {
    const { admin, endpoints } = this.info;
    return {
      ST_AUTH: endpoints.swift_auth_v1,
      ST_USER: `${admin.project}:${admin.username}`,
      ST_KEY: admin.password,
    };
  }

  s3Env(): Record<string, string> {
    return {
      AWS_ACCESS_KEY_ID: this.info.s3.access_key,
      AWS_SECRET_ACCESS_KEY: this.info.s3.secret_key,
      AWS_DEFAULT_REGION: 'RegionOne',
      AWS_EC2_METADATA_DISABLED: 'true',
      AWS_CONFIG_FILE: '/dev/null',
      AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    };
  }

  /** Environment for rclone with two remotes, `s3:` and `swift:`. */
  rcloneEnv(): Record<string, string> {
    const { endpoints, s3, admin } = this.info;
    return {
      RCLONE_CONFIG: '/dev/null',
      RCLONE_CONFIG_S3_TYPE: 's3',
      RCLONE_CONFIG_S3_PROVIDER: 'Other',
      RCLONE_CONFIG_S3_ENDPOINT: endpoints.s3,
      RCLONE_CONFIG_S3_ACCESS_KEY_ID: s3.access_key,
      RCLONE_CONFIG_S3_SECRET_ACCESS_KEY: s3.secret_key,
      RCLONE_CONFIG_SWIFT_TYPE: 'swift',
      RCLONE_CONFIG_SWIFT_AUTH: endpoints.swift_auth_v1,
      RCLONE_CONFIG_SWIFT_USER: `${admin.project}:${admin.username}`,
      RCLONE_CONFIG_SWIFT_KEY: admin.password,
      RCLONE_CONFIG_SWIFT_AUTH_VERSION: '1',
    };
  }

  session(): Promise<SwiftSession> {
    return openSwiftSession(this.info);
  }
}

export interface SwiftSession {
  readonly url: string;
  readonly token: string;
}

/** A TempAuth session, for plain HTTP. */
export async function openSwiftSession({ admin, endpoints }: CloudInfo): Promise<SwiftSession> {
  const headers = {
    'x-auth-user': `${admin.project}:${admin.username}`,
    'x-auth-key': admin.password,
  };
  const response = await fetch(endpoints.swift_auth_v1, { headers });
  const url = response.headers.get('x-storage-url');
  const token = response.headers.get('x-auth-token');
  if (url === null || token === null)
    throw new Error(`no session: ${response.status} ${await response.text()}`);
  return { url, token };
}

/** Only for hangs: a failed start exits by itself, and a start on a busy host is slow. */
const startMsMax = 580_000;

async function up(data: string, args: readonly string[], options?: RunOptions): Promise<CloudInfo> {
  const printed = await runUntilDone(['up', '--data', data, '--json', ...args], options);
  return JSON.parse(printed) as CloudInfo;
}

/** Repeats `up` or `down` while it reports that the cloud is still starting or stopping. */
async function runUntilDone(args: readonly string[], options?: RunOptions): Promise<string> {
  const endMs = performance.now() + startMsMax;
  for (;;) {
    const ran = await run(launcher, args, { ...options, timeoutMs: startMsMax });
    const takesLonger = /is still starting|has not stopped within/.test(ran.stderr);
    if (!takesLonger || performance.now() > endMs) return printedBy(launcher, args, ran);
  }
}
