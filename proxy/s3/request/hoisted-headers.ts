/**
 * Restores the signed `x-amz-*` headers that a presigner moved into the query. Checksums are
 * excluded, because they describe the presigner's empty body.
 */
import type { RequestHead } from './request-head.ts';

const ofSignature =
  /^x-amz-(algorithm|credential|date|expires|signature|signedheaders|security-token)$/;
const ofChecksum = /^x-amz-(checksum-|sdk-checksum|content-sha256)/;

/** Headers that the request carries itself take precedence. */
export function withHoistedHeaders(
  head: RequestHead,
  query: ReadonlyMap<string, string>,
): RequestHead {
  const headers = new Map(head.headers);
  for (const [parameter, value] of query) {
    const name = parameter.toLowerCase();
    const hoisted = name.startsWith('x-amz-') && !ofSignature.test(name) && !ofChecksum.test(name);
    if (hoisted && !headers.has(name))
      headers.set(name, Buffer.from(value, 'utf8').toString('latin1'));
  }
  return headers.size === head.headers.size ? head : { ...head, headers };
}
