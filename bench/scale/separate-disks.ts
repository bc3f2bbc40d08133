/** Compares two checkouts: CPU time of small requests, with a file system per device. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { bodyOf } from '../bodies.ts';
import { median } from '../compare.ts';
import type { S3Session } from '../session.ts';
import { renderFigure, renderTable } from '../table.ts';
import { BenchCloud, ownLauncher, sessionOf } from './stores/bench-cloud.ts';
import { interruptibly } from './stores/interruption.ts';
import { withLoopDisks } from './stores/loop-disks.ts';
import { sendRequests } from './stores/s3-requests.ts';

const help = `node bench/scale/separate-disks.ts CHECKOUT [--rounds 6] [--only TEXT] [--buckets 1] [--workers 1] [--port-base 18000] [--folder DIR]

Starts a cloud from this checkout and one from CHECKOUT, each with four devices on four ext4 file systems (loop devices below DIR; needs root).
Both get the same PUTs and GETs of 4 KiB, in alternating rounds. Prints the processor time of all server processes per request, background work
included. The exit status is 1 if this checkout needs more than 1.15 times the other's time for any workload.`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '6' },
    only: { type: 'string', default: '' },
    buckets: { type: 'string', default: '1' },
    workers: { type: 'string', default: '1' },
    'port-base': { type: 'string', default: '18000' },
    folder: { type: 'string', default: tmpdir() },
    help: { type: 'boolean', default: false },
  },
});

const ratioMax = 1.15;
const bodyBytes = 4096;
/** Several times what the row caches hold. Writing them also warms up the compiler. */
const population = 16_000;

interface Workload {
  readonly name: string;
  readonly concurrency: number;
  readonly count: number;
  /** The number of objects that it reads; absent if it writes new ones. */
  readonly reads?: number;
}

const workloads: readonly Workload[] = [
  { name: 'PUT ×32', concurrency: 32, count: 4000 },
  { name: 'GET ×32, in the row cache', concurrency: 32, count: 8000, reads: 500 },
  { name: 'GET ×32, from the index', concurrency: 32, count: 6000, reads: population },
  { name: 'PUT ×1', concurrency: 1, count: 600 },
  { name: 'GET ×1, from the index', concurrency: 1, count: 2000, reads: population },
];

interface Side {
  readonly cloud: BenchCloud;
  readonly session: S3Session;
  written: number;
  read: number;
}

function numberOf(option: 'rounds' | 'buckets' | 'workers' | 'port-base'): number {
  const value = Number(values[option]);
  if (!(Number.isInteger(value) && value > 0))
    throw new Error(`--${option} must be a positive integer`);
  return value;
}

function send(side: Side, { count, concurrency, reads }: Omit<Workload, 'name'>): Promise<void> {
  const buckets = numberOf('buckets');
  return sendRequests(side.session, {
    count,
    concurrency,
    send(client) {
      // A prime stride visits every object before it repeats one.
      const number = reads === undefined ? side.written++ : (side.read++ * 7919) % reads;
      const name = { bucket: `bucket-${number % buckets}`, key: `object-${number}` };
      const body = bodyOf(name.key, bodyBytes);
      return reads === undefined ? client.put(name, body) : client.verify(name, body);
    },
  });
}

async function start(cloud: BenchCloud, mounts: readonly string[], name: string): Promise<Side> {
  const devices = mounts.map((mount) => join(mount, name));
  for (const device of devices) fs.mkdirSync(device);
  cloud.configure({ cloud: { workers: numberOf('workers') } });
  const side = { cloud, session: sessionOf(await cloud.up(devices)), written: 0, read: 0 };
  await sendRequests(side.session, {
    count: numberOf('buckets'),
    concurrency: 1,
    send: (client, at) => client.createBucket(`bucket-${at}`),
  });
  await send(side, { count: population, concurrency: 32 });
  return side;
}

/** Each cloud is charged for the whole round, and so for what it does during the other's turn. */
async function compare(sides: readonly Side[], workload: Workload, signal: AbortSignal) {
  for (const side of sides) await send(side, workload);
  const rounds: number[][] = [];
  for (let round = 0; round < numberOf('rounds'); round++) {
    signal.throwIfAborted();
    const before = sides.map(({ cloud }) => cloud.cpuSeconds());
    for (const side of round % 2 === 0 ? sides : sides.toReversed()) await send(side, workload);
    rounds.push(sides.map(({ cloud }, at) => cloud.cpuSeconds() - (before[at] ?? 0)));
  }
  const [ours = 0, theirs = 0] = sides.map(
    (_, at) =>
      (1000 * rounds.reduce((sum, round) => sum + (round[at] ?? 0), 0)) /
      (rounds.length * workload.count),
  );
  const ratios = rounds.map(([one = 0, other = 0]) => one / other);
  const range = `${renderFigure(Math.min(...ratios))} to ${renderFigure(Math.max(...ratios))}`;
  const isMet = ours / theirs <= ratioMax;
  if (!isMet) process.exitCode = 1;
  const figures = [ours, theirs, ours / theirs, median(ratios) ?? 0].map(renderFigure);
  return [workload.name, ...figures, range, isMet ? 'met' : 'MISSED'];
}

async function main(checkout: string, signal: AbortSignal): Promise<void> {
  const launchers = [ownLauncher, resolve(checkout, 'pileus')];
  if (!launchers.every((launcher) => fs.existsSync(launcher)))
    throw new Error(`${checkout} is not a checkout of Pileus`);
  const folder = fs.mkdtempSync(join(resolve(values.folder), 'pileus-disks-'));
  const clouds = launchers.map((launcher, at) => {
    const portBase = numberOf('port-base') + 100 * at;
    return new BenchCloud({ launcher, portBase, data: join(folder, `cloud-${at}`) });
  });
  try {
    await withLoopDisks({ folder, count: 4, mebibytes: 8192 }, async (disks) => {
      try {
        const mounts = disks.map(({ mountPoint }) => mountPoint);
        const sides: Side[] = [];
        for (const [at, cloud] of clouds.entries())
          sides.push(await start(cloud, mounts, `cloud-${at}`));
        const lines: string[][] = [];
        for (const workload of workloads.filter(({ name }) => name.includes(values.only))) {
          console.error(`measuring ${workload.name}`);
          lines.push(await compare(sides, workload, signal));
        }
        const heads = ['CPU ms per request', 'this', 'other', 'ratio', 'median', 'rounds'];
        console.log(renderTable([...heads, `limit ${ratioMax}`], lines));
        console.log(`processes: ${clouds.map((cloud) => cloud.pids().length).join(' and ')}`);
      } finally {
        for (const cloud of clouds) await cloud.down();
      }
    });
  } finally {
    fs.rmSync(folder, { recursive: true, force: true });
  }
}

const [checkout] = positionals;
if (values.help || checkout === undefined) {
  console.log(help);
  if (!values.help) process.exitCode = 2;
} else await interruptibly((signal) => main(checkout, signal));
