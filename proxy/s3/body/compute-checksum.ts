/** Computes the checksum of a body that has no declared one. */
import type { Fields } from '#objects';
import {
  type ChecksumAlgorithm,
  type RunningChecksum,
  startChecksum,
} from './checksum-algorithms.ts';

export interface ChecksummedBody {
  readonly body: AsyncIterable<Buffer>;
  /** Valid after the body's end; empty without an algorithm. */
  checksums(): Fields;
}

export async function computeChecksum(
  body: AsyncIterable<Buffer>,
  algorithm: ChecksumAlgorithm | undefined,
): Promise<ChecksummedBody> {
  if (algorithm === undefined) return { body, checksums: () => ({}) };
  const running = await startChecksum(algorithm);
  return {
    body: passing(body, running),
    checksums: () => ({ [algorithm]: running.digest().toString('base64') }),
  };
}

/** For an algorithm that is known only when the body is first read. */
export function computeChecksumLazily(
  body: AsyncIterable<Buffer>,
  requested: () => ChecksumAlgorithm | undefined,
): ChecksummedBody {
  let summed: ChecksummedBody | undefined;
  const opening = async function* () {
    summed = await computeChecksum(body, requested());
    yield* summed.body;
  };
  return { body: opening(), checksums: () => summed?.checksums() ?? {} };
}

async function* passing(
  body: AsyncIterable<Buffer>,
  running: RunningChecksum,
): AsyncGenerator<Buffer, void, undefined> {
  for await (const piece of body) {
    running.update(piece);
    yield piece;
  }
}
