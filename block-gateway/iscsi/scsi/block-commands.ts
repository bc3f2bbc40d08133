/** The commands that read and change blocks (SBC-3, section 5). */
import { ByteQueue, joined, lengthOf } from '#common/nbd/byte-queue';
import type { Range } from './changes.ts';
import {
  type BlockDevice,
  blockBytes,
  type Command,
  type CommandContext,
  compareBlocksMax,
  packed,
  sameBlocksMax,
  transferBytesMax,
  unmapBlocksMax,
  unmapRangesMax,
} from './command.ts';
import { CheckCondition, refuseIf, sense } from './sense.ts';

const protectionFlags = 0xe0;
/** A pattern is written in pieces of this size. */
const patternBytesMax = 2 ** 20;
const statusBytesMax = 2 ** 31;

/** Inexact beyond 2^53, but such an address is past the end of any volume. */
const addressAt = (bytes: Buffer, at: number): number =>
  bytes.readUInt32BE(at) * 2 ** 32 + bytes.readUInt32BE(at + 4);

function rangeWithin(device: BlockDevice, address: number, blocks: number): Range {
  const [offset, length] = [address * blockBytes, blocks * blockBytes];
  refuseIf(offset + length > device.sizeBytes, sense.outOfRange);
  return { offset, length };
}

/** The group in the operation code gives the CDB's size, and so the places of its fields. */
function rangeOf({ cdb, device }: CommandContext, bytesMax = transferBytesMax): Range {
  const group = cdb.readUInt8(0) >> 5;
  if (group === 0)
    return rangeWithin(device, cdb.readUIntBE(1, 3) & 0x1fffff, cdb.readUInt8(4) || 256);
  refuseIf((cdb.readUInt8(1) & protectionFlags) !== 0);
  const range =
    group === 4
      ? rangeWithin(device, addressAt(cdb, 2), cdb.readUInt32BE(10))
      : rangeWithin(
          device,
          cdb.readUInt32BE(2),
          group === 5 ? cdb.readUInt32BE(6) : cdb.readUInt16BE(7),
        );
  refuseIf(range.length > bytesMax);
  return range;
}

const checkWritable = ({ device }: CommandContext): void =>
  refuseIf(device.readOnly, sense.writeProtected);

export function read(context: CommandContext): Command {
  const { offset, length } = rangeOf(context);
  return { access: 'read', inBytes: length, run: () => context.device.read(offset, length) };
}

/** An initiator that sends too little data gets its whole blocks written, and a residual count. */
export function write(context: CommandContext): Command {
  const { device, unit } = context;
  checkWritable(context);
  const range = rangeOf(context);
  const run = (data: readonly Buffer[]) => {
    const bytes = lengthOf(data);
    if (bytes < blockBytes) return undefined;
    const rest = bytes % blockBytes;
    const whole = rest === 0 ? data : new ByteQueue(data).takePieces(bytes - rest);
    return unit.changes.apply(range, () => device.write(range.offset, whole));
  };
  return { access: 'write', outBytes: range.length, run };
}

/** Every read checks the stored checksums. With BYTCHK the blocks are also compared. */
export function verify(context: CommandContext): Command {
  const { cdb, device, offeredBytes } = context;
  const { offset, length } = rangeOf(context);
  const byteCheck = (cdb.readUInt8(1) >> 1) & 3;
  const outBytes = byteCheck * length;
  refuseIf(byteCheck > 1 || offeredBytes < outBytes);
  const run = async (data: readonly Buffer[]) => {
    const stored = await device.read(offset, length);
    if (byteCheck === 1) compare(joined(stored), joined(data));
    return undefined;
  };
  return { access: 'read', inBytes: length, outBytes, run };
}

export function synchronizeCache(context: CommandContext): Command {
  rangeOf(context, Infinity);
  return { access: 'write', run: async () => void (await context.device.flush()) };
}

/** ESXi locks VMFS metadata with this command. */
export function compareAndWrite(context: CommandContext): Command {
  const { cdb, device, unit, offeredBytes } = context;
  checkWritable(context);
  const blocks = cdb.readUInt8(13);
  refuseIf((cdb.readUInt8(1) & protectionFlags) !== 0 || blocks > compareBlocksMax);
  const { offset, length } = rangeWithin(device, addressAt(cdb, 2), blocks);
  refuseIf(offeredBytes !== 2 * length);
  const run = (data: readonly Buffer[]) =>
    unit.changes.apply({ offset, length }, async () => {
      const halves = new ByteQueue(data);
      await device.claim();
      compare(joined(await device.read(offset, length)), halves.take(length));
      await device.write(offset, halves.takePieces(length));
    });
  return { access: 'write', outBytes: 2 * length, run };
}

