/** Measures what several workers cost, against one worker, MinIO and SeaweedFS. See `help`. */
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Command } from 'commander';
import { pollUntil, systemClock } from '#common';
import { thisMachine } from '../cluster/nodes.ts';
import { startMinioNodes, startSeaweedNodes } from '../cluster/peers.ts';
import { median } from '../compare.ts';
import { measure } from '../measure.ts';
import { objectPreset } from '../presets.ts';
import type { Row } from '../result.ts';
import { renderFigure, renderTable } from '../table.ts';
import { parseTarget, type Target } from '../target.ts';
import type { Store } from '../transfers/stores.ts';
import type { ObjectWorkload } from '../workload.ts';
import { integerOption, numberOption } from './number-options.ts';
import { BenchCloud } from './stores/bench-cloud.ts';
import { interruptibly } from './stores/interruption.ts';

const phases = ['light', 'saturated', 'catalog', 'after-burst', 'memory'] as const;

const help = `
Phases, in this order:
  light        4 KiB and 1 MiB at 1 and 8 clients, from 10 s after the start, against one worker
  saturated    six rows at --clients, against one worker and the peers, and the time until all serve
  catalog      4 KiB through the address in the Keystone catalog
  after-burst  as light, from 10 s after a burst that resharded the bucket
  memory       idle resident memory with 28 workers configured, against one

Cells are milliseconds of processor time for each request, and requests a second. The peers:
  micromamba create --yes --prefix ./peers -c conda-forge minio-server seaweedfs`;

const options = new Command('node bench/scale/workers.ts')
  .option('--only <phases...>', 'phases to run', [...phases])
  .option('--rows <text>', 'run only workloads whose name contains this text', '')
  .option('--workers <n>', 'value of cloud.workers', integerOption(2, 32), 7)
  .option('--replicas <n>', 'replicas of Pileus; the peers keep one copy', integerOption(1, 3), 1)
  .option('--clients <n>', 'concurrent requests of a saturating load', integerOption(9, 4096), 32)
  .option('--rounds <n>', 'number of measured rounds', integerOption(1, 100), 5)
  .option('--duration <seconds>', 'measured time of each row', numberOption(0.1, 600), 1.5)
  .option('--settle <seconds>', 'shortest wait around each row', numberOption(0, 600), 0.2)
  .option('--programs <dir>', 'folder with minio and weed; without it, no peers are measured')
  .option('--checkout <dir>', 'another checkout of Pileus, measured with one worker')
  .option('--folder <dir>', 'folder for the temporary stores', tmpdir())
  .option('--port-base <n>', 'first port', integerOption(1024, 50_000), 18_000)
  .addHelpText('after', help)
  .parse()
  .opts();

const burstS = 20;
const mib = 1024 * 1024;

function workloadsOf(clients: readonly number[], warmUpS: number): ObjectWorkload[] {
  const six = objectPreset('peers', { durationS: options.duration, warmUpS, workers: 1 }).filter(
    ({ name }) => name.endsWith('×32'),
  );
  return clients.flatMap((concurrency) =>
    six.map((row) => ({ ...row, concurrency, name: row.name.replace('32', `${concurrency}`) })),
  );
}

function run(targets: readonly Target[], workloads: readonly ObjectWorkload[], rounds: number) {
  const objects = () => workloads;
  const keeping = {
    container: 'workers',
    keep: true,
    deletes: 0,
    overwrite: false,
    json: undefined,
  };
  const pace = { rounds, retries: 0, workers: 1, settleS: options.settle };
  return measure(targets, { ...keeping, ...pace, objects, volumes: () => [], say: () => {} });
}

/** Prints medians. A ratio is the first target's processor time divided by the other's. */
async function compare(title: string, targets: readonly Target[], all: readonly ObjectWorkload[]) {
  const workloads = all.filter(({ name }) => name.includes(options.rows));
  const rows = await run(targets, workloads, options.rounds);
  const names = targets.map(({ name = '' }) => name);
  const lines = workloads.map(({ name: workload }) => {
    const of = (target: string | undefined, figure: (row: Row) => number | undefined) =>
      median(
        rows.flatMap((row) =>
          row.workload === workload && row.target === target ? (figure(row) ?? []) : [],
        ),
      ) ?? Number.NaN;
    const cpu = (target: string | undefined) => of(target, (row) => row.server_cpu_ms_per_op);
    const cell = (target: string | undefined) =>
      `${renderFigure(cpu(target))} · ${Math.round(of(target, ({ total }) => total.ops_per_s))}`;
    const [first, ...others] = names;
    return [
      ...[workload, cell(first), `${Math.round(of(first, (row) => row.busiest_thread_pct))} %`],
      ...others.flatMap((other) => [cell(other), (cpu(first) / cpu(other)).toFixed(2)]),
    ];
  });
  const heads = [
    title,
    names[0] ?? '',
    'busiest thread',
    ...names.slice(1).flatMap((name) => [name, 'ratio']),
  ];
  console.log(`${renderTable(heads, lines)}\n`);
  if (rows.some(({ total }) => total.errors > 0)) throw new Error(`Requests failed in ${title}`);
}

