/** Resolves the object URIs in requests. */

import { isFailure } from '#common';
import type { SourceObject } from '#core/api';
import { callerOf, type Request } from '../caller.ts';
import type { ImageCore } from '../core.ts';
import { invalid } from '../failures.ts';

/** Undefined for a URI outside this cloud. An unreadable object is reported as missing. */
export async function objectAt(
  core: ImageCore,
  request: Request,
  uri: string,
): Promise<SourceObject | undefined> {
  const token = String(request.headers['x-auth-token'] ?? '');
  const { projectId } = callerOf(request);
  try {
    return await core.objects?.find(uri, { token, projectId, client: request });
  } catch (error) {
    if (isFailure(error, 'missing'))
      throw invalid(
        `Object ${uri.slice(0, 255)} does not exist or is not readable. Check the URL and your access to it`,
      );
    throw error;
  }
}
