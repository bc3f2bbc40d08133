/** The loads of the busy project. */
import { randomBytes } from 'node:crypto';
import type { S3Client } from '../scale/stores/s3-requests.ts';

export interface Load {
  readonly name: string;
  readonly concurrency: number;
  /** What its rate counts, and how many of them one request has. */
  readonly unit: string;
  readonly unitsEach: number;
  /** The objects that it needs for a run of so many seconds, by `keyOf`. */
  readonly objects?: (durationS: number) => number;
  /** It ends early after so many requests. */
  readonly requestsMax?: (durationS: number) => number;
  /** Sends request number `at`. */
  readonly send: (client: S3Client, bucket: string, at: number) => Promise<unknown>;
}

export const keyOf = (at: number): string => `stored/${String(at).padStart(8, '0')}`;
export const smallBody = Buffer.alloc(4096, 'x');
let largeBody: Buffer | undefined;

/** Storing a page takes longer than deleting it, and so most of the run. */
const pagesFor = (durationS: number): number => Math.ceil(4 * durationS);

const smallPuts = (concurrency: number): Load => ({
  name: `${concurrency.toLocaleString('en-US')} PUTs of 4 KiB`,
  concurrency,
  unit: 'PUTs',
  unitsEach: 1,
  send: (client, bucket, at) =>
    client.put({ bucket, key: `small-${concurrency}/${at}` }, smallBody),
});

export const loads: readonly Load[] = [
  smallPuts(64),
  smallPuts(1000),
  {
    name: '32 PUTs of 8 MiB',
    concurrency: 32,
    unit: 'MiB',
    unitsEach: 8,
    send: (client, bucket, at) => {
      largeBody ??= randomBytes(8 * 1024 * 1024);
      return client.put({ bucket, key: `large/${at % 32}` }, largeBody);
    },
  },
  {
    name: '64 listings of 1,000 keys',
    concurrency: 64,
    unit: 'listings',
    unitsEach: 1,
    objects: () => 1000,
    send: (client, bucket) => client.call('GET', `${bucket}?list-type=2&prefix=stored`),
  },
  {
    name: '16 DeleteObjects of 1,000 keys',
    concurrency: 16,
    unit: 'keys',
    unitsEach: 1000,
    objects: (durationS) => pagesFor(durationS) * 1000,
    requestsMax: pagesFor,
    send: (client, bucket, page) =>
      client.deleteMany(
        bucket,
        Array.from({ length: 1000 }, (_, at) => ({ key: keyOf(page * 1000 + at) })),
      ),
  },
];
