/**
 * Finds the buckets that lost a copy under release 0.3, which kept no record of it. This runs once
 * in a region. A bucket that `policy apply` gave its regions, and that was left with one region,
 * cannot be told from any other bucket.
 */
import { Failure } from '#common';
import {
  type ContainerName,
  createWorkIndex,
  indexedContainers,
  isAtHome,
  isImporting,
  type ObjectService,
  regionsOf,
  replicationWorkKind,
} from '#objects';
import { isBeingCreated, readContainer } from '#objects/for-replicator';
import type { BucketSite, RegionPolicy } from '../bucket-calls.ts';
import { setRegions } from '../bucket-copies.ts';
import type { RegionPolicies } from '../region-policies.ts';
import { regionNamesOf } from './missing-copies.ts';

export interface FormerCopiesParts {
  readonly site: BucketSite;
  readonly policies: RegionPolicies;
  readonly accounts: ObjectService['accounts'];
}

const cursor = 'former region copies';
const pageRows = 1_000;

export async function findFormerCopies(
  { site, policies, accounts }: FormerCopiesParts,
  signal?: AbortSignal,
): Promise<void> {
  const workIndex = createWorkIndex(site.context);
  if ((await workIndex.readCursor(cursor)) !== undefined) return;
  if (site.link.isStale())
    throw new Failure(
      'busy',
      'region-rolled-back',
      'This region is being refilled. Retry afterwards',
    );
  const broken = (await policies.list()).filter(({ missing }) => missing !== undefined);
  if (broken.length > 0) {
    for await (const named of indexedContainers(workIndex, replicationWorkKind)) {
      signal?.throwIfAborted();
      await recordMissing(site, named, broken);
    }
    for (const account of await site.accountNames())
      for (let marker: string | undefined = ''; marker !== undefined;) {
        signal?.throwIfAborted();
        const { entries, more } = await accounts.listContainers(account, {
          marker,
          limit: pageRows,
        });
        for (const entry of entries)
          if (entry.name !== undefined && broken.some(({ name }) => name === entry.policy))
            await recordMissing(site, { account, name: entry.name }, broken);
        marker = more ? entries.at(-1)?.name : undefined;
      }
  }
  await workIndex.writeCursor(cursor, 'done');
}

async function recordMissing(
  site: BucketSite,
  named: ContainerName,
  broken: readonly RegionPolicy[],
): Promise<void> {
  const container = await readContainer(site.context, named);
  if (container === undefined || !isAtHome(container) || isImporting(container)) return;
  const regions = regionsOf(container);
  if (regions !== undefined && (regions.missing !== undefined || isBeingCreated(regions))) return;
  const policy = broken.find(({ name }) => name === (regions ?? container).policy);
  const present = regionNamesOf(site, container);
  // A bucket that has not changed since the removal gave up its copies before the removal, on
  // purpose.
  const missing = (policy?.missing ?? []).filter(
    (region) =>
      !present.includes(region) &&
      site.link.removed().some(({ name, atUs }) => name === region && atUs <= container.modifiedUs),
  );
  if (policy !== undefined && missing.length > 0)
    await setRegions(site, container, { ...policy, regions: [...present, ...missing], missing });
}
