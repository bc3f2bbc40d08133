/** The bytes of an object: a message in a pack if it is small, and otherwise a series of chunks. */
import { type Static, Type } from 'typebox';
import type { ByteRange } from './file-store.ts';
import { damaged, pathOf, type Repository } from './repository.ts';

export const Body = Type.Object({
  file: Type.String(),
  size: Type.Number(),
  /** In a pack: the offset of its message, and the size of the pack. */
  at: Type.Optional(Type.Number()),
  of: Type.Optional(Type.Number()),
});
export type Body = Static<typeof Body>;

export const chunkBytes = 4 * 2 ** 20;

export const chunkFile = (file: string, offset: number): string => `${file}.${offset / chunkBytes}`;

export const chunksOf = (size: number): ByteRange[] =>
  Array.from({ length: Math.ceil(size / chunkBytes) }, (_, index) => ({
    offset: index * chunkBytes,
    length: Math.min(chunkBytes, size - index * chunkBytes),
  }));

export const filesOf = ({ file, size, at }: Body): string[] =>
  at === undefined ? chunksOf(size).map(({ offset }) => chunkFile(file, offset)) : [file];

/** Requests each chunk while the one before it is consumed. */
export async function* readBody(
  repository: Repository,
  body: Body,
  { offset, length }: ByteRange = { offset: 0, length: body.size },
): AsyncGenerator<Buffer, void> {
  const end = offset + length;
  const request = (start: number) => Promise.allSettled([readChunk(repository, body, start)]);
  let start = offset - (offset % chunkBytes);
  for (let next = length > 0 && request(start); next; start += chunkBytes) {
    const [chunk] = await next;
    if (chunk.status === 'rejected') throw chunk.reason;
    next = start + chunkBytes < end && request(start + chunkBytes);
    yield chunk.value.subarray(Math.max(0, offset - start), end - start);
  }
}

export async function readChunk(
  repository: Repository,
  { file, size, at }: Body,
  offset: number,
): Promise<Buffer> {
  const length = Math.min(chunkBytes, size - offset);
  const path = pathOf(at === undefined ? chunkFile(file, offset) : file);
  const bytes = await repository.read(path, at === undefined ? undefined : { offset: at, length });
  if (bytes.length !== length) throw damaged(path, 'has the wrong length');
  return bytes;
}
