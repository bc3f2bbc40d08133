/**
 * Measures what one project's load does to another's latency, and what that project costs the load:
 *
 * 1. Each load runs before the quiet project has sent anything, since fair queuing lingers.
 * 2. For each load, the quiet project sends a GET, a PUT and a listing, with pauses, on its own.
 * 3. It goes on beside the load, until the load's last request has ended.
 */
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { isFailure } from '#common';
import { median } from '../compare.ts';
import { settle } from '../processes.ts';
import { BenchCloud, launcherOf, sessionOf } from '../scale/stores/bench-cloud.ts';
import { S3Client, sendRequests } from '../scale/stores/s3-requests.ts';
import type { S3Session } from '../session.ts';
import { findProgram, startMinio } from '../transfers/stores.ts';
import type { BusyJob, BusyResult } from './busy-thread.ts';
import { keyOf, type Load, smallBody } from './loads.ts';

export interface NeighbourOptions {
  readonly duration: number;
  readonly portBase: number;
  readonly folder: string;
  readonly stores: readonly string[];
  readonly workers?: number;
  readonly programs?: string;
  readonly checkout?: string;
}

export interface NeighbourRow {
  readonly load: string;
  readonly store: string;
  /** The quiet project's medians: GET, PUT and listing. */
  readonly alone_ms: readonly number[];
  readonly beside_ms: readonly number[];
  readonly quiet_503s: number;
  readonly busy_per_second: number;
  readonly busy_alone_per_second: number;
  readonly busy_unit: string;
  readonly busy_503s: number;
}

export interface Store {
  readonly name: string;
  readonly busy: S3Session;
  readonly quiet: S3Session;
  readonly pids: readonly number[];
}

const bucket = 'quiet';
/** Each run of a load has its own bucket, so that both runs meet the same data. */
const busyBuckets = { warmUp: 'warm-up', alone: 'alone', beside: 'beside' } as const;
const quietObjects = 100;
const pauseMs = 50;

const probes: readonly ((client: S3Client, at: number) => Promise<unknown>)[] = [
  (client, at) => client.verify({ bucket, key: keyOf(at % quietObjects) }, smallBody),
  (client) => client.put({ bucket, key: 'written' }, smallBody),
  (client) => client.call('GET', `${bucket}?list-type=2&prefix=stored`),
];

