/**
 * qcow2, versions 2 and 3 (QEMU's docs/interop/qcow2.txt). Rejected are backing files, external
 * data files, encryption, unknown feature bits and tables outside the file.
 */
import type { Checker } from './checker.ts';
import { checkedSize, type InspectionLimits, refuse, refuseDependent } from './inspection.ts';
import { Regions } from './regions.ts';

export const qcow2Magic = 0x514649fb;

const headBytes = 104;
// Dirty (1), corrupt (2), external data (4), compression type (8), extended L2 (16).
const knownIncompatible = 0b1_1111n;
const externalData = 4n;
const corrupt = 2n;
const extensionsBytes = 64 * 1024;

interface Header {
  readonly virtualBytes: number;
  readonly headerBytes: number;
}

export function qcow2Checker(limits: InspectionLimits): Checker {
  const regions = new Regions();
  regions.capture('head', 0, headBytes);
  regions.capture('extensions', 0, extensionsBytes);
  return {
    feed: (chunk) => regions.feed(chunk),
    finish: (totalBytes) => {
      const head = regions.find('head');
      if (head === undefined) throw refuse('qcow2', 'its header is truncated');
      const header = checkHeader(head, totalBytes, limits);
      checkExtensions(regions.soFar('extensions'), header);
      return { format: 'qcow2', virtualBytes: header.virtualBytes };
    },
  };
}

function checkHeader(head: Buffer, totalBytes: number, limits: InspectionLimits): Header {
  const version = head.readUInt32BE(4);
  if (version !== 2 && version !== 3) throw refuse('qcow2', `version ${version} is not known`);
  if (head.readBigUInt64BE(8) !== 0n || head.readUInt32BE(16) !== 0)
    throw refuseDependent('qcow2', 'it names a backing file');
  const clusterBits = head.readUInt32BE(20);
  if (clusterBits < 9 || clusterBits > 21)
    throw refuse('qcow2', `clusters of 2^${clusterBits} bytes are not allowed`);
  if (head.readUInt32BE(32) !== 0) throw refuse('qcow2', 'it is encrypted');
  if (version === 3) checkFeatures(head);
  const virtualBytes = checkedSize('qcow2', head.readBigUInt64BE(24), limits);
  checkTables(head, { totalBytes, clusterBits, virtualBytes });
  const headerBytes = version === 3 ? head.readUInt32BE(100) : 72;
  if (headerBytes < 72 || headerBytes > 4096 || headerBytes % 8 !== 0)
    throw refuse('qcow2', 'its header has an invalid length');
  return { virtualBytes, headerBytes };
}

function checkFeatures(head: Buffer): void {
  const features = head.readBigUInt64BE(72);
  if ((features & externalData) !== 0n)
    throw refuseDependent('qcow2', 'it keeps its data in another file');
  if ((features & corrupt) !== 0n) throw refuse('qcow2', 'it is marked as corrupt');
  if ((features & ~knownIncompatible) !== 0n) throw refuse('qcow2', 'it uses unknown features');
}

function checkTables(
  head: Buffer,
  {
    totalBytes,
    clusterBits,
    virtualBytes,
  }: { totalBytes: number; clusterBits: number; virtualBytes: number },
): void {
  const entries = head.readUInt32BE(36);
  const perEntry = 2 ** (clusterBits - 3 + clusterBits);
  if (entries < Math.ceil(virtualBytes / perEntry) || entries > 4 * 1024 * 1024)
    throw refuse('qcow2', 'its L1 table has an invalid length');
  const inside = (offset: bigint, bytes: number) => offset + BigInt(bytes) <= BigInt(totalBytes);
  if (!inside(head.readBigUInt64BE(40), entries * 8))
    throw refuse('qcow2', 'its L1 table is beyond the end of the file');
  if (!inside(head.readBigUInt64BE(48), 2 ** clusterBits))
    throw refuse('qcow2', 'its refcount table is beyond the end of the file');
}

const dataFileName = 0x44415441;
const backingFormat = 0xe2792aca;
const endOfExtensions = 0;

/** Header extensions can refer to other files too. */
function checkExtensions(first: Buffer, { headerBytes }: Header): void {
  for (let at = headerBytes, count = 0; at + 8 <= first.length; count++) {
    const type = first.readUInt32BE(at);
    const length = first.readUInt32BE(at + 4);
    if (type === endOfExtensions) return;
    if (type === dataFileName) throw refuseDependent('qcow2', 'it names an external data file');
    if (type === backingFormat)
      throw refuseDependent('qcow2', 'it names the format of a backing file');
    if (count > 64 || length > first.length)
      throw refuse('qcow2', 'its header extensions are not terminated');
    at += 8 + Math.ceil(length / 8) * 8;
  }
}
