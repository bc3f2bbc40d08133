/**
 * Detects and checks a stream's format and virtual size. It ignores names and declared formats.
 *
 *  1. The first 34 KiB are buffered and matched against all formats. A file that matches two
 *     formats is rejected, because another program might choose the other format.
 *  2. The format's checker sees every byte, and retains only the regions that it needs.
 *  3. At the end the checker gets the last bytes, where some formats have a footer.
 */
import type { Checker } from './checker.ts';
import { compressionOf, foreignFormatOf } from './foreign.ts';
import {
  type ContentFormat,
  type Inspection,
  type InspectionLimits,
  notADisk,
  refuse,
} from './inspection.ts';
import { descriptorAt, isoChecker, isoMagic } from './iso.ts';
import { OvaChecker } from './ova.ts';
import { inspectOvf } from './ovf.ts';
import { qcow2Checker, qcow2Magic } from './qcow2.ts';
import { refuseTruncatedDisk } from './raw-end.ts';
import { Regions } from './regions.ts';
import { findFirstMember } from './tar-header.ts';
import { vdiChecker, vdiSignature } from './vdi.ts';
import { fixedVhd, vhdChecker, vhdCookie } from './vhd.ts';
import { vhdxChecker, vhdxSignature } from './vhdx.ts';
import { isVmdkText, vmdkChecker, vmdkMagic } from './vmdk.ts';

export const headBytes = descriptorAt + 2048;
const tailBytes = 2048;
const ovfBytesMax = 1024 * 1024;

export async function inspect(
  bytes: AsyncIterable<Buffer>,
  limits: InspectionLimits,
): Promise<Inspection> {
  const inspector = new ImageInspector(limits);
  for await (const chunk of bytes) inspector.feed(chunk);
  return inspector.finish();
}

export class ImageInspector {
  private readonly limits: InspectionLimits;
  private head: Buffer[] = [];
  private headLength = 0;
  private checker: Checker | undefined;
  private tail = Buffer.alloc(0);
  private total = 0;

  constructor(limits: InspectionLimits) {
    this.limits = limits;
  }

  /**
   * Throws `invalid` as early as possible. Copies the bytes that it retains, as `chunk` may be
   * reused.
   */
  feed(chunk: Buffer): void {
    this.total += chunk.length;
    this.keepTail(chunk);
    if (this.checker !== undefined) {
      this.checker.feed(chunk);
      return;
    }
    this.head.push(Buffer.from(chunk));
    this.headLength += chunk.length;
    if (this.headLength >= headBytes) this.choose();
  }

  finish(): Inspection {
    if (this.checker === undefined) this.choose();
    const checker = this.checker ?? rawChecker(this.limits);
    return checker.finish(this.total, this.tail);
  }

  private choose(): void {
    const head = Buffer.concat(this.head);
    this.head = [];
    const [format, another] = formatsOf(head);
    if (another !== undefined)
      throw refuse('file', `it has the signatures of both ${format} and ${another}`);
    const foreign = foreignFormatOf(head);
    // QED can refer to other files too, and is not in use for images.
    if (foreign === 'QED') throw refuse('file', 'QED images are not supported');
    if (format === undefined && foreign !== undefined && this.limits.isUndeclared === true)
      throw notADisk(foreign);
    const isContainer =
      format === undefined && this.limits.containerFormat === 'docker' && isArchive(head);
    this.checker = checkerOf(isContainer ? 'container' : format, this.limits);
    this.checker.feed(head);
  }

  private keepTail(chunk: Buffer): void {
    this.tail =
      chunk.length >= tailBytes
        ? Buffer.from(chunk.subarray(-tailBytes))
        : Buffer.concat([this.tail, chunk]).subarray(-tailBytes);
  }
}

/**
 * The formats whose signature is in the header. A fixed VHD has no signature there: see
 * `rawChecker`.
 */
export function formatsOf(head: Buffer): ContentFormat[] {
  const starts = (text: string, at = 0) => head.toString('latin1', at, at + text.length) === text;
  const uint32At = (at: number) => (head.length >= at + 4 ? head.readUInt32BE(at) : 0);
  const formats: ContentFormat[] = [];
  if (uint32At(0) === qcow2Magic) formats.push('qcow2');
  if (starts(vmdkMagic) || isVmdkText(head)) formats.push('vmdk');
  if (starts(vhdxSignature)) formats.push('vhdx');
  if (starts(vhdCookie)) formats.push('vhd');
  if (head.length >= 0x44 && head.readUInt32LE(0x40) === vdiSignature) formats.push('vdi');
  if (starts('LUKS\xba\xbe')) formats.push('luks');
  if (starts(isoMagic, descriptorAt + 1)) formats.push('iso');
  if (isOva(head)) formats.push('ova');
  else if (
    /^\uFEFF?\s*(<\?xml[^>]*>\s*)?(<!--.*?-->\s*)*<(\w+:)?Envelope[\s>]/s.test(
      head.toString('utf8', 0, 4096),
    )
  )
    formats.push('ovf');
  return formats;
}

/** An OVA is a tar file whose first member is an OVF description. Other tar files are raw. */
const isOva = (head: Buffer): boolean => /\.ovf$/i.test(findFirstMember(head) ?? '');

/** tar, gzip, xz or zstd. */
const isArchive = (head: Buffer): boolean =>
  foreignFormatOf(head) === 'tar' || compressionOf(head) !== undefined;

function checkerOf(format: ContentFormat | undefined, limits: InspectionLimits): Checker {
  switch (format) {
    case 'qcow2':
      return qcow2Checker(limits);
    case 'vmdk':
      return vmdkChecker(limits);
    case 'vhdx':
      return vhdxChecker(limits);
    case 'vhd':
      return vhdChecker(limits);
    case 'vdi':
      return vdiChecker(limits);
    case 'iso':
      return isoChecker(limits);
    case 'ova':
      return new OvaChecker(limits);
    case 'ovf':
      return ovfChecker(limits);
    case 'container':
      return { feed: () => {}, finish: (virtualBytes) => ({ format, virtualBytes }) };
    case 'luks':
      throw refuse('luks', 'encrypted images are not supported');
    default:
      return rawChecker(limits);
  }
}

function ovfChecker(limits: InspectionLimits): Checker {
  const retained: Buffer[] = [];
  let length = 0;
  return {
    feed: (chunk) => {
      length += chunk.length;
      if (length > ovfBytesMax) throw refuse('ovf', 'its OVF descriptor is too large');
      retained.push(Buffer.from(chunk));
    },
    finish: () => inspectOvf(Buffer.concat(retained), limits),
  };
}

function rawChecker(limits: InspectionLimits): Checker {
  const regions = new Regions();
  regions.capture('head', 0, headBytes);
  return {
    feed: (chunk) => regions.feed(chunk),
    finish: (totalBytes, tail) => {
      const vhd = fixedVhd(tail, totalBytes, limits);
      if (vhd !== undefined) return vhd;
      if (totalBytes > limits.virtualBytesMax) throw refuse('raw', 'it is too large');
      refuseTruncatedDisk(regions.soFar('head'), totalBytes);
      return { format: 'raw', virtualBytes: totalBytes };
    },
  };
}
