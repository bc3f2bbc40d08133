/**
 * Finds the truncations of a VHDX. QEMU overlooks some truncations, and lists no extents for this
 * format.
 */
import type { FileHandle } from 'node:fs/promises';
import { fileParameters, guid, metadataRegion, regionTableAt, tableBytes } from './vhdx.ts';

const blockTableRegion = '6677c22d23f600429d64115e9bfd4a08';
const fullyPresent = 6;
const mib = 2 ** 20;

/** Whether the file, which QEMU has opened, has its block table and every block in it. */
export async function isVhdxWhole(
  input: FileHandle,
  fileBytes: number,
  diskBytes: number,
): Promise<boolean> {
  const read = async (at: number, length: number) =>
    (await input.read(Buffer.alloc(length), 0, length, at)).buffer;
  const regions = (await read(regionTableAt, tableBytes)).subarray(16);
  const metadataAt = Number(entryOf(regions, metadataRegion).readBigUInt64LE(16));
  const parameters = entryOf((await read(metadataAt, tableBytes)).subarray(32), fileParameters);
  const blockBytes = (await read(metadataAt + parameters.readUInt32LE(16), 4)).readUInt32LE();
  let tableAt = Number(entryOf(regions, blockTableRegion).readBigUInt64LE(16));
  // QEMU opens only disks with 512-byte sectors, whose table has a bitmap entry after every 4 GiB.
  for (let start = 0; start < diskBytes; start += 2 ** 32) {
    const chunkBytes = Math.min(2 ** 32, diskBytes - start);
    const table = await read(tableAt, Math.ceil(chunkBytes / blockBytes) * 8);
    if (Math.max(tableAt + table.length, endOfBlocks(table, blockBytes, chunkBytes)) > fileBytes)
      return false;
    tableAt += table.length + 8;
  }
  return true;
}

function entryOf(entries: Buffer, id: string): Buffer {
  let at = 0;
  while (at < entries.length && guid(entries, at) !== id) at += 32;
  return entries.subarray(at, at + 32);
}

/** The last block needs only the part that lies within the disk. */
function endOfBlocks(table: Buffer, blockBytes: number, chunkBytes: number): number {
  let end = 0;
  for (let block = 0; block * 8 < table.length; block++) {
    if ((table.readUInt8(block * 8) & 7) !== fullyPresent) continue;
    const offset = Number(table.readBigUInt64LE(block * 8) >> 20n) * mib;
    end = Math.max(end, offset + Math.min(blockBytes, chunkBytes - block * blockBytes));
  }
  return end;
}
