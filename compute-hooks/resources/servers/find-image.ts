/** Resolves the image reference in a request. */
import { isFailure } from '#common';
import { callerOf, type Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { refused } from '../../failures.ts';
import * as fields from '../../fields.ts';
import type { BootImage } from '../../neighbours.ts';

export async function findImage(
  core: ComputeCore,
  request: Request,
  ref: string,
): Promise<BootImage> {
  const id = ref.split('/').at(-1) ?? ref;
  if (!fields.isUuid(id)) throw refused('Invalid imageRef provided.');
  try {
    return await core.images.find(id, callerOf(request).token);
  } catch (error) {
    if (isFailure(error, 'missing')) throw refused(`Image ${id} could not be found.`);
    if (isFailure(error, 'conflict'))
      throw refused(`Image ${id} is unacceptable: ${error.message}`);
    throw error;
  }
}
