/** MinIO's own URLs: the health probes, the admin API, and a clear 501 for the others. */
import type { Clock } from '#common';
import type { ObjectService } from '#objects';
import { notImplemented } from '../../minio/extensions.ts';
import { emptyReply } from '../../reply/reply.ts';
import { S3Failure } from '../../reply/s3-failure.ts';
import type { S3Address } from '../../request/address.ts';
import type { S3Reply } from '../../request/request.ts';
import type { RequestHead } from '../../request/request-head.ts';

type Query = ReadonlyMap<string, string>;

/** Probes are anonymous. With credentials, these paths are keys in a bucket named `minio`. */
export function isHealthProbe(head: RequestHead, { bucket }: S3Address, query: Query): boolean {
  return (
    bucket === 'minio' &&
    /^(GET|HEAD) \/minio\/health\/(live|ready|cluster|cluster\/read)$/.test(
      `${head.method} ${head.path}`,
    ) &&
    !['authorization', 'x-auth-token'].some((name) => head.headers.has(name)) &&
    !['X-Amz-Signature', 'Signature'].some((name) => query.has(name))
  );
}

/** Such a path may also name an object in a bucket named `minio`. */
export function isAdminPath({ path }: RequestHead, { bucket, key }: S3Address): boolean {
  return bucket === 'minio' && path.startsWith('/minio/') && /^admin\/v\d+\//.test(key);
}

export type HealthProbe = (path: string, query: Query) => Promise<S3Reply>;

const sampledPartitions = 32;
const sampleLifetimeMs = 1_000;

/**
 * `live` and `ready` succeed while the listener answers. `cluster` reads from a sample of
 * partitions, and gets the usual 503 if any of them has no quorum. Probes share the latest sample,
 * so anonymous callers cannot multiply the load on the devices.
 */
export function createHealthProbe({ records }: ObjectService, clock: Clock): HealthProbe {
  let sample: Promise<unknown> | undefined;
  let expiresMs = Number.NEGATIVE_INFINITY;
  return async (path, query) => {
    if (!path.includes('/cluster')) return emptyReply(200);
    if (query.get('maintenance') === 'true')
      throw notImplemented('maintenance check', 'Run `pileus status` before you stop a node');
    if (clock.monotonicMs() >= expiresMs) {
      expiresMs = Number.POSITIVE_INFINITY;
      const reads = Array.from({ length: sampledPartitions }, (_, index) =>
        records.find({ kind: 'health', owner: String(index), name: 'probe' }),
      );
      sample = Promise.all(reads).finally(() => {
        expiresMs = clock.monotonicMs() + sampleLifetimeMs;
      });
    }
    await sample;
    return emptyReply(200);
  };
}

/** Runs before authentication, because `mc watch` signs repeated `events` out of order. */
export function refuseEventStream(method: string, { key }: S3Address, query: Query): void {
  if (key === '' && method === 'GET' && query.has('events'))
    throw notImplemented('event stream (mc watch)', 'Configure bucket notifications instead');
}

/** Replaces the misleading NoSuchBucket that MinIO's admin and metrics URLs would get. */
export function explainMinioUrl(error: unknown, url: string): unknown {
  if (!(error instanceof S3Failure) || error.s3Code !== 'NoSuchBucket') return error;
  if (/^\/minio\/admin\/v\d+\//.test(url))
    return new S3Failure('AccessDenied', {
      message: 'The admin API needs a Signature Version 4 in the Authorization header.',
    });
  if (/^\/minio\/kms\/v\d+\//.test(url))
    return notImplemented('KMS API (mc admin kms)', 'Use `pileus data-key` instead');
  if (/^\/minio\/(v2\/metrics|metrics\/v3|prometheus\/metrics)/.test(url))
    return notImplemented('metrics API', 'Scrape /metrics on the admin port instead');
  return error;
}
