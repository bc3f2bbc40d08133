/** Source objects for volumes: resolved with the caller's rights, and required to be raw. */

import { isFailure } from '#common';
import type { SourceObject } from '#core/api';
import { callerOf, type Request } from './caller.ts';
import type { VolumeCore } from './core.ts';
import { volumeFailure } from './failures.ts';

/** A scheduler hint: a URL of this cloud, `swift://CONTAINER/OBJECT` or `s3://BUCKET/KEY`. */
export const fromObjectName = 'pileus:from-object';

export async function findObject(
  core: VolumeCore,
  request: Request,
  uri: string,
): Promise<SourceObject> {
  const { token, projectId } = callerOf(request);
  const reader = { token, projectId, client: request };
  const source = await core.objects.find(uri, reader).catch(rethrowMissing);
  if (source === undefined)
    throw volumeFailure('invalid-input', {
      why: `${fromObjectName} must be the URL of an object of this cloud, or swift://CONTAINER/OBJECT, or s3://BUCKET/KEY.`,
    });
  if (source.sizeBytes === 0)
    throw volumeFailure('invalid-input', {
      why: `Object ${source.object} is empty. Choose an object that contains a raw disk.`,
    });
  const format = await core.objects.formatOf(source).catch(rethrowMissing);
  if (format === 'raw') return source;
  throw volumeFailure('invalid-input', {
    why: `Object ${source.object} is in the format ${format}, and not a raw disk. Import it as an image, and create the volume from the image.`,
  });
}

/** Missing and forbidden objects fail alike. A 404 would suggest that the volume is missing. */
function rethrowMissing(error: unknown): never {
  if (!isFailure(error) || error.kind === 'bug' || error.kind === 'unreachable') throw error;
  throw volumeFailure('invalid-input', { why: `${error.message}.` }, error);
}
