/** The blobs to which the row of a part refers. */
import type { Buffer } from 'node:buffer';
import { JsonRow } from '../rows/json-row.ts';
import type { BodyBlob } from '../rows/object-row.ts';

/** An earlier release must not take the frames of a part for its bytes. */
export const compressedPartVersion = 2;

export function partBlobs(meta: Buffer): readonly BodyBlob[] {
  const values = new JsonRow('p', meta, compressedPartVersion);
  const soleIn = values.has('soleIn') ? values.number('soleIn') : undefined;
  const stored = new Map(values.has('stored') ? values.pairs('stored') : []);
  return values.pairs('blobs').map(([id, length]) => {
    const storedLength = stored.get(id);
    return { id, length, soleIn, ...(storedLength !== undefined && { storedLength }) };
  });
}
