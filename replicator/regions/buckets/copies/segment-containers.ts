/** Finds the containers with a bucket's segments of large objects, or its archived versions. */
import { unescape as decodePercent } from 'node:querystring';
import { isFailure } from '#common';
import {
  type Container,
  type ContainerName,
  isManifest,
  regionsOf,
  segmentContainersOf,
  versionsLocationField,
} from '#objects';
import {
  createObjects,
  decodeObjectRow,
  type ObjectRow,
  objectTable,
  publicVersionId,
  readContainer,
  versionTable,
} from '#objects/for-replicator';
import type { BucketSite } from '../bucket-calls.ts';
import { regionNamesOf, UnderReplicatedIndex } from './missing-copies.ts';

/** Of `swift upload` and rclone, and of Swift's S3 API. */
const suffixes = ['_segments', '+segments'];
const pageRows = 1_000;
/** Bounds the search to some seconds. Reading a manifest costs as much as `manifestRows` rows. */
const searchedRowsMax = 500_000;
const manifestRows = 100;

export const usualSegmentContainers = (name: string): string[] =>
  suffixes.map((suffix) => name + suffix);

/** The container of `X-Versions-Location` or `X-History-Location`. Overwrites fail without it. */
export const archiveOf = ({ system }: Container): string[] =>
  decodePercent(system[versionsLocationField] ?? '')
    .split('/', 1)
    .filter((name) => name !== '');

/** The asynchronous bucket whose segments a container of this name usually holds. */
export async function findParent(
  { context }: BucketSite,
  { account, name }: ContainerName,
): Promise<Container | undefined> {
  const suffix = suffixes.find((one) => name.endsWith(one) && name !== one);
  if (suffix === undefined) return undefined;
  const parent = await readContainer(context, { account, name: name.slice(0, -suffix.length) });
  return parent && regionsOf(parent) && parent;
}

/** The containers that the manifests of all versions name. `isPartial` in a very large bucket. */
export async function searchManifests(
  site: BucketSite,
  container: Container,
): Promise<{ readonly names: ReadonlySet<string>; readonly isPartial: boolean }> {
  const names = new Set<string>();
  let searched = 0;
  for (const table of [objectTable, versionTable])
    for (let marker: string | undefined = ''; marker !== undefined;) {
      const request = { table, partition: container.id, marker, limit: pageRows };
      const page = await site.context.tables.list(request);
      const rows = page.entries.flatMap(({ row }) => row ?? []);
      for (const row of rows.map(decodeObjectRow)) {
        searched += row.info.kind === 'slo' ? manifestRows : 1;
        if (searched > searchedRowsMax) return { names, isPartial: true };
        if (isManifest(row.info))
          for (const name of await namedBy(site, container, row)) names.add(name);
      }
      marker = page.more ? rows.at(-1)?.sort : undefined;
    }
  return { names, isPartial: false };
}

/**
 * Lists the containers that a shipped manifest names and that lack one of the bucket's regions.
 * Being listed does not give them a copy, because whoever may write a manifest can name any
 * container.
 */
export async function noteSegments(
  site: BucketSite,
  container: Container,
  row: ObjectRow | undefined,
): Promise<void> {
  if (row !== undefined && isManifest(row.info))
    await noteLacking(site, container, await namedBy(site, container, row));
}

/** Lists those of the containers that lack one of the bucket's regions. */
export async function noteLacking(
  site: BucketSite,
  container: Container,
  names: readonly string[],
): Promise<void> {
  for (const name of names) {
    const segments = await readContainer(site.context, { account: container.account, name });
    if (segments !== undefined && lackedBy(site, segments, container).length > 0)
      await new UnderReplicatedIndex(site).note(segments, (note) => ({
        ...note,
        segmentsOf: container.name,
      }));
  }
}

/** The regions of `parent` in which `segments` has no copy. */
export function lackedBy(site: BucketSite, segments: Container, parent: Container): string[] {
  const present = regionNamesOf(site, segments);
  return regionNamesOf(site, parent).filter((region) => !present.includes(region));
}

async function namedBy(
  { context }: BucketSite,
  container: Container,
  { info, version }: ObjectRow,
): Promise<readonly string[]> {
  const which = version === undefined ? {} : { versionId: publicVersionId(version) };
  const open = () => createObjects(context).get({ container, name: info.name }, which);
  try {
    return (await segmentContainersOf(info, open)).filter((name) => name !== container.name);
  } catch (error) {
    // A manifest that has been deleted, or is malformed, serves nothing in any region.
    if (isFailure(error, 'missing') || (isFailure(error) && error.code === 'row-malformed'))
      return [];
    throw error;
  }
}
