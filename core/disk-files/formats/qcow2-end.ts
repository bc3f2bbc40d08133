/** Finds the truncations of a qcow2 file that its list of extents does not show. */
import type { FileHandle } from 'node:fs/promises';
import { constants, inflateRawSync, zstdDecompressSync } from 'node:zlib';

const compressedFlag = 0x40;
const zstdFeature = 8;
const extendedL2Feature = 16;

/** Whether the file, which QEMU has opened, has all its L2 tables and compressed clusters. */
export async function isQcow2Whole(input: FileHandle, fileBytes: number): Promise<boolean> {
  const read = async (at: number, length: number) =>
    (await input.read(Buffer.alloc(length), 0, length, at)).buffer;
  const head = await read(0, 80);
  const clusterBits = head.readUInt32BE(20);
  const clusterBytes = 2 ** clusterBits;
  const features = head.readUInt32BE(4) === 2 ? 0 : head.readUInt8(79);
  // QEMU limits the L1 table to 32 MiB.
  const l1 = await read(Number(head.readBigUInt64BE(40)), head.readUInt32BE(36) * 8);
  let last = { start: 0, end: 0 };
  for (const at of l2Offsets(l1, clusterBytes)) {
    if (at + clusterBytes > fileBytes) return false;
    for (const range of compressedRanges(await read(at, clusterBytes), { clusterBits, features }))
      if (range.start > last.start) last = range;
  }
  if (last.end <= fileBytes) return true;
  if (last.start >= fileBytes) return false;
  // The length is recorded in sectors, and a valid file may end inside the last one.
  return fillsCluster(await read(last.start, fileBytes - last.start), { clusterBits, features });
}

/** Each cluster is listed once, so a crafted table causes at most one pass over the file. */
function l2Offsets(l1: Buffer, clusterBytes: number): Set<number> {
  const offsets = new Set<number>();
  for (let at = 0; at < l1.length; at += 8) {
    // The first byte of an entry has flags, and the others the offset.
    const offset = l1.readUIntBE(at + 1, 6) * 256;
    if (offset >= clusterBytes) offsets.add(offset - (offset % clusterBytes));
  }
  return offsets;
}

interface Layout {
  readonly clusterBits: number;
  /** The lowest byte of the incompatible features. */
  readonly features: number;
}

function* compressedRanges(l2: Buffer, { clusterBits, features }: Layout) {
  const offsetBits = 70 - clusterBits;
  const entryBytes = (features & extendedL2Feature) === 0 ? 8 : 16;
  for (let at = 0; at < l2.length; at += entryBytes) {
    if ((l2.readUInt8(at) & compressedFlag) === 0) continue;
    const entry = BigInt.asUintN(62, l2.readBigUInt64BE(at));
    const start = Number(BigInt.asUintN(offsetBits, entry));
    const sectors = Number(entry >> BigInt(offsetBits)) + 1;
    yield { start, end: start - (start % 512) + sectors * 512 };
  }
}

/** QEMU would append zeros, which usually decompress to wrong data without an error. */
function fillsCluster(data: Buffer, { clusterBits, features }: Layout): boolean {
  const maxOutputLength = 2 ** clusterBits;
  try {
    const cluster =
      (features & zstdFeature) === 0
        ? inflateRawSync(data, { maxOutputLength, finishFlush: constants.Z_SYNC_FLUSH })
        : zstdDecompressSync(data, { maxOutputLength });
    return cluster.length === maxOutputLength;
  } catch (error) {
    // Each error that the data can cause has a code.
    if (error instanceof Error && 'code' in error) return false;
    throw error;
  }
}
