/**
 * Measures what one project's load does to another's latency. For each load and store:
 *
 * 1. The quiet project sends a GET, a PUT and a listing in turn, with pauses, while it is alone.
 * 2. It goes on beside the load, until the load's last request has ended.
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
import { busyBucket, keyOf, type Load, smallBody } from './loads.ts';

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
  for (const store of stores) await prepare(store, Math.min(2000, 250 * options.duration));
  for (const load of loads)
    for (const store of stores) {
      signal.throwIfAborted();
      log(`measuring ${load.name} on ${store.name}`);
      await fill(store.busy, busyBucket, load.objects?.(options.duration) ?? 0);
      await settle({ location: { pids: [...store.pids] }, settleS: 1 });
      yield await measureLoad(store, load, options.duration);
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

/** `warmUps` lets V8 compile the quiet project's requests. */
export async function prepare({ busy, quiet }: Store, warmUps: number): Promise<void> {
  const one = { count: 1, concurrency: 1 };
  await sendRequests(busy, { ...one, send: (client) => client.createBucket(busyBucket) });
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

export async function measureLoad(
  store: Store,
  load: Load,
  durationS: number,
): Promise<NeighbourRow> {
  const alone = await probe(store.quiet, sleep(durationS * 500));
  const workerData: BusyJob = { session: store.busy, load: load.name, durationS };
  const thread = new Worker(new URL('./busy-thread.ts', import.meta.url), { workerData });
  await once(thread, 'message');
  const ending = once(thread, 'message');
  const beside = await probe(store.quiet, ending).finally(() => thread.terminate());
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
