/** Hyper-V's VHDX (MS-VHDX): a region table at 192 KiB locates the metadata with the size. */
import type { Checker } from './checker.ts';
import { checkedSize, type InspectionLimits, refuse, refuseDependent } from './inspection.ts';
import { Regions } from './regions.ts';

export const vhdxSignature = 'vhdxfile';
export const regionTableAt = 192 * 1024;
export const tableBytes = 64 * 1024;
export const metadataRegion = '06a27c8b90479a4bb8fe575f050f886e';
const sizeItem = '2442a52f1bcd7648b2115dbed83bf4b8';
export const fileParameters = '3767a1ca36fa434db3b633f0aa44e76b';
const parentLocator = '2d5fd3a80bb34d45abf7d3d84834ab0c';

export function vhdxChecker(limits: InspectionLimits): Checker {
  const regions = new Regions();
  regions.capture('regions', regionTableAt, tableBytes);
  return {
    feed: (chunk) => {
      regions.feed(chunk);
      const table = regions.find('regions');
      if (table === undefined || regions.has('metadata')) return;
      const at = metadataAt(table);
      // The metadata has already streamed past. No known tool writes this layout.
      if (at < regions.position) throw refuse('vhdx', 'its metadata region has an invalid offset');
      // The table, followed by the items that it points to.
      regions.capture('metadata', at, tableBytes * 2);
    },
    finish: () => {
      const metadata = regions.find('metadata');
      if (metadata === undefined) throw refuse('vhdx', 'it ends before its metadata');
      return { format: 'vhdx', virtualBytes: checkMetadata(metadata, limits) };
    },
  };
}

export const guid = (bytes: Buffer, at: number) => bytes.toString('hex', at, at + 16);

function metadataAt(table: Buffer): number {
  if (table.toString('latin1', 0, 4) !== 'regi') throw refuse('vhdx', 'it has no region table');
  const count = table.readUInt32LE(8);
  if (count > 2047) throw refuse('vhdx', 'its region table is too long');
  for (let entry = 0; entry < count; entry++) {
    const at = 16 + entry * 32;
    if (guid(table, at) !== metadataRegion) continue;
    const offset = table.readBigUInt64LE(at + 16);
    if (offset < 1024n * 1024n || offset > 1n << 40n)
      throw refuse('vhdx', 'its metadata region has an invalid offset');
    return Number(offset);
  }
  throw refuse('vhdx', 'it has no metadata');
}

function checkMetadata(metadata: Buffer, limits: InspectionLimits): number {
  if (metadata.toString('latin1', 0, 8) !== 'metadata')
    throw refuse('vhdx', 'its metadata table is damaged');
  const count = metadata.readUInt16LE(10);
  if (count > 2047) throw refuse('vhdx', 'it has too many metadata entries');
  let size: bigint | undefined;
  for (let entry = 0; entry < count; entry++) {
    const at = 32 + entry * 32;
    const item = guid(metadata, at);
    const offset = metadata.readUInt32LE(at + 16);
    if (item === parentLocator) throw refuseDependent('vhdx', 'it names a parent image');
    if (item !== sizeItem && item !== fileParameters) continue;
    if (offset + 8 > metadata.length)
      throw refuse('vhdx', 'a metadata entry has an invalid offset');
    if (item === sizeItem) size = metadata.readBigUInt64LE(offset);
    else if ((metadata.readUInt32LE(offset + 4) & 2) !== 0)
      throw refuseDependent('vhdx', 'it needs another file as its parent');
  }
  if (size === undefined) throw refuse('vhdx', 'it has no virtual size');
  return checkedSize('vhdx', size, limits);
}
