/** The fields of a blob's log record. */
import type { BlobKey } from '#wire';
import { totalLength } from '../../checks.ts';
import type { RecordFields } from '../../log/record.ts';

export function fieldsOf(
  key: BlobKey,
  type: number,
  meta: Buffer,
  body: readonly Buffer[],
): RecordFields & { bodyCrc?: number } {
  return {
    type,
    flags: 0,
    hash: key.hash,
    table: '',
    partition: key.id,
    sort: '',
    version: { timeUs: 0, coordinator: 0 },
    bytes: 0,
    meta,
    body,
    bodyLength: totalLength(body),
  };
}
