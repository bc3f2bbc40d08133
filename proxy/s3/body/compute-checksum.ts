/** Computes the checksum of a body that has no declared checksum. */
import type { BodySource, Fields } from '#objects';
import {
  type ChecksumAlgorithm,
  type RunningChecksum,
  startChecksum,
} from './checksum-algorithms.ts';

export interface ChecksummedBody {
  readonly body: BodySource;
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
  source: BodySource,
  requested: () => ChecksumAlgorithm | undefined,
): ChecksummedBody {
  let started: { readonly name: string; readonly running: RunningChecksum } | undefined;
  const start = async (): Promise<RunningChecksum | undefined> => {
    const name = requested();
    if (name !== undefined) started ??= { name, running: await startChecksum(name) };
    return started?.running;
  };
  const body: BodySource = {
    async *[Symbol.asyncIterator]() {
      const running = await start();
      yield* running === undefined ? source : passing(source, running);
    },
    abandon: () => source.abandon?.(),
  };
  const { nextChunk } = source;
  if (nextChunk !== undefined)
    body.nextChunk = async (sizeOf) => {
      const running = started?.running ?? (await start());
      const chunk = await nextChunk.call(source, sizeOf);
      if (chunk !== undefined) running?.update(chunk);
      return chunk;
    };
  const checksums = () =>
    started && { [started.name]: started.running.digest().toString('base64') };
  return { body, checksums: () => checksums() ?? {} };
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
