/** The commands with which an initiator learns what the disk is (SPC-3 and SBC-3). */
import {
  blockBytes,
  type Command,
  type CommandContext,
  compareBlocksMax,
  lun,
  packed,
  physicalExponent,
  returning,
  sameBlocksMax,
  transferBytesMax,
  unmapBlocksMax,
  unmapRangesMax,
} from './command.ts';
import { CheckCondition, refuseIf, sense } from './sense.ts';

const physicalBlocks = 2 ** physicalExponent;
const optimalBlocks = 2 ** 20 / blockBytes;
const absentUnit = 0x7f;

const paddedTo = (bytes: number, ...parts: Buffer[]): Buffer => Buffer.concat(parts, bytes);

/** SPC-3, hierarchical LUNs and command queuing. The versions are SBC-3, iSCSI and SPC-3. */
const standardInquiry = Buffer.concat([
  paddedTo(58, Buffer.of(0, 0, 5, 0x12, 69, 0, 0, 2), Buffer.from('PILEUS  VOLUME          0001')),
  paddedTo(16, packed([2, 0x04c0], [2, 0x0960], [2, 0x0300])),
]);

/** A count of 0 in WRITE SAME is refused, and the alignment of UNMAP is valid. */
const blockLimits = paddedTo(
  60,
  packed([1, 1], [1, compareBlocksMax], [2, physicalBlocks]),
  packed([4, transferBytesMax / blockBytes], [4, optimalBlocks], [4, 0]),
  packed([4, unmapBlocksMax], [4, unmapRangesMax], [4, physicalBlocks], [4, 2 ** 31]),
  packed([8, sameBlocksMax]),
);

/**
 * The pages of vital product data, without their headers. VMFS and multipath know a disk by its
 * serial number and designators, so those must never change (docs/formats/iscsi-target.md).
 */
const vitalPages = new Map<number, (serial: string) => Buffer>([
  [0x00, (): Buffer => Buffer.from([...vitalPages.keys()])],
  [0x80, (serial: string) => Buffer.from(serial.padStart(36))],
  [
    0x83,
    (serial: string) =>
      Buffer.concat([
        paddedTo(40, Buffer.of(2, 1, 0, 36), Buffer.from(serial)),
        Buffer.of(1, 3, 0, 16),
        Buffer.from(`6${serial.slice(1)}`, 'hex'),
      ]),
  ],
  [0xb0, () => blockLimits],
  // The rotation rate is not reported.
  [0xb1, () => Buffer.alloc(60)],
  // The disk is thinly provisioned, with UNMAP and both WRITE SAME commands. Unmapped blocks read
  // as zeros.
  [0xb2, () => Buffer.of(0, 0xe4, 2, 0)],
]);

/** By code, the sizes of the pages for error recovery, caching, control and exceptions. */
const modePageBytes = new Map([
  [0x01, 12],
  [0x08, 20],
  [0x0a, 12],
  [0x1c, 12],
]);
const [controlPage, allPages] = [0x0a, 0x3f];

export function inquiry({ cdb, unit }: CommandContext, isPresent: boolean): Command {
  const [flags, code] = [cdb.readUInt8(1), cdb.readUInt8(2)];
  const allocatedBytes = cdb.readUInt16BE(3);
  if ((flags & 3) === 0 && code === 0) {
    const data = Buffer.from(standardInquiry);
    if (!isPresent) data[0] = absentUnit;
    return returning('free', data, allocatedBytes);
  }
  refuseIf(!isPresent, sense.noUnit);
  const page = (flags & 3) === 1 ? vitalPages.get(code)?.(unit.serial) : undefined;
  if (page === undefined) throw new CheckCondition(sense.invalidField);
  const data = Buffer.concat([packed([2, code], [2, page.length]), page]);
  return returning('free', data, allocatedBytes);
}

/** There are no well-known logical units. */
export function reportLuns({ cdb }: CommandContext): Command {
  const select = cdb.readUInt8(2);
  refuseIf(select > 2);
  const data = select === 1 ? Buffer.alloc(8) : packed([4, 8], [4, 0], [2, lun], [6, 0]);
  return returning('free', data, cdb.readUInt32BE(6));
}

export function readCapacity10({ device }: CommandContext): Command {
  const last = Math.min(device.sizeBytes / blockBytes - 1, 0xffffffff);
  return returning('free', packed([4, last], [4, blockBytes]), 8);
}

/** The disk is thinly provisioned, and unmapped blocks read as zeros. */
export function readCapacity16({ cdb, device }: CommandContext): Command {
  const size = packed([8, device.sizeBytes / blockBytes - 1], [4, blockBytes]);
  const data = paddedTo(32, size, Buffer.of(0, physicalExponent, 0xc0));
  return returning('free', data, cdb.readUInt32BE(10));
}

/** Nothing can be changed. The caching page reports no write cache, since writes are durable. */
export function modeSense({ cdb, device }: CommandContext): Command {
  const [control, code] = [cdb.readUInt8(2) >> 6, cdb.readUInt8(2) & allPages];
  refuseIf(control === 3, sense.savingUnsupported);
  const chosen = [...modePageBytes].filter(([one]) => code === one || code === allPages);
  refuseIf(chosen.length === 0 || ![0, 0xff].includes(cdb.readUInt8(3)));
  const pages = chosen.map(([one, bytes]) => {
    // The queue algorithm modifier: simple tasks may be reordered.
    const mayReorder = one === controlPage && control !== 1;
    return paddedTo(bytes, Buffer.of(one, bytes - 2, 0, mayReorder ? 0x10 : 0));
  });
  const blocks = Math.min(device.sizeBytes / blockBytes, 0xffffffff);
  const descriptor = (cdb.readUInt8(1) & 8) === 0 ? packed([4, blocks], [4, blockBytes]) : packed();
  const body = Buffer.concat([descriptor, ...pages]);
  // Write protection, and support for DPO and FUA.
  const traits = (device.readOnly ? 0x80 : 0) | 0x10;
  const isShort = cdb.readUInt8(0) === 0x1a;
  const header = isShort
    ? packed([1, body.length + 3], [2, traits], [1, descriptor.length])
    : packed([2, body.length + 6], [2, traits], [4, descriptor.length]);
  const allocatedBytes = isShort ? cdb.readUInt8(4) : cdb.readUInt16BE(7);
  return returning('read', Buffer.concat([header, body]), allocatedBytes);
}
