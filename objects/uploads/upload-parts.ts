/** Chooses the parts of a completed upload and computes its ETag. Pure. */
import { createHash } from 'node:crypto';
import { objectFailure } from '../failures.ts';
import type { ObjectPart } from '../object-service.ts';
import type { PartRow } from './upload-rows.ts';

export interface RequestedPart {
  readonly number: number;
  readonly etag: string;
}

export function chooseParts(
  listed: readonly RequestedPart[],
  present: readonly PartRow[],
  partBytesMin: number,
): readonly PartRow[] {
  if (listed.length === 0)
    throw objectFailure('part-missing', 'A multipart upload needs at least one part');
  if (listed.length > 10_000) {
    const message = 'An object can have at most 10000 parts. Use larger parts';
    throw objectFailure('too-many-parts', message, { facts: { parts: listed.length } });
  }
  const byNumber = new Map(present.map((row) => [row.part.number, row]));
  let last = 0;
  for (const { number } of listed) {
    if (number <= last)
      throw objectFailure('part-order', 'The parts must be listed in ascending order', {
        facts: { number, after: last },
      });
    last = number;
  }
  return listed.map(({ number, etag }, at) => {
    const row = byNumber.get(number);
    if (row === undefined || row.part.etag !== etag.toLowerCase()) {
      const message = 'The part is missing or its ETag differs. Upload it again';
      throw objectFailure('part-missing', message, { facts: { number, etag } });
    }
    if (at < listed.length - 1 && row.part.size < partBytesMin) {
      const message = 'The part is below the minimum size. Use larger parts';
      throw objectFailure('part-too-small', message, {
        facts: { number, etag, size: row.part.size, min: partBytesMin },
      });
    }
    return row;
  });
}

/** The MD5 of the parts' MD5s, followed by their number. */
export function combinedEtag(parts: readonly ObjectPart[]): string {
  const md5 = createHash('md5');
  for (const part of parts) md5.update(part.etag, 'hex');
  return `${md5.digest('hex')}-${parts.length}`;
}
