/** Recognizes files that are neither a supported disk format nor a raw disk. */

export type Compression = 'gzip' | 'xz' | 'zstd';

/** The length of the longest signature of a compression. */
export const compressionBytes = 6;

/** Matched against the first bytes in hexadecimal. pzstd begins with a skippable frame. */
const compressions: readonly (readonly [Compression, RegExp])[] = [
  ['gzip', /^1f8b08/],
  ['xz', /^fd377a585a00/],
  ['zstd', /^(28b52ffd|5.2a4d18)/],
];

const signatures: readonly (readonly [name: string, at: number, bytes: string])[] = [
  ['QED', 0, 'QED\0'],
  ['Parallels', 0, 'WithoutFreeSpace'],
  ['Parallels', 0, 'WithouFreSpacExt'],
  ['VMFS sparse', 0, 'COWD'],
  ['Bochs', 0, 'Bochs Virtual HD'],
  ['cloop', 0, '#!/bin/sh\n#V2.0 Format'],
  ['Proxmox backup', 0, 'VMA\0'],
  ['Android sparse', 0, '\x3a\xff\x26\xed'],
  ['WIM', 0, 'MSWIM\0'],
  ['zip', 0, 'PK\x03\x04'],
  ['7z', 0, '7z\xbc\xaf\x27\x1c'],
  ['RAR', 0, 'Rar!\x1a\x07'],
  ['bzip2', 4, '1AY&SY'],
  ['LZ4', 0, '\x04\x22\x4d\x18'],
  ['lzop', 0, '\x89LZO\0'],
  ['tar', 257, 'ustar'],
];

/** Object stores report errors in XML, and the body of a redirect may begin with any element. */
const markup = /^\uFEFF?\s*<(!doctype|!--|\?xml|html|[a-z][\w:-]*[\s/>][\s\P{Cc}]*$)/iu;

export function compressionOf(head: Buffer): Compression | undefined {
  const hex = head.toString('hex', 0, compressionBytes);
  return compressions.find(([, signature]) => signature.test(hex))?.[0];
}

/** A name for messages, or undefined if nothing speaks against a raw disk. */
export function foreignFormatOf(head: Buffer): string | undefined {
  if (markup.test(head.toString('utf8', 0, 4096))) return 'HTML or XML';
  const isAt = (at: number, bytes: string) =>
    head.toString('latin1', at, at + bytes.length) === bytes;
  return compressionOf(head) ?? signatures.find(([, at, bytes]) => isAt(at, bytes))?.[0];
}
