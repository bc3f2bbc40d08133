/**
 * Objects as the content of volumes. An object of the `service` project holds the shared blobs for
 * as long as the volume or its clones need them.
 */
import type { StoredBytes } from '#block-gateway';
import type { SourceObject } from '#cloud/image';
import type { VolumeObjects } from '#core/volume';
import { holdContainer } from '../../interfaces/storage-calls.ts';
import {
  ensureContainer,
  openObject,
  piecesOf,
  type UserObjectsParts,
  userObjects,
} from '../images/image-objects.ts';

export function volumeObjects(parts: UserObjectsParts): VolumeObjects {
  const { find, open } = userObjects(parts);
  return {
    find,
    formatOf: async (source) => (await import('#core/disk-files')).detectFormat(await open(source)),
    bytes: (source) => storedBytes(parts, source),
  };
}

export function storedBytes(
  { objects, imageAccount }: Pick<UserObjectsParts, 'objects' | 'imageAccount'>,
  source: SourceObject,
): StoredBytes {
  return {
    sizeBytes: source.sizeBytes,
    hold: async (name) => {
      const sources = await piecesOf(objects, source);
      if (sources === undefined) return undefined;
      const container = await ensureContainer(objects, imageAccount, holdContainer);
      return await objects.objects.hold({ sources, target: { container, name } });
    },
    async *read() {
      const { sizeBytes, read } = await openObject(objects, source);
      yield* read(0, sizeBytes);
    },
  };
}
