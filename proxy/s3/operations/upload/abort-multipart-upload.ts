/** AbortMultipartUpload. */

import type { Operation } from '../../context.ts';
import { renderedError } from '../../reply/render-error.ts';
import { emptyReply } from '../../reply/reply.ts';
import { S3Failure } from '../../reply/s3-failure.ts';
import { uploadRef } from '../../request/upload-id.ts';

const initiatedHeader = 'x-amz-if-match-initiated-time';

export const abortMultipartUpload: Operation = async (request, services, container) => {
  // S3 has this condition only for directory buckets. Ignoring it could abort the wrong upload.
  if (request.head.headers.has(initiatedHeader))
    throw new S3Failure('NotImplemented', { details: { Header: initiatedHeader } });
  try {
    await services.objects.uploads.abort(uploadRef(request, container));
  } catch (error) {
    // In MinIO, aborting an upload twice is no error.
    if (!request.followsMinio || renderedError(error).code !== 'NoSuchUpload') throw error;
  }
  return emptyReply(204);
};
