/** Runs fio's `nbd` engine against a gateway or nbdkit's file plugin. */
import { spawn } from 'node:child_process';
import { rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { runTool } from '#common/system/tools';

export interface Job {
  readonly name: string;
  readonly args: readonly string[];
}

export interface FioResult {
  readonly iops: number;
  readonly operations: number;
  readonly p99Us: number;
  readonly maxUs: number;
}

export interface FioExtent {
  readonly sizeMib: number;
  /** The default is one pass over the whole area. */
  readonly seconds?: number;
}

export async function fio(job: Job, uri: string, span: FioExtent): Promise<FioResult> {
  const time = span.seconds === undefined ? [] : ['--time_based', `--runtime=${span.seconds}`];
  const stdout = await runTool(
    [
      'fio',
      '--name=b',
      '--ioengine=nbd',
      `--uri=${uri}`,
      `--size=${span.sizeMib}m`,
      '--output-format=json',
      ...time,
      ...job.args,
    ],
    { outputBytesMax: 2 ** 24, timeoutMs: Number.POSITIVE_INFINITY, inheritsEnvironment: true },
  );
  const side = JSON.parse(stdout.slice(stdout.indexOf('{'))).jobs[0];
  const one = job.args[0]?.includes('read') === true ? side.read : side.write;
  return {
    iops: one.iops,
    operations: one.total_ios,
    p99Us: (one.clat_ns.percentile?.['99.000000'] ?? 0) / 1000,
    maxUs: one.clat_ns.max / 1000,
  };
}

export interface NbdkitAddress {
  readonly folder: string;
  /** A TCP port. The default is a unix socket. */
  readonly port?: number | undefined;
}

/** nbdkit dies when a client leaves with reads pending, so each run has its own. */
export async function fioWithNbdkit(
  job: Job,
  at: NbdkitAddress,
  span: FioExtent,
): Promise<FioResult> {
  const { folder, port } = at;
  const socket = `${folder}/nbdkit.sock`;
  await rm(socket, { force: true });
  const where = port === undefined ? ['-U', socket] : ['-i', '127.0.0.1', '-p', String(port)];
  const kit = spawn('nbdkit', ['-f', ...where, 'file', `${folder}/kit.raw`], { stdio: 'ignore' });
  try {
    await sleep(300);
    const uri = port === undefined ? `nbd+unix:///?socket=${socket}` : `nbd://127.0.0.1:${port}/`;
    return await fio(job, uri, span);
  } finally {
    kit.kill('SIGKILL');
  }
}
