/** `pileus bench scale`: builds a small and a large store, and compares what they cost. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { Failure } from '#common';
import { type BenchRun, BuiltStore } from './built-store.ts';
import { checkSpace } from './check-space.ts';
import { devicesOf, type StoreSpec } from './dataset.ts';
import { jobs, MeasuredStore, type MeasurementOptions, type Part } from './figures.ts';
import { checkRoot } from './loop-disks.ts';
import { largeBytes, measureReads } from './measure-reads.ts';
import { measureRequests } from './measure-requests.ts';
import { measureRounds } from './measure-rounds.ts';
import { measureStarts } from './measure-starts.ts';
import { canEvictMappings } from './page-cache.ts';
import type { ScaleResult } from './render-report.ts';
import { calculateLargeServer, compareStores, summarizeReads } from './report.ts';

export type Step = Part | 'build' | 'reads';

export interface ScaleOptions {
  readonly small: number;
  readonly large: number;
  readonly buckets: number;
  readonly replicas: number;
  readonly workers: number;
  readonly device?: readonly string[];
  readonly keep?: string;
  readonly only: readonly Step[];
  readonly rounds: number;
  readonly requests: number;
  readonly portBase: number;
  readonly json?: string;
}

const portsEach = 20;

/** `onResult` is called after each part, so that an interrupted run keeps what it has measured. */
export async function benchScale(
  options: ScaleOptions,
  run: BenchRun,
  onResult: (result: ScaleResult) => void,
): Promise<void> {
  const { only, portBase } = options;
  checkOptions(options);
  const specs = specsOf(options);
  if (options.keep !== undefined) fs.mkdirSync(options.keep, { recursive: true });
  const parent = fs.realpathSync(options.keep ?? fs.mkdtempSync(join(tmpdir(), 'pileus-scale-')));
  const [small, large] = [
    new MeasuredStore(new BuiltStore(specs[0], { parent, portBase })),
    new MeasuredStore(new BuiltStore(specs[1], { parent, portBase: portBase + portsEach })),
  ];
  const sides = only.some((step) => step !== 'reads') ? [small, large] : [];
  const measuring = { ...run, rounds: options.rounds, requests: options.requests };
  let owned: BuiltStore[] = [];
  try {
    const stores = sides.map(({ store }) => store);
    for (const store of stores) refuseRunning(store);
    owned = stores;
    const missing = stores.filter((store) => !store.isBuilt());
    // The remains of an interrupted build take space.
    for (const store of missing) await store.remove();
    checkSpace(
      missing.map(({ spec }) => spec),
      parent,
    );
    for (const store of missing) await store.build(run);
    const added = Math.max(0, ...stores.map((store) => store.added));
    const report = (diskReads: ScaleResult['disk_reads'] = []) =>
      onResult(resultOf({ small, large, diskReads, added }));
    for (const step of stepsOf(sides, only, measuring)) {
      await step();
      report();
    }
    if (only.includes('reads'))
      report((await measureReads(specs[0], { parent, portBase }, measuring)).map(summarizeReads));
  } finally {
    for (const store of owned) await store.cloud.down();
    if (options.keep === undefined) {
      if (owned.length > 0) run.say('removing the stores');
      for (const store of owned) await store.remove();
      fs.rmSync(parent, { recursive: true, force: true });
    }
  }
}

/** Rounds come first, because the other parts add objects. */
function stepsOf(
  sides: readonly MeasuredStore[],
  only: readonly Step[],
  measuring: MeasurementOptions,
) {
  const rounds = jobs.filter((job) => only.includes(job));
  return [
    ...rounds.map((job) => async () => {
      for (const side of sides) await measureRounds(side, job, measuring);
    }),
    ...(only.includes('requests') ? [() => measureRequests(sides, measuring)] : []),
    ...(only.includes('start') ? [() => measureStarts(sides, measuring)] : []),
  ];
}

function specsOf(options: ScaleOptions): [StoreSpec, StoreSpec] {
  const { buckets, replicas, workers, device = [] } = options;
  const spec = { buckets, replicas, workers, mounts: device.map((folder) => resolve(folder)) };
  return [
    { objects: options.small, ...spec },
    { objects: options.large, ...spec },
  ];
}

function checkOptions(options: ScaleOptions): void {
  const { small, large, buckets, replicas, only, keep, json, device = [] } = options;
  const refuse = (message: string): never => {
    throw new Failure('invalid', 'bad-arguments', message);
  };
  if (large <= small && only.some((step) => step !== 'reads'))
    refuse('--large must be greater than --small');
  if (small < 50 * buckets)
    refuse('Each bucket needs at least 50 objects. Raise --small, or lower --buckets');
  if (device.length > 0 && device.length < replicas)
    refuse('Each replica needs its own device. Add a --device, or lower --replicas');
  if (new Set(device.map((folder) => resolve(folder))).size < device.length)
    refuse('Two devices name the same folder. Give each disk once');
  if (only.every((step) => step === 'build') && keep === undefined)
    refuse('--only build would delete the stores again. Name a folder for them with --keep');
  for (const folder of [...device, ...(json === undefined ? [] : [dirname(json)])])
    if (!fs.existsSync(folder)) refuse(`The folder ${folder} does not exist. Create it first`);
  if (only.includes('reads')) checkRoot();
}

function refuseRunning({ cloud }: BuiltStore): void {
  if (cloud.pids().length === 0) return;
  const message = `A cloud runs on ${cloud.data}. Wait for the other benchmark, or stop it with \`pileus down --data ${cloud.data}\``;
  throw new Failure('conflict', 'bench-store-in-use', message);
}

interface Outcome {
  readonly small: MeasuredStore;
  readonly large: MeasuredStore;
  readonly diskReads: ScaleResult['disk_reads'];
  /** Objects that earlier runs wrote into the stores. */
  readonly added: number;
}

function resultOf({ small, large, diskReads, added }: Outcome): ScaleResult {
  const { spec } = large.store;
  const rows = compareStores(small, large);
  const calculated = calculateLargeServer(rows, [small.store.spec, spec]);
  const cached = canEvictMappings()
    ? ''
    : ', and without root the index pages that a running server has mapped';
  const notes = [
    `Devices: ${devicesOf(spec)}, replicas: ${spec.replicas}, workers: ${spec.workers}, buckets: ${spec.buckets}.`,
    added > 0 && `Earlier runs have added up to ${added} objects to each store.`,
    rows.length > 0 && [
      `Logs and indexes were evicted from the page cache before each measurement. Inodes and directories stay cached${cached}.`,
      'Memory is the anonymous and shared memory of all server processes. Mapped files are page cache, and have their own row.',
      'Calculated figures extend the measured slopes, and assume the disk, cores and workers of this run.',
    ],
    diskReads.length > 0 && [
      `Disk reads are medians, with no log or index in the page cache. A large object has ${largeBytes / 2 ** 20} MiB.`,
      'In the steady state the server has its index tables open, and inodes and directories are cached. After a boot only what the start has read is.',
    ],
  ];
  return {
    format: 'pileus-bench-scale',
    version: 1,
    objects: { small: small.store.spec.objects, large: spec.objects },
    rows,
    calculated,
    disk_reads: diskReads,
    notes: notes.flatMap((note) => note || []),
    met: [...rows, ...calculated, ...diskReads].every(({ met }) => met !== false),
  };
}
