/** iSCSI PDUs (RFC 7143, section 11), without digests. */
import { Failure } from '#common';
import { ByteQueue } from '#common/nbd/byte-queue';

export interface Pdu {
  /** The basic header segment. */
  readonly header: Buffer;
  readonly data: readonly Buffer[];
}

export const opcode = {
  nopOut: 0x00,
  command: 0x01,
  taskManagement: 0x02,
  login: 0x03,
  text: 0x04,
  dataOut: 0x05,
  logout: 0x06,
  nopIn: 0x20,
  response: 0x21,
  taskManagementResponse: 0x22,
  loginResponse: 0x23,
  textResponse: 0x24,
  dataIn: 0x25,
  logoutResponse: 0x26,
  readyToTransfer: 0x31,
  reject: 0x3f,
} as const;

/** The offsets of a header's fields. */
export const field = {
  lun: 8,
  taskTag: 16,
  transferTag: 20,
  expectedBytes: 20,
  cmdSn: 24,
  statSn: 24,
  expCmdSn: 28,
  maxCmdSn: 32,
  cdb: 32,
  dataSn: 36,
  bufferOffset: 40,
  count: 44,
} as const;

export const headerBytes = 48;
export const reservedTag = 0xffffffff;
export const finalFlag = 0x80;
/** The default of MaxRecvDataSegmentLength, which also applies during a login. */
export const defaultSegmentBytes = 8192;
/** The MaxRecvDataSegmentLength that the target declares. */
export const segmentBytesMax = 262_144;

export const opcodeOf = ({ header }: Pdu): number => header.readUInt8(0) & 0x3f;
export const isImmediate = ({ header }: Pdu): boolean => (header.readUInt8(0) & 0x40) !== 0;
export const flagsOf = ({ header }: Pdu): number => header.readUInt8(1);
export const taskTagOf = ({ header }: Pdu): number => header.readUInt32BE(field.taskTag);
export const transferTagOf = ({ header }: Pdu): number => header.readUInt32BE(field.transferTag);
export const paddingOf = (bytes: number): number => -bytes & 3;

/** The LUN in the peripheral or the flat addressing method, and -1 for any other method. */
export function lunOf({ header }: Pdu): number {
  const first = header.readUInt16BE(field.lun);
  return first < 0x8000 && header.readUIntBE(field.lun + 2, 6) === 0 ? first & 0x3fff : -1;
}

/** A header whose other fields are 0. */
export function newHeader(code: number, taskTag: number, flags = finalFlag): Buffer {
  const header = Buffer.allocUnsafe(headerBytes).fill(0);
  header[0] = code;
  header[1] = flags;
  header.writeUInt32BE(taskTag, field.taskTag);
  return header;
}

export const protocolFailure = (reason: string): Failure =>
  new Failure('invalid', 'iscsi-protocol', `The iSCSI initiator ${reason}. Check its settings`);

/** Each piece costs some 200 bytes of memory for as long as its command waits. */
const piecesMax = 32;

/** Splits a stream into PDUs. Their data is copied only if it has arrived in many pieces. */
export class PduReader {
  dataBytesMax = defaultSegmentBytes;
  readonly input = new ByteQueue();
  private header: Buffer | undefined;

  /** Fails as soon as a header announces too much data. */
  next(): Pdu | undefined {
    const { input } = this;
    if (this.header === undefined && input.length < headerBytes) return undefined;
    this.header ??= input.take(headerBytes);
    const { header } = this;
    const [extraBytes, dataBytes] = [4 * header.readUInt8(4), header.readUIntBE(5, 3)];
    if (dataBytes > this.dataBytesMax) throw protocolFailure('sent too long a data segment');
    if (input.length < extraBytes + dataBytes + paddingOf(dataBytes)) return undefined;
    this.header = undefined;
    // Additional header segments belong to commands that the target does not support.
    input.takePieces(extraBytes);
    const data = input.takePieces(dataBytes);
    input.takePieces(paddingOf(dataBytes));
    return { header, data: data.length > piecesMax ? [Buffer.concat(data)] : data };
  }
}