async function startCloud(
  running: AsyncDisposableStack,
  data: string,
  at: number,
  workers: number,
  launcher?: string,
) {
  const cloud = new BenchCloud({
    data,
    portBase: options.portBase + 100 * at,
    ...(launcher && { launcher }),
  });
  running.defer(() => cloud.kill());
  cloud.configure({ cloud: { workers, replicas: options.replicas } });
  const info = await cloud.up();
  fs.writeFileSync(`${data}.json`, JSON.stringify(info));
  const name =
    launcher === undefined ? `${workers} ${workers === 1 ? 'worker' : 'workers'}` : 'checkout';
  const metric = async (series: string) => {
    const token = fs.readFileSync(join(data, 'secrets', 'metrics-token'), 'utf8').trim();
    const answer = await fetch(info.endpoints.metrics, {
      headers: { authorization: `Bearer ${token}` },
    });
    const lines = (await answer.text()).split('\n');
    return Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length));
  };
  const target = (dialect: 's3' | 'keystone' = 's3') =>
    parseTarget(`${data}.json`, { dialect, name });
  return { cloud, metric, target };
}

function peerOf(name: string, { access, pids }: Pick<Store, 'access' | 'pids'>): Target {
  const keys = { access_key: access.accessKey, secret_key: access.secretKey };
  return { kind: 's3', name, endpoint: access.endpoint, ...keys, server: { pids: pids() } };
}

async function startPeers(running: AsyncDisposableStack, root: string): Promise<Target[]> {
  if (options.programs === undefined) return [];
  const siteOf = (name: string) => {
    fs.mkdirSync(join(root, name));
    return { nodes: thisMachine, running, folder: join(root, name) };
  };
  const [minio, weed] = [resolve(options.programs, 'minio'), resolve(options.programs, 'weed')];
  return [
    peerOf('MinIO', await startMinioNodes(siteOf('minio'), minio, options.portBase + 500)),
    peerOf('SeaweedFS', await startSeaweedNodes(siteOf('weed'), weed, options.portBase + 510)),
  ];
}

async function bench(running: AsyncDisposableStack, root: string): Promise<void> {
  const has = (phase: (typeof phases)[number]) => options.only.includes(phase);
  const many = await startCloud(running, join(root, 'many'), 0, options.workers);
  const one = await startCloud(running, join(root, 'one'), 1, 1);
  const pair = [many.target(), one.target()];
  const launcher = options.checkout && join(options.checkout, 'pileus');
  const older = launcher
    ? [(await startCloud(running, join(root, 'other'), 2, 1, launcher)).target()]
    : [];
  const light = workloadsOf([1, 8], 0.3).filter(({ name }) => !name.includes('64 KiB'));
  const saturated = workloadsOf([options.clients], 1);
  const small = saturated.filter(({ name }) => name.includes(' 4 KiB'));
  const burst = (targets: readonly Target[]) =>
    run(
      targets,
      small.map((row) => ({ ...row, warmUpS: 0, durationS: burstS / 2 })),
      1,
    );
  if (has('light')) await sleep(10_000).then(() => compare('light', [...pair, ...older], light));
  if (has('saturated') || has('catalog') || has('after-burst')) {
    const puts = () => many.metric('pileus_s3_requests_total{operation="PutObject",status="200"}');
    const putsBefore = (await puts()) || 0;
    const loaded = burst([many.target()]);
    // The clients first list the bucket and wait for an idle server.
    const hasBegun = async () => (await puts()) > putsBefore;
    await pollUntil({ clock: systemClock, everyMs: 50, limitMs: burstS * 1000 }, hasBegun);
    const beganMs = performance.now();
    const isSpread = async () =>
      (await many.metric('pileus_workers{state="serving"}')) === options.workers;
    const spread = await pollUntil(
      { clock: systemClock, everyMs: 200, limitMs: burstS * 1000 },
      isSpread,
    );
    const seconds = ((performance.now() - beganMs) / 1000).toFixed(1);
    console.log(
      spread ? `All workers served after ${seconds} s.\n` : 'Not all workers were needed.\n',
    );
    await loaded;
    await burst([one.target(), ...older]);
  }
  if (has('saturated'))
    await compare(
      'saturated',
      [...pair, ...older, ...(await startPeers(running, root))],
      saturated,
    );
  if (has('catalog')) await compare('catalog', [many.target('keystone')], small);
  if (has('after-burst')) await sleep(10_000).then(() => compare('after a burst', pair, light));
  if (!has('memory')) return;
  for (const { cloud } of [many, one]) await cloud.kill();
  const idle = [
    await startCloud(running, join(root, 'idle-28'), 3, 28),
    await startCloud(running, join(root, 'idle-1'), 4, 1),
  ];
  await sleep(35_000);
  const [most = 0, least = 0] = await Promise.all(
    idle.map(({ metric }) => metric('process_resident_memory_bytes')),
  );
  console.log(
    `Idle: ${Math.round(most / mib)} MiB with 28 workers, ${Math.round(least / mib)} MiB with one: ${(most / least).toFixed(2)}`,
  );
}

await interruptibly(async (signal) => {
  const root = fs.mkdtempSync(join(options.folder, 'pileus-workers-'));
  await using running = new AsyncDisposableStack();
  running.defer(() => fs.rmSync(root, { recursive: true, force: true }));
  await Promise.race([
    bench(running, root),
    once(signal, 'abort').then(() => signal.throwIfAborted()),
  ]);
});
