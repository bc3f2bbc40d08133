/** The bytes of an object: a message in a pack if it is small, and otherwise a series of chunks. */
import { type Static, Type } from 'typebox';
import { type Failure, inParallel, type MemoryBudget, readAhead } from '#common';
import type { ByteRange } from './file-store.ts';
import { damaged, pathOf, type Repository, unlessDamaged } from './repository.ts';

export const Body = Type.Object({
  file: Type.String(),
  size: Type.Number(),
  /** For a body in a pack: the offset of its message, and the size of the pack. */
  at: Type.Optional(Type.Number()),
  of: Type.Optional(Type.Number()),
});
export type Body = Static<typeof Body>;

export interface BodyReading extends Partial<ByteRange> {
  readonly memory?: MemoryBudget | undefined;
  /** Runs each request, and may repeat it. */
  readonly attempt?: (<T>(read: () => Promise<T>) => Promise<T>) | undefined;
}

export const chunkBytes = 4 * 2 ** 20;
const inFlightMax = 4;

export const chunkFile = (file: string, offset: number): string => `${file}.${offset / chunkBytes}`;

export const chunksOf = (size: number): ByteRange[] =>
  Array.from({ length: Math.ceil(size / chunkBytes) }, (_, index) => ({
    offset: index * chunkBytes,
    length: Math.min(chunkBytes, size - index * chunkBytes),
  }));

/** Requests the next chunks while one is consumed. */
export function readBody(
  repository: Repository,
  body: Body,
  { offset = 0, length = body.size, memory, attempt = (read) => read() }: BodyReading = {},
): AsyncGenerator<Buffer, void> {
  const end = offset + length;
  function* starts() {
    for (let start = offset - (offset % chunkBytes); length > 0 && start < end; start += chunkBytes)
      yield start;
  }
  return readAhead(starts(), { inFlightMax, memory, bytesOf: () => chunkBytes }, async (start) => {
    const chunk = await attempt(() => readChunk(repository, body, start));
    return chunk.subarray(Math.max(0, offset - start), end - start);
  });
}

/** The bytes or the damage of those bodies that are in packs, with one request for each pack. */
export async function readPacked(
  repository: Repository,
  bodies: readonly Body[],
): Promise<Map<Body, Buffer | Failure>> {
  const found = new Map<Body, Buffer | Failure>();
  const rangeOf = ({ at = 0, size }: Body) => ({ offset: at, length: size });
  const packed = bodies.filter(({ at }) => at !== undefined);
  const packs = [...Map.groupBy(packed, ({ file }) => pathOf(file))];
  await inParallel(packs, inFlightMax, async ([path, own]) => {
    const reading = repository.readMessages(path, own.map(rangeOf));
    for (const body of own) {
      const opening = reading.then((open) => void found.set(body, open(rangeOf(body))));
      await unlessDamaged(opening, (damage) => found.set(body, damage));
    }
  });
  return found;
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
