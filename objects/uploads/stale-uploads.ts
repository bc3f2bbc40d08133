/** Aborts the multipart uploads of all projects that have had no new part for a given time. */
import { isFailure } from '#common';
import { containerNames } from '../accounts/count-account.ts';
import type { Container } from '../containers/container-service.ts';
import type { ObjectService } from '../object-store.ts';
import type { WalkerParts } from '../walker/bucket-walker.ts';
import { type RecurringWalker, walkBuckets } from '../walker/walk-buckets.ts';
import type { Upload } from './upload-service.ts';

export interface StaleUploadsParts extends WalkerParts {
  readonly objects: ObjectService;
  accountNames(): Promise<readonly string[]>;
  readonly ageMs: number;
  readonly everyMs: number;
}

const pageMax = 100;
const partsMax = 10_000;

export function staleUploadsWork(parts: StaleUploadsParts): RecurringWalker {
  const { accounts, uploads } = parts.objects;
  return walkBuckets(parts, {
    name: 'stale-uploads',
    everyMs: parts.everyMs,
    async *buckets(after = { account: '', name: '' }, skipped) {
      for (const account of (await parts.accountNames()).toSorted())
        try {
          if (account >= after.account)
            yield* containerNames(accounts, account, account === after.account ? after.name : '');
        } catch (error) {
          skipped(`account ${account}`, error);
        }
    },
    visitPage: async ({ container }, [nameMarker, uploadIdMarker = '']) => {
      const range = { limit: pageMax, ...(nameMarker && { nameMarker, uploadIdMarker }) };
      const page = await uploads.list(container, range);
      const entries = page.entries.filter((entry) => entry.prefix === undefined);
      for (const upload of entries) await abortIfStale(parts, container, upload);
      const last = entries.at(-1);
      return page.more && last ? [last.name, last.uploadId] : undefined;
    },
  });
}

async function abortIfStale(
  { objects: { uploads }, clock, log, ageMs }: StaleUploadsParts,
  container: Container,
  { name, uploadId, startedUs }: Upload,
): Promise<void> {
  const limitUs = clock.earliestUs() - ageMs * 1000;
  if (startedUs > limitUs) return;
  const ref = { container, name, uploadId };
  try {
    const { entries, more } = await uploads.listParts(ref, { limit: partsMax });
    if (more || entries.some(({ modifiedUs }) => modifiedUs > limitUs)) return;
    await uploads.abort(ref);
  } catch (error) {
    // A client has ended it, or is completing it.
    if (isFailure(error, 'missing') || isFailure(error, 'conflict')) return;
    throw error;
  }
  const facts = { account: container.account, container: container.name, object: name };
  log.info(facts, 'aborted a multipart upload that got no new part (s3.staleUploadMs)');
}
