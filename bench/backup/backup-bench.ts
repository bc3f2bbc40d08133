/** Backs up, verifies and restores the sample over a slow line, with each program in turn. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { systemClock } from '#common';
import { Connection } from '../connection.ts';
import { dialectOf } from '../dialect.ts';
import { sessionAt } from '../transfers/clients.ts';
import { findProgram, startMinio } from '../transfers/stores.ts';
import {
  type BackupProgram,
  pileusProgram,
  resticProgram,
  targetBucket,
} from './backup-programs.ts';
import { bytesOf, type Sample } from './sample-data.ts';
import { SlowLine } from './slow-line.ts';

export interface BackupBenchOptions {
  readonly sample: Sample;
  readonly only?: 'pileus' | 'restic' | undefined;
  readonly roundTrip: number;
  readonly mbit: number;
  readonly programs?: string | undefined;
  readonly folder: string;
  readonly portBase: number;
}

export interface BackupRow {
  readonly step: string;
  readonly program: string;
  readonly elapsed_s: number;
  /** The time that the sample's own bytes need on the line, as a share of the elapsed time. */
  readonly line_pct: number;
  readonly requests: number;
  readonly line_bytes: number;
  readonly cpu_s: number;
  readonly peak_bytes: number;
}

export async function* benchBackups(
  options: BackupBenchOptions,
  signal: AbortSignal,
): AsyncGenerator<BackupRow, void> {
  const find = (name: string) => findProgram(name, options.programs, 'backup');
  const restic = options.only === 'pileus' ? undefined : find('restic');
  const minio = find('minio');
  for (const name of options.only ? [options.only] : ['pileus', 'restic']) {
    await using running = new AsyncDisposableStack();
    const folder = fs.mkdtempSync(join(options.folder, 'pileus-bench-'));
    running.defer(() => fs.rmSync(folder, { recursive: true, force: true }));
    const { line, env } = await startTarget(minio, { ...options, folder }, running);
    const setting = { ...options, folder, env, running, signal };
    const program =
      restic && name === 'restic' ? resticProgram(restic, setting) : pileusProgram(setting);
    await program.prepare();
    for (const step of ['backup', 'verify', 'restore'] as const) {
      if (step === 'restore') await program.lose();
      yield { step, program: name, ...(await measure(program[step], line, options)) };
    }
    await program.check();
  }
}

const bytesPerSecondOf = ({ mbit }: BackupBenchOptions): number => (mbit * 1e6) / 8;

async function startTarget(
  minio: string,
  options: BackupBenchOptions,
  running: AsyncDisposableStack,
) {
  const [farPort, port] = [options.portBase + 100, options.portBase + 101];
  const folder = join(options.folder, 'target');
  const store = {
    layout: 'single',
    tls: undefined,
    folder,
    portBase: farPort,
    running,
  } as const;
  const { access } = await startMinio(minio, store);
  const connection = new Connection(access.endpoint);
  const request = dialectOf(sessionAt(access), targetBucket).container('PUT');
  await connection.send(request, false).finally(() => connection.close());
  const speed = { roundTripMs: options.roundTrip, bytesPerSecond: bytesPerSecondOf(options) };
  const line = running.use(new SlowLine({ clock: systemClock, ...speed, port, farPort }));
  await line.listen();
  const env = {
    AWS_ENDPOINT_URL: `http://127.0.0.1:${port}`,
    AWS_ACCESS_KEY_ID: access.accessKey,
    AWS_SECRET_ACCESS_KEY: access.secretKey,
    AWS_REGION: 'us-east-1',
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  return { line, env };
}

async function measure(step: BackupProgram['backup'], line: SlowLine, options: BackupBenchOptions) {
  const [before, startedMs] = [line.counts, systemClock.monotonicMs()];
  const { cpuS, peakBytes } = await step();
  const elapsedS = (systemClock.monotonicMs() - startedMs) / 1000;
  return {
    elapsed_s: elapsedS,
    line_pct: (100 * bytesOf(options.sample)) / bytesPerSecondOf(options) / elapsedS,
    requests: line.counts.requests - before.requests,
    line_bytes: line.counts.bytes - before.bytes,
    cpu_s: cpuS,
    peak_bytes: peakBytes,
  };
}
