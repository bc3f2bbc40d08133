/** Source objects for volumes: resolved with the caller's rights, and required to be raw. */

import type { SourceObject } from '#cloud/api';
import { isFailure } from '#common';
import { callerOf, type Request } from './caller.ts';
import type { VolumeCore } from './core.ts';
import { volumeFailure } from './failures.ts';

/** A scheduler hint: a URL of this cloud, `swift://CONTAINER/OBJECT` or `s3://BUCKET/KEY`. */
export const fromObjectName = 'pileus:from-object';

/** The signatures of image formats that a guest could not use as a raw disk. */
const marks: readonly (readonly [format: string, at: number, mark: string])[] = [
  ['qcow2', 0, 'QFI\xfb'],
  ['vmdk', 0, 'KDMV'],
  ['vhdx', 0, 'vhdxfile'],
  ['vhd', 0, 'conectix'],
  ['qed', 0, 'QED\0'],
  ['vdi', 64, '\x7f\x10\xda\xbe'],
  ['gzip', 0, '\x1f\x8b'],
  ['xz', 0, '\xfd7zXZ'],
  ['zstd', 0, '\x28\xb5\x2f\xfd'],
];

export async function findObject(
  core: VolumeCore,
  request: Request,
  uri: string,
): Promise<SourceObject> {
  const { token, projectId } = callerOf(request);
  const source = await core.objects.find(uri, { token, projectId }).catch(rethrowMissing);
  if (source === undefined)
    throw volumeFailure('invalid-input', {
      why: `${fromObjectName} must be the URL of an object of this cloud, or swift://CONTAINER/OBJECT, or s3://BUCKET/KEY.`,
    });
  if (source.sizeBytes === 0)
    throw volumeFailure('invalid-input', {
      why: `Object ${source.object} is empty. Choose an object that contains a raw disk.`,
    });
  const format = formatOf(await core.objects.head(source));
  if (format === undefined) return source;
  throw volumeFailure('invalid-input', {
    why: `Object ${source.object} is a ${format} file, not a raw disk. Import it as an image, and create the volume from the image.`,
  });
}

/** Missing and forbidden objects fail alike. A 404 would suggest that the volume is missing. */
function rethrowMissing(error: unknown): never {
  if (!isFailure(error) || error.kind === 'bug' || error.kind === 'unreachable') throw error;
  throw volumeFailure('invalid-input', { why: `${error.message}.` }, error);
}

function formatOf(head: Buffer): string | undefined {
  return marks.find(([, at, mark]) => head.toString('latin1', at, at + mark.length) === mark)?.[0];
}