function compare(stored: Buffer, expected: Buffer): void {
  if (stored.equals(expected)) return;
  const firstDifference = stored.findIndex((byte, at) => byte !== expected[at]);
  throw new CheckCondition(sense.miscompare, firstDifference);
}

/** Zeros leave a hole with or without the UNMAP bit, since volumes never preallocate space. */
export function writeSame(context: CommandContext): Command {
  const { cdb, device, unit, offeredBytes } = context;
  checkWritable(context);
  const flags = cdb.readUInt8(1);
  const hasNoData = cdb.readUInt8(0) === 0x93 && (flags & 1) !== 0;
  const outBytes = hasNoData ? 0 : blockBytes;
  const { offset, length } = rangeOf(context, sameBlocksMax * blockBytes);
  // ANCHOR, and the obsolete PBDATA and LBDATA.
  refuseIf((flags & 0x16) !== 0 || length === 0 || offeredBytes !== outBytes);
  const fill = async (block: Buffer) => {
    if (block.every((byte) => byte === 0)) return await device.zero(offset, length);
    const pattern = Buffer.alloc(Math.min(length, patternBytesMax), block);
    for (let done = 0; done < length; done += pattern.length)
      await device.write(offset + done, [pattern.subarray(0, length - done)]);
  };
  const run = (data: readonly Buffer[]) =>
    unit.changes.apply({ offset, length }, () => fill(joined(data)));
  return { access: 'write', outBytes, run };
}

export function unmap(context: CommandContext): Command {
  const { cdb, device, unit } = context;
  checkWritable(context);
  refuseIf((cdb.readUInt8(1) & 1) !== 0);
  const outBytes = cdb.readUInt16BE(7);
  const run = (data: readonly Buffer[]) => {
    const listed = outBytes === 0 ? [] : unmappedRanges(device, joined(data));
    const ranges = listed.filter(({ length }) => length > 0);
    if (ranges.length === 0) return undefined;
    // One change for all ranges, since each change is compared with all changes that have started.
    const offset = Math.min(...ranges.map((range) => range.offset));
    const end = Math.max(...ranges.map((range) => range.offset + range.length));
    return unit.changes.apply({ offset, length: end - offset }, async () => {
      const zeroed = ranges.map((range) => device.zero(range.offset, range.length));
      // No range may outlast the command, even if another range fails.
      await Promise.allSettled(zeroed);
      await Promise.all(zeroed);
    });
  };
  return { access: 'write', outBytes, run };
}

function unmappedRanges(device: BlockDevice, list: Buffer): Range[] {
  refuseIf(list.length < 8, sense.parameterLength);
  const count = Math.floor(Math.min(list.readUInt16BE(2), list.length - 8) / 16);
  refuseIf(count > unmapRangesMax, sense.invalidParameter);
  const ranges = Array.from({ length: count }, (_, index) =>
    rangeWithin(device, addressAt(list, 8 + 16 * index), list.readUInt32BE(16 + 16 * index)),
  );
  const bytes = ranges.reduce((sum, { length }) => sum + length, 0);
  refuseIf(bytes > unmapBlocksMax * blockBytes, sense.invalidParameter);
  return ranges;
}

export function getLbaStatus({ cdb, device }: CommandContext): Command {
  const { offset } = rangeWithin(device, addressAt(cdb, 2), 1);
  const allocatedBytes = cdb.readUInt32BE(10);
  const run = async () => {
    const length = Math.min(device.sizeBytes - offset, statusBytesMax);
    const runs = await device.allocation(offset, length);
    let end = offset;
    const descriptors = runs.slice(0, Math.max(1, (allocatedBytes - 8) / 16)).map((one) => {
      const address = end / blockBytes;
      end += one.bytes;
      return packed([8, address], [4, one.bytes / blockBytes], [1, Number(one.hole)], [3, 0]);
    });
    const header = packed([4, 4 + 16 * descriptors.length], [4, 0]);
    return [Buffer.concat([header, ...descriptors]).subarray(0, allocatedBytes)];
  };
  return { access: 'read', run };
}
