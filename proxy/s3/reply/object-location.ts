/** The URL of a new object, at the address that the request used. */

import { uriEncode } from '#common/http/uri-encode';
import type { S3Request } from '../request/request.ts';

export function objectLocation({ head, bucket, key, secure, prefix }: S3Request): string {
  const host = head.headers.get('host') ?? '';
  const scheme = secure ? 'https' : 'http';
  return `${scheme}://${host}${prefix}/${uriEncode(bucket, false)}/${uriEncode(key, true)}`;
}
