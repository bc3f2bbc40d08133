/**
 * Compares a window of a primary's pin with the same window of its secondary. The primary sends one
 * digest for the window. Only if that digest differs does the secondary answer with the digests of
 * its chunks.
 */
import { createHash } from 'node:crypto';
import { Failure, isFailure } from '#common';
import type { MirrorRow } from '../tables.ts';
import type { ChunkDigests, MirrorLink, WindowDigest } from './mirror-link.ts';

export interface WindowDifferences {
  readonly end: number;
  /** The offsets of the chunks that differ, ascending. */
  readonly chunks: readonly number[];
}

/** The end of the last window. After a rollback, the secondary may be the larger volume. */
export const endOfVolume = Number.MAX_SAFE_INTEGER;

export async function compareWindow(
  link: MirrorLink,
  { id, peer }: MirrorRow,
  { ownPin, peerPin, offset }: { ownPin: string; peerPin: string; offset: number },
): Promise<WindowDifferences> {
  const own = await link.engine.digests(id, { snapshot: ownPin, offset, end: endOfVolume });
  if (own.damaged.length > 0)
    throw new Failure(
      'corrupt',
      'mirror-damaged',
      `Volume ${id} cannot be read at offset ${own.damaged[0]}, so its mirror cannot be verified. Check the devices with pileus doctor`,
    );
  const window = { id, pin: peerPin, offset, end: own.end, digest: digestOf(own) };
  const other = await link.peer(peer, false).compare(window);
  if (other === undefined) return { end: own.end, chunks: [] };
  const [mine, theirs] = [byOffset(own), byOffset(other)];
  const chunks = [...new Set([...own.chunks, ...other.chunks, ...other.damaged])]
    .filter((at) => at < other.end)
    .filter((at) => !mine.has(at) || mine.get(at) !== theirs.get(at));
  return { end: other.end, chunks: chunks.sort((one, next) => one - next) };
}

/** The secondary's side. */
export async function answerWindow(
  link: MirrorLink,
  { id, pin, offset, end, digest }: WindowDigest,
): Promise<ChunkDigests | undefined> {
  try {
    const own = await link.engine.digests(id, { snapshot: pin, offset, end });
    return digestOf(own) === digest ? undefined : own;
  } catch (error) {
    if (!isFailure(error, 'corrupt')) throw error;
    throw new Failure(
      'corrupt',
      'mirror-damaged',
      `The mirror in region ${(await link.view()).self} is too damaged to open. To have it copied again, run there: pileus volume delete ${id} --cascade --now`,
      { cause: error },
    );
  }
}

const digestOf = ({ end, chunks, damaged, digests }: ChunkDigests): string =>
  createHash('sha256')
    .update(JSON.stringify([end, chunks, damaged]))
    .update(digests)
    .digest('hex');

function byOffset({ chunks, digests }: ChunkDigests): Map<number, string> {
  const size = digests.length / chunks.length;
  return new Map(
    chunks.map((offset, at) => [offset, digests.toString('hex', at * size, (at + 1) * size)]),
  );
}
