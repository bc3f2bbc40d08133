/** A cloud that a benchmark starts, stops and kills, from any checkout. */
import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import { Failure, pollUntil, systemClock } from '#common';
import { signalPid } from '#common/system/processes';
import { type ToolResult, tryTool } from '#common/system/tools';
import type { CloudInfo } from '#core/control/calls/call-results';
import type { ServiceSet } from '#membership/endpoints';
import { dataFolder, findRunningPid } from '#membership/folder/data-folder';
import { readProcesses, withDescendants } from '../../processes.ts';
import type { S3Session } from '../../session.ts';
import type { S3Access } from '../../transfers/clients.ts';

export const ownLauncher = join(import.meta.dirname, '../../../pileus');

export const launcherOf = (checkout: string | undefined): string =>
  checkout === undefined ? ownLauncher : resolve(checkout, 'pileus');

export interface BenchCloudOptions {
  readonly data: string;
  readonly portBase: number;
  readonly launcher?: string;
  /** The words that run a command on the cloud's machine. */
  readonly enter?: readonly string[];
  /** The default is storage. */
  readonly only?: ServiceSet | undefined;
}

export class BenchCloud {
  readonly data: string;
  /** The words that run `pileus` on its machine. */
  readonly launcher: readonly string[];
  readonly #portBase: number;
  readonly #only: ServiceSet;
  #bundling: Promise<ToolResult> | undefined;

  constructor({ data, portBase, launcher = ownLauncher, enter = [], only }: BenchCloudOptions) {
    this.#only = only ?? 'storage';
    this.data = data;
    this.#portBase = portBase;
    this.launcher = [...enter, launcher];
  }

  /** Replaces `settings.yaml`; applies at the next start. */
  configure(settings: object): void {
    fs.mkdirSync(this.data, { recursive: true, mode: 0o700 });
    fs.writeFileSync(join(this.data, 'settings.yaml'), `${JSON.stringify(settings)}\n`);
  }

  /** `devices` applies to the first start only. */
  async up(devices: readonly string[] = []): Promise<CloudInfo> {
    const options = ['--json', '--only', this.#only, '--port-base', `${this.#portBase}`];
    const deviceOptions = devices.flatMap((folder) => ['--device', folder]);
    return JSON.parse(await this.command('up', ...options, ...deviceOptions));
  }

  async down(): Promise<void> {
    if (this.pids().length > 0) await this.command('down');
  }

  /** Sends SIGKILL to the supervisor and all its descendants, and waits until they have ended. */
  async kill(): Promise<void> {
    const pids = this.pids();
    for (const pid of pids) signalPid(pid, 'SIGKILL');
    const polling = { clock: systemClock, everyMs: 10, limitMs: Infinity };
    await pollUntil(polling, () => !pids.some((pid) => fs.existsSync(`/proc/${pid}/cwd`)));
  }

  /** The supervisor, which comes first, and its descendants; none while the cloud is down. */
  pids(processes = readProcesses()): number[] {
    const supervisor = findRunningPid(dataFolder(this.data));
    return supervisor === undefined ? [] : [...withDescendants(processes, [supervisor])];
  }

  /** User and system time of all its processes, including children that have ended. */
  cpuSeconds(): number {
    const processes = readProcesses();
    return this.pids(processes).reduce((sum, pid) => sum + (processes.get(pid)?.cpuS ?? 0), 0);
  }

  /** The output of a command that prints its result whatever its exit status, such as `status`. */
  async query(...args: string[]): Promise<string> {
    return (await this.#run(args)).stdout;
  }

  async #run(args: readonly string[]): Promise<ToolResult> {
    const env = { PILEUS_BUNDLE: process.env.PILEUS_BUNDLE ?? 'now' };
    const options = { env, inheritsEnvironment: true, timeoutMs: Infinity };
    // The command that bundles the sources still runs without the bundle, and more slowly.
    this.#bundling ??= tryTool([...this.launcher, '--version'], options);
    await this.#bundling;
    return await tryTool([...this.launcher, ...args, '--data', this.data], options);
  }

  async command(...args: string[]): Promise<string> {
    const { stdout, stderr, failure } = await this.#run(args);
    if (failure === undefined) return stdout;
    const message = `\`pileus ${args[0]}\` failed for ${this.data}: ${(stderr || stdout).trim() || failure.message}`;
    throw new Failure('unreachable', 'bench-cloud', message);
  }
}

export const accessOf = ({ endpoints, s3 }: CloudInfo): S3Access => ({
  endpoint: endpoints.s3,
  accessKey: s3.access_key,
  secretKey: s3.secret_key,
});

export const sessionOf = ({ endpoints, s3 }: Pick<CloudInfo, 'endpoints' | 's3'>): S3Session => ({
  dialect: 's3',
  origin: new URL(endpoints.s3).origin,
  basePath: '',
  accessKey: s3.access_key,
  secretKey: s3.secret_key,
  region: 'us-east-1',
});
