/**
 * The checks of every way to give a bucket a copy in another region: its creation, `policy apply`,
 * `region protect`, and the segments of large objects.
 *
 * Invariant: a request without an account, such as an anonymous one to S3, finds the bucket by its
 * name in all of its regions or in none.
 */
import { isFailure, randomHex } from '#common';
import type { Container, ContainerName } from '#objects';
import type { RegionCopy } from '#objects/for-replicator';
import type { Region } from '../../region-interfaces.ts';
import type { BucketSite } from '../bucket-calls.ts';
import { bucketRef, isNameTaken, nameTaken } from '../bucket-settings.ts';

export interface PlannedCopies {
  readonly added: readonly RegionCopy[];
  /** No other account has the bucket's S3 name in this region. */
  readonly ownsName: boolean;
}

export function newCopy({ context }: BucketSite, { name, id }: Omit<Region, 'epoch'>): RegionCopy {
  const tag = `${encodeURIComponent(name)}.${randomHex(context.random, 6)}`;
  return { tag, region: name, regionId: id, isLeaving: false };
}

/** Fails if a region cannot take a copy. Nothing is changed. */
export async function planCopies(
  site: BucketSite,
  { account, name }: ContainerName,
  regions: readonly string[],
): Promise<PlannedCopies> {
  const owner = await site.containers.resolve(name, undefined).catch((error: unknown) => {
    if (!isFailure(error, 'missing')) throw error;
  });
  const ownsName = (owner?.account ?? account) === account;
  const peers = site.link.peers().filter((peer) => regions.includes(peer.name));
  const added = await Promise.all(
    peers.map(async (peer) => {
      if (await site.link.call(peer.name, true).isNameFree({ account, name }, ownsName))
        return newCopy(site, peer);
      throw nameTaken(name, peer.name);
    }),
  );
  return { added, ownsName };
}

/**
 * Has each region create its copy, which takes the name atomically. Returns the failures. After a
 * failure that matches `isCopyRefused`, the copy does not exist; after any other failure, the
 * copy's job tries again.
 */
export async function createCopies(
  { link }: BucketSite,
  container: Container,
  copies: readonly RegionCopy[],
): Promise<readonly { readonly tag: string; readonly error: unknown }[]> {
  const create = ({ tag, region }: RegionCopy) =>
    link
      .call(region, true)
      .merge(bucketRef(container), [], 'forced')
      .then(
        () => [],
        (error: unknown) => [{ tag, error }],
      );
  return (await Promise.all(copies.map(create))).flat();
}

/** The name was taken meanwhile, or the region has too few devices for the erasure code. */
export const isCopyRefused = (error: unknown): boolean =>
  isNameTaken(error) || (isFailure(error) && error.code === 'policy-unavailable');
