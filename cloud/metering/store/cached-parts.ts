/** Caches the parts that one query reads, since each read crosses a thread and a process. */
import { LRUCache } from 'lru-cache';
import type { PartSource } from './measure-reader.ts';

const cachedBytesMax = 8 * 2 ** 20;
const entryBytes = 256;

type Listed = Awaited<ReturnType<PartSource['listParts']>>;
type Part = NonNullable<Awaited<ReturnType<PartSource['readPart']>>>;

export function cachedParts(source: PartSource): PartSource {
  const listings = new LRUCache<string, Listed>({
    maxSize: cachedBytesMax,
    sizeCalculation: ({ sorts }) => entryBytes * (1 + sorts.length),
  });
  const parts = new LRUCache<string, Part>({
    maxSize: cachedBytesMax,
    sizeCalculation: ({ meta, body }) =>
      entryBytes + Math.max(meta.buffer.byteLength, body.buffer.byteLength),
  });
  return {
    async listParts(group, listing) {
      const key = JSON.stringify([group, listing]);
      const listed = listings.get(key) ?? (await source.listParts(group, listing));
      listings.set(key, listed);
      return listed;
    },
    async readPart(group, sort) {
      const key = JSON.stringify([group, sort]);
      const part = parts.get(key) ?? (await source.readPart(group, sort));
      parts.set(key, part);
      return part;
    },
  };
}
