/** The largest buckets of all projects. Each bucket costs a read, so the scan is bounded and its result is reused. */
import type { Identity } from '#cloud/identity';
import type { Clock } from '#common';
import { accountOf } from '#proxy/authenticator';
import type { ObjectStore } from '../planes/storage-calls.ts';

export interface LargestBuckets {
  readonly buckets: readonly {
    readonly name: string;
    readonly project_id: string;
    readonly objects: number;
    readonly bytes: number;
  }[];
  /** False if the scan stopped at its limit. */
  readonly complete: boolean;
}

interface ScanParts {
  readonly identity: Pick<Identity, 'projectIds'>;
  readonly objects: Pick<ObjectStore, 'accounts'>;
  readonly clock: Clock;
}

const scannedMax = 20_000;
const listedMax = 1_000;
/** A result is reused for so many times as long as its scan took. */
const reuseRatio = 20;
const reuseMsMax = 600_000;

export function largestBuckets(
  parts: ScanParts,
): (page: { readonly limit: number }) => Promise<LargestBuckets> {
  const { clock } = parts;
  let result: Promise<LargestBuckets> | undefined;
  let expiresMs = 0;
  const rescan = async (): Promise<LargestBuckets> => {
    const startedMs = clock.monotonicMs();
    let reuseMs = 0;
    expiresMs = Number.POSITIVE_INFINITY;
    try {
      const found = await scan(parts);
      reuseMs = Math.min(reuseRatio * (clock.monotonicMs() - startedMs), reuseMsMax);
      return found;
    } finally {
      expiresMs = clock.monotonicMs() + reuseMs;
    }
  };
  return async ({ limit }) => {
    if (result === undefined || clock.monotonicMs() >= expiresMs) result = rescan();
    const { buckets, complete } = await result;
    return { buckets: buckets.slice(0, limit), complete };
  };
}

async function scan({ identity, objects: { accounts } }: ScanParts): Promise<LargestBuckets> {
  const all: LargestBuckets['buckets'][number][] = [];
  for (const project_id of await identity.projectIds())
    for (let marker = '', more = true; more && all.length < scannedMax; ) {
      const request = { limit: listedMax, usage: true, ...(marker !== '' && { marker }) };
      const page = await accounts.listContainers(accountOf(project_id), request);
      for (const entry of page.entries)
        if (entry.name !== undefined)
          all.push({ name: entry.name, project_id, objects: entry.objects, bytes: entry.bytes });
      marker = page.entries.at(-1)?.name ?? marker;
      more = page.more;
    }
  const buckets = all.sort((one, other) => other.bytes - one.bytes).slice(0, listedMax);
  return { buckets, complete: all.length < scannedMax };
}
