/** Objects of users as they are named in requests. */
import type { SourceObject } from '#cloud/api';
import { isFailure } from '#common';
import { callerOf, type Request } from '../caller.ts';
import type { ImageCore } from '../core.ts';
import { invalid } from '../failures.ts';

/** The object of this cloud that a URI means; undefined when it means none. What the caller may not read is not there. */
export async function objectAt(
  core: ImageCore,
  request: Request,
  uri: string,
): Promise<SourceObject | undefined> {
  const token = String(request.headers['x-auth-token'] ?? '');
  const { projectId } = callerOf(request);
  try {
    return await core.objects?.find(uri, { token, projectId });
  } catch (error) {
    if (isFailure(error, 'missing'))
      throw invalid(
        `Object ${uri.slice(0, 255)} does not exist or is not readable. Check the URL and your access to it`,
      );
    throw error;
  }
}
