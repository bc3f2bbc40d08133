/** How Pileus and restic back up, verify and restore the sample. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure, pollUntil, systemClock } from '#common';
import { readProcessFile } from '#common/system/processes';
import { runTool } from '#common/system/tools';
import type { CloudInfo } from '#core/control/calls/call-results';
import { dataFolder } from '#membership/folder/data-folder';
import type { BackupActivity } from '#replicator/backup/call-table';
import { call } from '#server/operator/client';
import { Connection } from '../connection.ts';
import { dialectOf } from '../dialect.ts';
import { runProgram } from '../processes.ts';
import { BenchCloud, ownLauncher, sessionOf } from '../scale/stores/bench-cloud.ts';
import {
  contentOf,
  imageName,
  namesOf,
  type Sample,
  writeFiles,
  writeImage,
} from './sample-data.ts';

export interface Setting {
  readonly sample: Sample;
  readonly folder: string;
  readonly portBase: number;
  /** The target, as the `AWS_*` variables. */
  readonly env: Readonly<Record<string, string>> & { readonly AWS_ENDPOINT_URL: string };
  readonly running: AsyncDisposableStack;
  readonly signal: AbortSignal;
}

export interface Usage {
  readonly cpuS: number;
  readonly peakBytes: number;
}

/** Only `backup`, `verify` and `restore` are timed. */
export interface BackupProgram {
  prepare(): Promise<void>;
  backup(): Promise<Usage>;
  verify(): Promise<Usage>;
  /** Ends the original, so that it takes nothing from the restore. */
  lose(): Promise<void>;
  restore(): Promise<Usage>;
  /** Fails unless the restored data equals the sample. */
  check(): Promise<void>;
}

export const targetBucket = 'offsite';
const passphrase = 'the passphrase of the benchmark';
const lanes = 32;

export function pileusProgram(setting: Setting): BackupProgram {
  const { sample, folder, portBase, env, running, signal } = setting;
  const original = new BenchCloud({ data: join(folder, 'original'), portBase });
  const copy = new BenchCloud({ data: join(folder, 'copy'), portBase });
  for (const cloud of [original, copy]) running.defer(() => cloud.kill());
  const [place, image] = [`s3://${targetBucket}/pileus`, join(folder, imageName)];
  const options = {
    env,
    input: passphrase,
    inheritsEnvironment: true,
    timeoutMs: Infinity,
    signal,
  };
  const command = (cloud: BenchCloud, ...words: string[]) =>
    runTool([ownLauncher, 'backup', ...words, '--data', cloud.data], options);
  const addressOf = async ({ data }: BenchCloud) =>
    (await call(dataFolder(data), 'volume-show', { volume: 'disk' })).nbd_unix ?? '';
  const untilStatus = (cloud: BenchCloud, isDone: (status: BackupActivity) => boolean) =>
    pollUntil({ clock: systemClock, everyMs: 250, limitMs: Infinity, signal }, async () => {
      const status = await call(dataFolder(cloud.data), 'backup-status');
      if (status.problems.length > 0) throw failed(status.problems.join('; '));
      return isDone(status);
    });
  return {
    async prepare() {
      const info = await original.up();
      await original.command(
        'volume',
        'create',
        'disk',
        '--size',
        `${sample.volumeBytes}B`,
        '--export',
      );
      writeImage(image, sample);
      await runProgram(['nbdcopy', '--flush', '--connections=1', image, await addressOf(original)]);
      await eachObject(info, 'PUT', setting);
    },
    backup: () =>
      usageOf(original, async () => {
        await command(original, 'protect', place);
        await untilStatus(original, ({ protection }) => protection?.newest !== undefined);
      }),
    verify: () => usageOf(original, () => command(original, 'verify', '--all')),
    lose: () => original.kill(),
    restore: () =>
      usageOf(copy, async () => {
        await command(copy, 'restore', place);
        await copy.up();
        await untilStatus(
          copy,
          (one) => one.restoringBuckets + (one.restore?.volumesLeft ?? 0) === 0,
        );
      }),
    async check() {
      await eachObject(await copy.up(), 'GET', setting);
      await runProgram(['nbdcopy', await addressOf(copy), `${image}.restored`]);
      await runProgram(['cmp', image, `${image}.restored`]);
    },
  };
}

async function eachObject(info: CloudInfo, method: 'PUT' | 'GET', { sample, signal }: Setting) {
  const session = sessionOf(info);
  const dialect = dialectOf(session, 'files');
  const names = namesOf(sample).values();
  const connections = Array.from({ length: lanes }, () => new Connection(session.origin));
  const lane = async (connection: Connection) => {
    for (const name of names) {
      signal.throwIfAborted();
      const content = contentOf(name);
      const request = dialect.object(method, name, method === 'PUT' ? content : undefined);
      const { status, body } = await connection.send(request, true);
      if (status !== 200 || (method === 'GET' && !body?.equals(content)))
        throw failed(`${method} ${name} has the status ${status}, or the wrong content`);
    }
  };
  try {
    if (method === 'PUT') await connections[0]?.send(dialect.container('PUT'), false);
    await Promise.all(connections.map(lane));
  } finally {
    for (const connection of connections) connection.close();
  }
}

/** Of all processes of the cloud. Their peaks are added, although they may not coincide. */
async function usageOf(cloud: BenchCloud, work: () => Promise<unknown>): Promise<Usage> {
  // Resets each peak to the present size.
  for (const pid of cloud.pids()) fs.writeFileSync(`/proc/${pid}/clear_refs`, '5');
  const beforeS = cloud.cpuSeconds();
  await work();
  const peakOf = (pid: number) => /VmHWM:\s*(\d+)/.exec(readProcessFile(pid, 'status'))?.[1] ?? 0;
  const peakBytes = cloud.pids().reduce((sum, pid) => sum + 1024 * Number(peakOf(pid)), 0);
  return { cpuS: cloud.cpuSeconds() - beforeS, peakBytes };
}

export function resticProgram(
  program: string,
  { sample, folder, env, signal }: Setting,
): BackupProgram {
  const [files, restored, usage] = [
    join(folder, 'files'),
    join(folder, 'restored'),
    join(folder, 'usage'),
  ];
  const repository = `s3:${env.AWS_ENDPOINT_URL}/${targetBucket}/restic`;
  const options = { env: { ...env, HOME: folder, RESTIC_PASSWORD: passphrase }, cwd: folder };
  const restic = async (...words: string[]): Promise<Usage> => {
    const timed = ['time', '-o', usage, '-f', '%U %S %M', program, '--repo', repository];
    await runTool([...timed, ...words], { ...options, timeoutMs: Infinity, signal });
    const [userS = 0, systemS = 0, kib = 0] = fs.readFileSync(usage, 'utf8').split(' ').map(Number);
    return { cpuS: userS + systemS, peakBytes: 1024 * kib };
  };
  return {
    async prepare() {
      writeFiles(files, sample);
      await restic('init');
    },
    backup: () => restic('backup', 'files'),
    verify: () => restic('check', '--read-data'),
    lose: async () => fs.rmSync(join(folder, '.cache'), { recursive: true, force: true }),
    restore: () => restic('restore', 'latest', '--target', restored),
    check: async () => void (await runProgram(['diff', '-rq', files, join(restored, 'files')])),
  };
}

const failed = (what: string): Failure =>
  new Failure('unreachable', 'bench-cloud', `The benchmark has failed: ${what}`);
