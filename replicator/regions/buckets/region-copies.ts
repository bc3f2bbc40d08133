/** A bucket's copies in other regions, as a source for the repair of lost data. */
import { Failure } from '#common';
import {
  bodyTagOf,
  type Container,
  type CopySource,
  gatherRange,
  type ObjectContext,
  regionsOf,
} from '#objects';
import { deferredFailure, NameVersions, peersOf, readBlobs } from '#objects/for-replicator';
import type { BucketSite, VersionRange } from './bucket-calls.ts';
import { bucketRef, isLost } from './bucket-settings.ts';

/** `findSite` returns nothing until the link is open. */
export const regionCopies =
  (findSite: () => BucketSite | undefined): CopySource =>
  async (container, info) => {
    const [site, regions] = [findSite(), regionsOf(container)];
    const version = { name: info.name, versionId: info.versionId ?? 'null', tag: bodyTagOf(info) };
    const peers = regions === undefined ? [] : peersOf(regions);
    return peers
      .filter((copy) => site === undefined || !isLost(site, copy))
      .map(({ region }) => ({
        name: `region ${region}`,
        async *copies() {
          if (site === undefined)
            throw deferredFailure('The link to other regions is not open yet');
          const ask = (offset: number, length: number) =>
            site.link
              .call(region, false)
              .readVersion(bucketRef(container), { ...version, offset, length });
          if ((await ask(0, 0)) === undefined) return;
          yield {
            async *read(offset: number, length: number) {
              for (let done = 0; done < length; done += site.pieceBytes)
                yield (await ask(offset + done, Math.min(site.pieceBytes, length - done))) ??
                  gone(region);
            },
          };
        },
      }));
  };

/** The peer's side. Undefined unless this region has the version with these stored bytes. */
export async function readVersion(
  context: ObjectContext,
  container: Container,
  { name, versionId, tag, offset, length }: VersionRange,
): Promise<Buffer | undefined> {
  const versions = await NameVersions.read(context, { container, name }, true);
  const row = await versions.find(versionId);
  if (row?.version.kind !== 'object' || bodyTagOf(row.info) !== tag) return undefined;
  if (row.blobs.length === 0) return Buffer.from(row.body?.subarray(offset, offset + length) ?? []);
  const range = { offset, length, openedMs: versions.readMs };
  return await gatherRange(readBlobs(context, row.blobs, range), length);
}

function gone(region: string): never {
  const message = `The object was changed in region ${region} during its repair. Wait for that change to arrive`;
  throw new Failure('conflict', 'copy-differs', message);
}
