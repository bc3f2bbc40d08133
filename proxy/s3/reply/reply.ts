/** Constructors of S3 responses. */
import type { Headers, S3Reply } from '../request/request.ts';

export function xmlReply(
  status: number,
  document: string | Buffer,
  headers: Headers = {},
): S3Reply {
  return { status, headers: { 'content-type': 'application/xml', ...headers }, body: document };
}

export function emptyReply(status: number, headers: Headers = {}): S3Reply {
  return { status, headers };
}
