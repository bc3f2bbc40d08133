/** Finds the truncations of a VMDK whose tables follow its data, as in VMware's exports. */
import type { FileHandle } from 'node:fs/promises';

const sector = 512;

/** Whether the file, which QEMU has opened, has its grain directory and all its grain tables. */
export async function isVmdkWhole(input: FileHandle, fileBytes: number): Promise<boolean> {
  const { buffer: head } = await input.read(Buffer.alloc(sector), 0, sector, 0);
  // The offset of the directory is in the footer, which the inspector has found.
  if (head.readBigInt64LE(56) === -1n) return true;
  const grainsPerTable = head.readUInt32LE(44);
  const grains = Number(head.readBigUInt64LE(12)) / Number(head.readBigUInt64LE(20));
  const start = Number(head.readBigUInt64LE(56)) * sector;
  const end = start + Math.ceil(grains / grainsPerTable) * 4;
  if (end > fileBytes) return false;
  const entries = Buffer.alloc(2 ** 16);
  for (let from = start; from < end; from += entries.length) {
    const { bytesRead } = await input.read(entries, 0, Math.min(entries.length, end - from), from);
    for (let at = 0; at < bytesRead; at += 4)
      if (entries.readUInt32LE(at) * sector + grainsPerTable * 4 > fileBytes) return false;
  }
  return true;
}
