/** Creates a bucket together with its import, so that no client ever sees it empty. */
import { Failure, randomHex } from '#common';
import { type ContainerName, hasImport, versioningOf } from '#objects';
import { configOf, indexDuties, restoreIdPrefix, withRegions } from '#objects/for-replicator';
import { withConfig } from '../../foreign/import/import-config.ts';
import type { CloudParts } from '../cloud-parts.ts';
import { bucketId } from '../repository/entries.ts';
import type { ListedBucket } from './contents.ts';

/** Can be repeated. Never changes a bucket that it did not create. */
export async function restoreBucket(
  { objects, imports }: CloudParts,
  bucket: ListedBucket,
  { source, to }: { readonly source: string; readonly to: ContainerName },
): Promise<void> {
  const { context, localContainers } = objects.internals;
  const config = {
    id: restoreIdPrefix + randomHex(context.random, 6),
    source,
    bucket: bucketId(bucket),
    state: 'active',
    hasVersions: versioningOf(bucket) !== 'off',
    bytesPerSecond: 0,
    follows: false,
    restoredUs: context.clock.earliestUs(),
  } as const;
  const { account, name } = to;
  const running = await imports();
  const container = await running.begin({ account, name }, async () => {
    const { container: present } = await localContainers.create({
      account,
      name,
      policy: bucket.policy,
      metadata: bucket.metadata,
      system: withConfig(withRegions(bucket.system, undefined), config),
      restoredFromUs: bucket.createdUs,
      skipsRegistry: !bucket.ownsName && name === bucket.name,
      globalName: name !== bucket.name,
      isAdopted: true,
    });
    const found = hasImport(present) ? configOf(present) : undefined;
    if (found?.state === 'active' && found.source === source && found.bucket === config.bucket)
      return present;
    const message = `Bucket ${name} exists, and a restore overwrites nothing. Give a new name with --to`;
    throw new Failure('conflict', 'container-exists', message);
  });
  await indexDuties(context, container);
}
