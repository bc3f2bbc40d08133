/**
 * VMware's single-file VMDK: `monolithicSparse` and `streamOptimized`. Every extent must be this
 * file's own sparse extent, because a tool would open any other file that the descriptor lists.
 */
import type { Checker } from './checker.ts';
import {
  checkedSize,
  fieldText,
  type Inspection,
  type InspectionLimits,
  refuse,
  refuseDependent,
} from './inspection.ts';
import { Regions } from './regions.ts';

export const vmdkMagic = 'KDMV';
const vmdkText = '# Disk DescriptorFile';

const sector = 512;
const descriptorBytesMax = 64 * 1024;
const allowedTypes = ['monolithicSparse', 'streamOptimized'];

export function vmdkChecker(limits: InspectionLimits): Checker {
  const regions = new Regions();
  regions.capture('head', 0, sector);
  let retained: Buffer | undefined;
  return {
    feed: (chunk) => {
      // The descriptor closely follows the header, so it may begin in the first chunk.
      retained ??= chunk;
      regions.feed(chunk);
      if (isVmdkText(regions.soFar('head')))
        throw refuseDependent('vmdk', 'it is only a descriptor, and its extents are other files');
      const head = regions.find('head');
      if (head === undefined || regions.has('descriptor')) return;
      const { at, length } = descriptorOf(head);
      if (at < regions.position && retained.length < regions.position)
        throw refuse('vmdk', 'its descriptor has an invalid offset');
      regions.capture('descriptor', at, length, retained);
    },
    finish: (_totalBytes, tail) => {
      const head = regions.find('head');
      const descriptor = regions.find('descriptor');
      if (head === undefined || descriptor === undefined)
        throw refuse('vmdk', 'it ends before its descriptor');
      return checkDisk({ head, descriptor, tail }, limits);
    },
  };
}

export const isVmdkText = (head: Buffer): boolean =>
  head.toString('latin1', 0, vmdkText.length).toLowerCase() === vmdkText.toLowerCase();

function descriptorOf(head: Buffer): { at: number; length: number } {
  const version = head.readUInt32LE(4);
  if (version < 1 || version > 3) throw refuse('vmdk', `version ${version} is not known`);
  const at = head.readBigUInt64LE(28) * BigInt(sector);
  const length = head.readBigUInt64LE(36) * BigInt(sector);
  if (at < BigInt(sector) || at > BigInt(descriptorBytesMax))
    throw refuse('vmdk', 'its descriptor has an invalid offset');
  if (length === 0n || length > BigInt(descriptorBytesMax))
    throw refuse('vmdk', 'its descriptor has an invalid length');
  return { at: Number(at), length: Number(length) };
}

function checkDisk(
  parts: { readonly head: Buffer; readonly descriptor: Buffer; readonly tail: Buffer },
  limits: InspectionLimits,
): Inspection {
  const { head, descriptor, tail } = parts;
  const capacity = head.readBigUInt64LE(12) * BigInt(sector);
  const grains = head.readBigUInt64LE(56);
  const type = checkDescriptor(descriptor, capacity);
  // In a streamed VMDK, the offset of the grain directory is in the footer.
  if (grains === 0xffff_ffff_ffff_ffffn) checkStreamFooter(head, tail);
  return { format: 'vmdk', virtualBytes: checkedSize('vmdk', capacity, limits), detail: type };
}

function checkStreamFooter(head: Buffer, tail: Buffer): void {
  const footer = tail.subarray(-2 * sector, -sector);
  if (footer.length < sector || footer.toString('latin1', 0, 4) !== vmdkMagic)
    throw refuse('vmdk', 'its footer is missing: the file is truncated');
  // Tools read the footer instead of the header, so it must repeat the checked fields.
  if (!footer.subarray(0, 56).equals(head.subarray(0, 56)))
    throw refuse('vmdk', 'its header and footer differ');
}

/** The descriptor is text: `key=value` lines, and extents `RW 131072 SPARSE "name.vmdk"`. */
function checkDescriptor(bytes: Buffer, capacity: bigint): string {
  const text = fieldText(bytes);
  if (!text.startsWith('#')) throw refuse('vmdk', 'its descriptor is damaged');
  const lines = text.split(/\r?\n/).map((line) => line.trim());
  const type = /^createType\s*=\s*"?([A-Za-z]{1,32})"?$/im.exec(lines.join('\n'))?.[1];
  const allowed = allowedTypes.find((known) => known.toLowerCase() === type?.toLowerCase());
  if (allowed === undefined)
    throw refuse(
      'vmdk',
      `its createType ${type ?? 'none'} is not one of ${allowedTypes.join(', ')}`,
    );
  if (/parentFileNameHint/i.test(text)) throw refuseDependent('vmdk', 'it names a parent image');
  const parent = lines.find((line) => /^parentCID\s*=/i.test(line));
  if (parent !== undefined && !/=\s*ffffffff$/i.test(parent))
    throw refuseDependent('vmdk', 'it needs another file as its parent');
  checkExtents(lines, capacity);
  return allowed;
}

function checkExtents(lines: readonly string[], capacity: bigint): void {
  const extents = lines.filter((line) => /^(RW|RDONLY|NOACCESS)\b/i.test(line));
  const [extent, another] = extents;
  if (extent === undefined || another !== undefined)
    throw refuseDependent('vmdk', `it has ${extents.length} extents instead of one`);
  // VMware marks the extent of an exported disk as read-only.
  const match = /^(?:RW|RDONLY)\s+(\d{1,18})\s+SPARSE\s+"([^"]{1,255})"$/i.exec(extent);
  if (match === null) throw refuseDependent('vmdk', 'its extent is in another file');
  // Tools treat the name as a path, so it must have no folder part.
  if (/[/\\:]|^\.\.?$/.test(match[2] ?? ''))
    throw refuseDependent('vmdk', 'its extent is in another file');
  if (BigInt(match[1] ?? 0) * BigInt(sector) !== capacity)
    throw refuse('vmdk', 'its extent and its header have different sizes');
}
