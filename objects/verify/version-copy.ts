/** What the repair of a lost version needs from the places that may have a copy of it. */
import { Buffer } from 'node:buffer';
import { hash } from 'node:crypto';
import { Failure, giveBack } from '#common';
import type { Container } from '../containers/container-service.ts';
import { ivsOf } from '../encryption/object-encryption.ts';
import type { ObjectInfo } from '../object-service.ts';

export interface VersionCopy {
  /** `read` returns what a GET returns. Otherwise an encrypted body stays encrypted. */
  readonly isDecrypted?: boolean;
  /** Fails as `corrupt` if the copy is damaged too. */
  read(offset: number, length: number): AsyncIterable<Buffer>;
}

export interface CopyPlace<Copy = VersionCopy> {
  /** The place's name, as in "repaired from region oslo". */
  readonly name: string;
  /** Fails if the place cannot tell what it has. */
  copies(): AsyncIterable<Copy>;
}

/** Lists places without asking them. A source lives for one round of repairs, and may cache. */
export type CopySource = (container: Container, info: ObjectInfo) => Promise<readonly CopyPlace[]>;

/** Equal for the copies of a version whose stored bytes are equal, in any region or backup. */
export const bodyTagOf = ({ size, etag, system }: ObjectInfo): string =>
  hash('sha256', JSON.stringify([size, etag, ivsOf(system)]), 'base64url');

/** Copies lent chunks into one buffer, and fails unless they have exactly that length. */
export async function gatherRange(chunks: AsyncIterable<Buffer>, length: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(length);
  let taken = 0;
  for await (const chunk of chunks) {
    if (taken < length) chunk.copy(bytes, taken);
    taken += chunk.length;
    giveBack(chunk);
  }
  if (taken === length) return bytes;
  const message = `A read of ${length} bytes returned ${taken}. Run \`pileus verify\``;
  throw new Failure('corrupt', 'blob-corrupt', message);
}
