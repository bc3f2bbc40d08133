/** Runs one load in a thread of its own, so that it does not delay the quiet project's client. */
import { performance } from 'node:perf_hooks';
import { parentPort, workerData } from 'node:worker_threads';
import { assert, isFailure } from '#common';
import { S3Client } from '../scale/stores/s3-requests.ts';
import type { S3Session } from '../session.ts';
import { loads } from './loads.ts';

export interface BusyJob {
  readonly session: S3Session;
  readonly bucket: string;
  readonly load: string;
  readonly durationS: number;
}

export interface BusyResult {
  readonly perSecond: number;
  readonly refused: number;
}

const { session, bucket, durationS, ...job }: BusyJob = workerData;
const load = loads.find(({ name }) => name === job.load);
assert(parentPort !== null && load !== undefined, 'busy-thread.ts runs a load as a thread');
const { send, concurrency, unitsEach } = load;
const requestsMax = load.requestsMax?.(durationS) ?? Number.POSITIVE_INFINITY;
const startMs = performance.now();
let [sent, refused] = [0, 0];

async function lane(): Promise<void> {
  const client = new S3Client(session);
  while (sent < requestsMax && performance.now() - startMs < durationS * 1000)
    await send(client, bucket, sent++).catch((error: unknown) => {
      if (!isFailure(error, 'busy')) throw error;
      refused += 1;
    });
  client.close();
}

parentPort.postMessage('started');
await Promise.all(Array.from({ length: concurrency }, lane));
const perSecond = ((sent - refused) * unitsEach * 1000) / (performance.now() - startMs);
parentPort.postMessage({ perSecond, refused } satisfies BusyResult);