export async function* benchNeighbours(
  loads: readonly Load[],
  options: NeighbourOptions,
  { signal, log }: { readonly signal: AbortSignal; readonly log: (line: string) => void },
): AsyncGenerator<NeighbourRow> {
  await using running = new AsyncDisposableStack();
  const folder = fs.mkdtempSync(join(resolve(options.folder), 'pileus-neighbours-'));
  running.defer(() => fs.rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  log('starting the stores');
  const stores = await startStores({ ...options, folder }, running);
  const { duration } = options;
  const setUp = async (store: Store, load: Load, run: 'alone' | 'beside') => {
    signal.throwIfAborted();
    log(`measuring ${load.name} on ${store.name}${run === 'alone' ? ', alone' : ''}`);
    await fill(store.busy, busyBuckets[run], load.objects?.(duration) ?? 0);
    await settle({ location: { pids: [...store.pids] }, settleS: 1 });
  };
  const runs = loads.flatMap((load) => stores.map((store) => ({ load, store, alone: 0 })));
  for (const store of stores) await prepareBusy(store, Math.min(10_000, 2500 * duration));
  for (const run of runs) {
    await setUp(run.store, run.load, 'alone');
    run.alone = await measureAlone(run.store, run.load, duration);
  }
  for (const store of stores) await prepareQuiet(store, Math.min(2000, 250 * duration));
  for (const { store, load, alone } of runs) {
    await setUp(store, load, 'beside');
    yield { ...(await measureBeside(store, load, duration)), busy_alone_per_second: alone };
  }
}

async function startStores(options: NeighbourOptions, running: AsyncDisposableStack) {
  const { folder, portBase, checkout, workers } = options;
  const has = (store: string) => options.stores.includes(store);
  const minio = has('minio') ? findProgram('minio', options.programs, 'neighbours') : undefined;
  const checkouts = [
    ...(has('pileus') ? [undefined] : []),
    ...(has('checkout') && checkout !== undefined ? [checkout] : []),
  ];
  const stores: Store[] = [];
  for (const [at, from] of checkouts.entries()) {
    const data = join(folder, `cloud-${at}`);
    const cloud = new BenchCloud({
      data,
      portBase: portBase + 30 * at,
      launcher: launcherOf(from),
    });
    running.defer(() => cloud.kill());
    cloud.configure({ cloud: { workers, replicas: 1 } });
    const info = await cloud.up();
    const { s3 } = JSON.parse(await cloud.command('user', 'create', 'quiet', '--s3', '--json'));
    const sessions = { busy: sessionOf(info), quiet: sessionOf({ ...info, s3 }) };
    stores.push({ name: from ?? 'Pileus', ...sessions, pids: cloud.pids() });
  }
  if (minio === undefined) return stores;
  const place = { folder: join(folder, 'minio'), portBase: portBase + 60, running };
  const { access, pids } = await startMinio(minio, {
    ...place,
    layout: 'single',
    tls: undefined,
  });
  const { endpoint: origin, accessKey, secretKey } = access;
  const session: S3Session = {
    dialect: 's3',
    origin,
    basePath: '',
    accessKey,
    secretKey,
    region: 'us-east-1',
  };
  return [...stores, { name: 'MinIO', busy: session, quiet: session, pids: pids() }];
}

const one = { count: 1, concurrency: 1 };

/** `warmUps` lets V8 compile the requests. */
export async function prepareBusy({ busy }: Store, warmUps: number): Promise<void> {
  for (const name of Object.values(busyBuckets))
    await sendRequests(busy, { ...one, send: (client) => client.createBucket(name) });
  await fill(busy, busyBuckets.warmUp, warmUps);
}

export async function prepareQuiet({ quiet }: Store, warmUps: number): Promise<void> {
  await sendRequests(quiet, { ...one, send: (client) => client.createBucket(bucket) });
  await fill(quiet, bucket, quietObjects);
  for (const send of probes) await sendRequests(quiet, { count: warmUps, concurrency: 8, send });
}

const fill = (session: S3Session, name: string, count: number): Promise<void> =>
  sendRequests(session, {
    count,
    concurrency: 64,
    send: (client, at) => client.put({ bucket: name, key: keyOf(at) }, smallBody),
  });

/** Returns the load's rate. */
export async function measureAlone(store: Store, load: Load, durationS: number): Promise<number> {
  const job = { session: store.busy, bucket: busyBuckets.alone, load: load.name, durationS };
  await using thread = await startLoad(job);
  const busy: BusyResult = (await once(thread, 'message'))[0];
  return busy.perSecond;
}

async function startLoad(workerData: BusyJob): Promise<Worker> {
  const thread = new Worker(new URL('./busy-thread.ts', import.meta.url), { workerData });
  await once(thread, 'message');
  return thread;
}

export async function measureBeside(
  store: Store,
  load: Load,
  durationS: number,
): Promise<Omit<NeighbourRow, 'busy_alone_per_second'>> {
  const alone = await probe(store.quiet, sleep(durationS * 500));
  const job = { session: store.busy, bucket: busyBuckets.beside, load: load.name, durationS };
  await using thread = await startLoad(job);
  const ending = once(thread, 'message');
  const beside = await probe(store.quiet, ending);
  const busy: BusyResult = (await ending)[0];
  return {
    load: load.name,
    store: store.name,
    alone_ms: alone.mediansMs,
    beside_ms: beside.mediansMs,
    quiet_503s: beside.refused,
    busy_per_second: busy.perSecond,
    busy_unit: load.unit,
    busy_503s: busy.refused,
  };
}

/** Each kind of request has a connection of its own. */
async function probe(session: S3Session, ending: Promise<unknown>) {
  let isOver = false;
  let refused = 0;
  const lanes = probes.map(async (send, lane) => {
    const client = new S3Client(session);
    const timesMs: number[] = [];
    await sleep((lane * pauseMs) / probes.length);
    do {
      const startMs = performance.now();
      await send(client, timesMs.length).catch((error: unknown) => {
        if (!isFailure(error, 'busy')) throw error;
        refused += 1;
      });
      timesMs.push(performance.now() - startMs);
      await sleep(pauseMs);
    } while (!isOver);
    client.close();
    return median(timesMs) ?? 0;
  });
  const ended = ending.finally(() => {
    isOver = true;
  });
  const [mediansMs] = await Promise.all([Promise.all(lanes), ended]);
  return { mediansMs, refused };
}
