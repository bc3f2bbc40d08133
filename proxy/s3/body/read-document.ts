/** Reads a small request body, such as an XML document, and verifies its checksums. */

import { createHash } from 'node:crypto';
import { decodeText, messageOf, needDocumentMemory } from '#common';
import type { S3Code } from '../reply/error-table.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import type { S3Request } from '../request/request.ts';
import { openBody } from './open-body.ts';

export async function readDocument(request: S3Request, bytesMax: number): Promise<Buffer> {
  const opened = await openBody(request);
  await needDocumentMemory(Math.min(opened.length ?? bytesMax, bytesMax));
  const pieces: Buffer[] = [];
  let size = 0;
  for await (const piece of opened.body) {
    size += piece.length;
    if (size > bytesMax)
      throw new S3Failure('MaxMessageLengthExceeded', {
        details: { MaxMessageLengthBytes: String(bytesMax) },
      });
    pieces.push(piece);
  }
  const whole = Buffer.concat(pieces);
  if (opened.length !== undefined && opened.length !== size) throw new S3Failure('IncompleteBody');
  const md5 = opened.md5;
  if (md5 !== undefined && createHash('md5').update(whole).digest('hex') !== md5)
    throw new S3Failure('BadDigest');
  return whole;
}

/** Rejects invalid UTF-8 with the document's own error code. */
export function textOf(document: Buffer, name: string, code: S3Code): string {
  try {
    return decodeText(document, name);
  } catch (cause) {
    throw new S3Failure(code, { message: messageOf(cause), cause });
  }
}
