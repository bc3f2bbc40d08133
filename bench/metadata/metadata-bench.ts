/** Starts Pileus and MinIO, and measures the rounds of each part on both in turns. */
import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import { performance } from 'node:perf_hooks';
import type { Reporting } from '../cluster/cluster-bench.ts';
import { median } from '../compare.ts';
import { costOf, settle, untilIdle, watchThreads } from '../processes.ts';
import { BenchCloud, launcherOf, sessionOf } from '../scale/stores/bench-cloud.ts';
import { S3Client } from '../scale/stores/s3-requests.ts';
import type { S3Session } from '../session.ts';
import type { PlaceOptions } from '../side-by-side.ts';
import { sessionAt } from '../transfers/clients.ts';
import { findProgram, startMinio } from '../transfers/stores.ts';
import { parts, type Trial, type Workload } from './workloads.ts';

export interface MetadataOptions extends PlaceOptions {
  readonly only: readonly (keyof typeof parts)[];
  readonly deletions: number;
  readonly minioDeletions: number;
  readonly folders: number;
  readonly versions: number;
  readonly replicas: number;
  readonly rounds: number;
  readonly warmUp: number;
  readonly minio: boolean;
  readonly keep?: string;
}

export interface MetadataRow {
  readonly name: string;
  readonly store: 'Pileus' | 'MinIO';
  readonly cpu_ms: number;
  readonly rounds_cpu_ms: readonly number[];
}

interface Store {
  readonly name: 'Pileus' | 'MinIO';
  readonly session: S3Session;
  readonly folder: string;
  readonly deletions: number;
  pids(): number[];
}

/** A series of slow calls ends early. */
const seriesMsMax = 2000;

export async function benchMetadata(
  options: MetadataOptions,
  reporting: Reporting,
): Promise<MetadataRow[]> {
  await using running = new AsyncDisposableStack();
  const stores = await startStores(options, running);
  const sides = stores.map((store) => {
    const client = running.adopt(new S3Client(store.session), (one) => one.close());
    return { store: store.name, trial: { ...options, ...trialOf(store, reporting), client } };
  });
  const rows: MetadataRow[] = [];
  for (const part of options.only) {
    const workloads: readonly Workload[] = parts[part];
    const turns = workloads.flatMap((workload) =>
      sides.map((side) => ({ ...side, workload, costs: [] as number[] })),
    );
    for (const { workload, trial, costs } of turns)
      if (workload.isFirst) costs.push(await workload.round(trial));
    for (let round = -options.warmUp; round < options.rounds; round++)
      for (const { workload, trial, costs } of round % 2 === 0 ? turns : turns.toReversed()) {
        if (workload.isFirst) continue;
        const cost = await workload.round(trial);
        if (round >= 0) costs.push(cost);
      }
    for (const { workload, store, costs } of turns) {
      reporting.log(`${workload.name}: ${store} ${costs.map((ms) => ms.toFixed(2)).join(' ')} ms`);
      rows.push({ name: workload.name, store, cpu_ms: median(costs) ?? 0, rounds_cpu_ms: costs });
    }
  }
  return rows;
}

async function startStores(options: MetadataOptions, running: AsyncDisposableStack) {
  const { replicas, portBase, deletions, keep } = options;
  const program = options.minio && findProgram('minio', options.programs, 'metadata');
  const root = resolve(keep ?? fs.mkdtempSync(join(options.folder, 'pileus-metadata-')));
  if (keep === undefined) running.defer(() => fs.rmSync(root, { recursive: true, maxRetries: 5 }));
  const folder = join(root, `pileus-${replicas}`);
  const launcher = launcherOf(options.checkout);
  const cloud = new BenchCloud({ data: join(folder, 'data'), portBase, launcher });
  running.defer(() => (keep === undefined ? cloud.kill() : cloud.down()));
  cloud.configure({ cloud: { replicas, devices: replicas } });
  const session = sessionOf(await cloud.up());
  const own: Store = { name: 'Pileus', session, folder, deletions, pids: () => cloud.pids() };
  if (program === false) return [own];
  const place = { folder: join(root, 'minio'), portBase: portBase + 90, running };
  const minio = await startMinio(program, { ...place, layout: 'single', tls: undefined });
  const peer: Store = {
    name: 'MinIO',
    session: sessionAt(minio.access),
    folder: place.folder,
    deletions: Math.min(deletions, options.minioDeletions),
    pids: minio.pids,
  };
  return [own, peer];
}

function trialOf(store: Store, { signal, log }: Reporting) {
  const once: Trial['once'] = async (name, fill) => {
    const file = join(store.folder, `${name}.bucket`);
    if (!fs.existsSync(file)) {
      log(`filling ${name} on ${store.name}`);
      const used = watchThreads(store.pids());
      fs.writeFileSync(file, await fill());
      await settle({ location: { pids: store.pids() }, settleS: 0.5 });
      log(`that took ${used().toFixed(1)} s of its CPU time`);
    }
    return fs.readFileSync(file, 'utf8');
  };
  const cost: Trial['cost'] = async (count, call) => {
    signal.throwIfAborted();
    const pids = store.pids();
    await untilIdle(pids);
    const endMs = performance.now() + seriesMsMax;
    let calls = 0;
    const ms = await costOf(pids, async () => {
      do await call();
      while (++calls < count && performance.now() < endMs);
    });
    return ms / calls;
  };
  return { session: store.session, deletions: store.deletions, signal, once, cost };
}
