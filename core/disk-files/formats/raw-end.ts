/** A raw disk has no header, but its content often states how long the disk must be. */
import { Failure } from '#common';
import { descriptorAt, isoMagic } from './iso.ts';

const sectorBytes = 512;
const protectiveType = 0xee;

/** `head` is the start of the disk, as far as the inspector buffers it. */
export function refuseTruncatedDisk(head: Buffer, sizeBytes: number): void {
  const [part, endBytes] = statedEnd(head);
  if (endBytes <= sizeBytes) return;
  const reason = `The disk is truncated: it has ${sizeBytes} bytes, and its ${part} needs ${endBytes}. Copy or download it again. If it was shortened on purpose, extend the uncompressed disk with: truncate -s ${endBytes} FILE`;
  throw new Failure('invalid', 'image-refused', reason, { facts: { reason }, worded: true });
}

function statedEnd(head: Buffer): [part: string, endBytes: number] {
  // The partition of a hybrid ISO may cover padding that its file lacks.
  if (hasText(head, descriptorAt + 1, isoMagic) && head.length >= descriptorAt + 84)
    return ['ISO file system', head.readUInt32LE(descriptorAt + 80) * 2048];
  const ends = mbrEntries(head).map((entry) =>
    entry[4] === protectiveType
      ? gptEnd(head)
      : (entry.readUInt32LE(8) + entry.readUInt32LE(12)) * sectorBytes,
  );
  return ends.length > 0 ? ['partition table', Math.max(...ends)] : ['file system', extEnd(head)];
}

/** The entries in use. */
function mbrEntries(head: Buffer): Buffer[] {
  // Linux kernels and the boot sectors of FAT and NTFS have the signature too, but no table.
  if (!hasText(head, 510, '\x55\xaa') || hasText(head, 514, 'HdrS')) return [];
  const entries = [446, 462, 478, 494].map((at) => head.subarray(at, at + 16));
  if (entries.some(([status]) => status !== 0 && status !== 0x80)) return [];
  return entries.filter((entry) => entry[4] !== 0 && entry.readUInt32LE(12) > 0);
}

/** Images are often cut behind their last partition, which loses only the table's backup. */
function gptEnd(head: Buffer): number {
  const block = [sectorBytes, 4096].find((at) => hasText(head, at, 'EFI PART'));
  if (block === undefined || head.length < block + 92) return 0;
  const uint64At = (at: number) => Number(head.readBigUInt64LE(at));
  const first = uint64At(block + 72) * block;
  const entryBytes = head.readUInt32LE(block + 84);
  const tableEnd = first + head.readUInt32LE(block + 80) * entryBytes;
  if (entryBytes < 128 || tableEnd > head.length) return (uint64At(block + 32) + 1) * block;
  let end = 0;
  for (let at = first; at < tableEnd; at += entryBytes)
    if (uint64At(at) !== 0) end = Math.max(end, (uint64At(at + 40) + 1) * block);
  return end;
}

/** ext2, ext3 and ext4. */
function extEnd(head: Buffer): number {
  const superblock = head.subarray(1024, 2048);
  if (superblock.length < 1024 || superblock.readUInt16LE(56) !== 0xef53) return 0;
  const shift = superblock.readUInt32LE(24);
  if (shift > 6) return 0;
  const has64Bits = (superblock.readUInt32LE(96) & 0x80) !== 0;
  const high = has64Bits ? superblock.readUInt32LE(336) : 0;
  return (high * 2 ** 32 + superblock.readUInt32LE(4)) * (1024 << shift);
}

const hasText = (head: Buffer, at: number, text: string): boolean =>
  head.toString('latin1', at, at + text.length) === text;
