/** Compresses the cold data that the cleaner moves, per cache block (see DESIGN.md). */
import { promisify } from 'node:util';
import { zstdCompress, zstdDecompressSync } from 'node:zlib';
import { corruptFormat } from '../encoding.ts';
import { type EntryList, holdsData, isMoved } from '../map/entries.ts';
import { cacheBlockBytes, sectorBytes } from '../units.ts';

/** Injectable, so that tests can avoid the thread pool. */
export type Compress = (block: Buffer) => Promise<Buffer>;

const compressInPool = promisify(zstdCompress);

/** Each chunk of output costs a round trip to the thread pool. */
export const zstd: Compress = (block) => compressInPool(block, { chunkSize: block.length + 1024 });

const shareMax = 7 / 8;
/** The shortest input that XTS can encrypt. */
const packedBytesMin = 16;
const samplePieces = 4;
const samplePieceBytes = cacheBlockBytes / 64;

/** For each cache block, whether it holds only moved data. */
export function findColdBlocks(entries: EntryList, dataBytes: number): boolean[] {
  const cold = new Array<boolean>(Math.ceil(dataBytes / cacheBlockBytes)).fill(true);
  let from = 0;
  for (let at = 0; at < entries.count; at++) {
    if (!holdsData(entries.kind(at))) continue;
    const until = from + entries.sectors(at) * sectorBytes;
    if (!isMoved(entries.kind(at)))
      cold.fill(false, Math.floor(from / cacheBlockBytes), Math.ceil(until / cacheBlockBytes));
    from = until;
  }
  return cold;
}

/** Returns the blocks in stored form. A block of unchanged length is not compressed. */
export async function compressBlocks(
  blocks: readonly Buffer[],
  cold: readonly boolean[],
  compress: Compress,
): Promise<Buffer[]> {
  const stored: Buffer[] = [];
  for (const [at, block] of blocks.entries())
    stored.push(cold[at] === true ? await compressBlock(block, compress) : block);
  return stored;
}

async function compressBlock(block: Buffer, compress: Compress): Promise<Buffer> {
  if (block.length === cacheBlockBytes) {
    const sample = sampleOf(block);
    if (!pays(await compress(sample), sample)) return block;
  }
  const packed = await compress(block);
  return pays(packed, block) && packed.length >= packedBytesMin ? packed : block;
}

function pays(packed: Buffer, plain: Buffer): boolean {
  return packed.length <= plain.length * shareMax;
}

/** Samples several offsets, since one half of a block may be full and the other empty. */
function sampleOf(block: Buffer): Buffer {
  const apart = block.length / samplePieces;
  const pieces = Array.from({ length: samplePieces }, (_, index) => {
    const from = index * apart + (apart - samplePieceBytes) / 2;
    return block.subarray(from, from + samplePieceBytes);
  });
  return Buffer.concat(pieces);
}

/** The checksum was verified already, so a failure here means invalid stored data. */
export function decompressBlock(packed: Buffer, dataBytes: number): Buffer {
  try {
    const block = zstdDecompressSync(packed, { maxOutputLength: dataBytes });
    if (block.length === dataBytes) return block;
  } catch (error) {
    throw corruptFormat('packed-line', { why: String(error) });
  }
  throw corruptFormat('packed-line-length');
}
