/** Refuses a presigned URL or a signed form that is older than the end of its bucket's links. */
import { type Container, linksEndedMs, refusesV2Links } from '#objects';
import { S3Failure } from '../reply/s3-failure.ts';
import type { S3Request } from '../request/request.ts';
import { isoTime } from '../sigv4/request-time.ts';

export function refuseEndedLink({ signature, caller }: S3Request, bucket: Container): void {
  if (signature === undefined || signature.kind === 'REST-HEADER') return;
  const endedMs = linksEndedMs(bucket);
  if (endedMs === undefined || (signature.signedMs ?? caller?.generatedMs ?? 0) > endedMs) return;
  if (signature.signedMs === undefined && !refusesV2Links(bucket)) return;
  const remedy =
    signature.signedMs === undefined
      ? 'Signature Version 2 does not say when it was made, so sign a new link with Version 4 (s3v4), or ask the owner of the bucket to allow Version 2 again'
      : 'Ask for a new link';
  const message = `The links to this bucket were ended at ${isoTime(endedMs)}. ${remedy}.`;
  throw new S3Failure('AccessDenied', { message });
}
