/**
 * The largest buckets of all projects. Each bucket costs a read, so a scan's result is reused. A
 * request waits only for the first buckets, and the scan continues in the background.
 */
import type { Identity } from '#cloud/identity';
import type { Clock } from '#common';
import { accountOf } from '#proxy/authenticator';
import type { ObjectStore } from '../../interfaces/storage-calls.ts';
import type { LargestBuckets } from '../../operator/call-results.ts';

type Buckets = LargestBuckets['buckets'];

interface ScanParts {
  readonly identity: Pick<Identity, 'projectIds'>;
  readonly objects: { readonly accounts: Pick<ObjectStore['accounts'], 'listContainers'> };
  readonly clock: Clock;
}

/** A request waits for this many buckets and projects. */
const awaitedMax = 20_000;
const listedMax = 1_000;
/** A result is reused for this multiple of its scan's duration. */
const reuseRatio = 20;

export function largestBuckets(
  parts: ScanParts,
): (page: { readonly limit: number }) => Promise<LargestBuckets> {
  const { clock } = parts;
  let result: LargestBuckets = { buckets: [], complete: false };
  /** Settles when requests need not wait for the latest scan any longer. */
  let awaited: Promise<void> | undefined;
  let expiresMs = 0;
  const rescan = async (answer: () => void): Promise<void> => {
    const startedMs = clock.monotonicMs();
    let largest: Buckets = [];
    let scanned = 0;
    for await (const page of pagesOf(parts)) {
      largest = [...largest, ...page].sort((a, b) => b.bytes - a.bytes).slice(0, listedMax);
      if (!result.complete) result = { buckets: largest, complete: false };
      scanned += page.length + 1;
      if (scanned >= awaitedMax) answer();
    }
    result = { buckets: largest, complete: true };
    expiresMs = clock.monotonicMs() + reuseRatio * (clock.monotonicMs() - startedMs);
  };
  let failure: { readonly error: unknown } | undefined;
  return async ({ limit }) => {
    if (failure === undefined && clock.monotonicMs() >= expiresMs) {
      expiresMs = Number.POSITIVE_INFINITY;
      awaited = new Promise<void>((resolve) => {
        rescan(resolve).then(resolve, (error: unknown) => {
          [failure, expiresMs] = [{ error }, 0];
          resolve();
        });
      });
    }
    await awaited;
    // A scan that failed in the background fails the next request.
    const failed = failure;
    failure = undefined;
    if (failed !== undefined) throw failed.error;
    return { buckets: result.buckets.slice(0, limit), complete: result.complete };
  };
}

async function* pagesOf({ identity, objects: { accounts } }: ScanParts): AsyncIterable<Buckets> {
  for (const project_id of await identity.projectIds())
    for (let marker = '', more = true; more; ) {
      const request = { limit: listedMax, usage: true, ...(marker !== '' && { marker }) };
      const page = await accounts.listContainers(accountOf(project_id), request);
      yield page.entries.flatMap((entry) =>
        entry.name === undefined
          ? []
          : { name: entry.name, project_id, objects: entry.objects, bytes: entry.bytes },
      );
      marker = page.entries.at(-1)?.name ?? marker;
      more = page.more;
    }
}
