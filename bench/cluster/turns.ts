/** The workloads of the cluster benchmark. Each runs on one store, and returns its figures. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure } from '#common';
import { runTool } from '#common/system/tools';
import { ObjectBench } from '../object-bench.ts';
import { objectPreset } from '../presets.ts';
import { readProcesses, watchLoad, withDescendants, writtenBytesOf } from '../processes.ts';
import { bucketOf, type Client, clientEnvironment, clients } from '../transfers/clients.ts';
import type { Contender, Network } from './nodes.ts';

export interface Figures {
  /** Of all processes of the store, for each MiB or request. */
  readonly cpu_ms: number;
  /** MiB or requests. */
  readonly per_s?: number | undefined;
  readonly p99_ms?: number | undefined;
  /** For each byte of the clients. */
  readonly bytes_between_nodes?: number | undefined;
  /** On all disks, for each byte of the clients. */
  readonly disk_bytes?: number | undefined;
}

export interface Stage {
  readonly network: Network;
  readonly folder: string;
  readonly programs: (name: string) => string;
  readonly signal: AbortSignal;
}

/** What a workload did: so many MiB or requests, of so many bytes in all. */
export interface Work {
  readonly units: number;
  readonly bytes: number;
  readonly p99Ms?: number | undefined;
}

export interface Files extends Work {
  readonly client: 'rclone' | 'restic';
  readonly folder: string;
  readonly prefix: string;
}

export const mib = 1024 ** 2;

/** Includes the store's work after the last response. */
export async function measure(
  { network }: Stage,
  pids: number[],
  load: () => Promise<Work>,
): Promise<Figures> {
  const before = network.bytesBetweenNodes();
  const family = withDescendants(readProcesses(), pids);
  const writtenBefore = writtenBytesOf(family);
  const { result, machine } = await watchLoad({ location: { pids }, settleS: 0.25 }, load);
  return {
    cpu_ms: (1000 * (machine.serverCpuS ?? 0)) / result.units,
    per_s: result.units / machine.elapsedS,
    p99_ms: result.p99Ms,
    bytes_between_nodes: (network.bytesBetweenNodes() - before) / result.bytes,
    disk_bytes: (writtenBytesOf(family) - writtenBefore) / result.bytes,
  };
}

export async function runClient(
  { programs, folder, signal }: Stage,
  { access }: Contender,
  [name = '', ...args]: readonly string[],
  cwd = folder,
): Promise<void> {
  const env = clientEnvironment(access, folder);
  await runTool([programs(name), ...args], { env, cwd, signal, timeoutMs: 300_000 });
}

/** A download is compared with its source. */
export async function transfer(
  stage: Stage,
  store: Contender,
  direction: 'upload' | 'download',
  files: Files,
): Promise<Figures> {
  const client: Client = clients[files.client];
  const copy = join(stage.folder, 'copy');
  const folder = direction === 'upload' ? files.folder : copy;
  const args = client[direction]({ access: store.access, folder, prefix: files.prefix });
  try {
    const figures = await measure(stage, store.pids(), async () => {
      await runClient(stage, store, [files.client, ...args], files.folder);
      return files;
    });
    if (direction === 'download') await runTool(['diff', '-rq', files.folder, copy]);
    return figures;
  } finally {
    // An interrupted client may still be writing.
    fs.rmSync(copy, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** `name` is a workload of the preset `peers`. */
export async function requests(
  { network }: Stage,
  { name: label, access, pids }: Contender,
  { name, durationS }: { readonly name: string; readonly durationS: number },
): Promise<Figures> {
  const pace = { durationS, warmUpS: durationS / 2, workers: 1 };
  const [workload] = objectPreset('peers', pace).filter((one) => one.name === name);
  if (workload === undefined) throw new RangeError(`There is no workload ${name}`);
  const { endpoint, accessKey: access_key, secretKey: secret_key } = access;
  const bench = await ObjectBench.open(
    { kind: 's3', name: label, endpoint, access_key, secret_key, server: { pids: pids() } },
    { container: bucketOf(access), workers: 1, seed: 1, deletes: 0, keep: true, say() {} },
  );
  try {
    // The first run also creates the objects that it reads.
    await bench.run({ ...workload, warmUpS: 0, durationS: pace.warmUpS }, 0);
    const before = network.bytesBetweenNodes();
    const row = await bench.run({ ...workload, warmUpS: 0 }, 1);
    const { errors, count, ops_per_s, latency_ms } = row.total;
    if (errors + row.corrupt > 0) {
      const message = `Requests failed: ${JSON.stringify(row.error_kinds)}. See the store's log`;
      throw new Failure('unreachable', 'bench-errors', message);
    }
    const bytes = count * (workload.sizes[0]?.sizeBytes ?? 0);
    return {
      cpu_ms: row.server_cpu_ms_per_op ?? 0,
      per_s: ops_per_s,
      p99_ms: latency_ms?.p99,
      bytes_between_nodes: (network.bytesBetweenNodes() - before) / bytes,
    };
  } finally {
    await bench.close();
  }
}

/** Runs a job of fio on the store's volume. A unit is one request. */
export function volumeJob(stage: Stage, store: Contender, job: string): Promise<Figures> {
  const { volume = [], environment: env } = store;
  const command = ['fio', '--name=bench', '--output-format=json', ...volume, ...job.split(' ')];
  return measure(stage, store.pids(), async () => {
    const output = await runTool(command, { env, signal: stage.signal, timeoutMs: Infinity });
    const { read, write } = JSON.parse(output.slice(output.indexOf('{'))).jobs[0];
    const { total_ios, io_bytes, clat_ns } = read.total_ios > 0 ? read : write;
    // fio times a flush apart from its write, and one engine may wait in either.
    const p99Ms = job.includes('fsync') ? undefined : clat_ns.percentile['99.000000'] / 1e6;
    return { units: total_ios, bytes: io_bytes, p99Ms };
  });
}
