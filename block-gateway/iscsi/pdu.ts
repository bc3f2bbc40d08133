/** iSCSI PDUs (RFC 7143, section 11). They have no digests, which tgtd is not set to accept. */

export interface Pdu {
  /** The basic header segment. */
  readonly header: Buffer;
  /** The whole PDU, as it arrived. */
  readonly parts: readonly Buffer[];
}

export const opcode = {
  nopOut: 0x00,
  command: 0x01,
  logout: 0x06,
  nopIn: 0x20,
  response: 0x21,
  loginResponse: 0x23,
  textResponse: 0x24,
  dataIn: 0x25,
  readyToTransfer: 0x31,
} as const;

const headerBytes = 48;
const reservedTag = 0xffffffff;

const padded = (bytes: number): number => (bytes + 3) & ~3;
const dataStart = (header: Buffer): number => headerBytes + 4 * header.readUInt8(4);
const dataBytes = (header: Buffer): number => header.readUIntBE(5, 3);

export const sizeOf = (header: Buffer): number => dataStart(header) + padded(dataBytes(header));
export const opcodeOf = ({ header }: Pdu): number => header.readUInt8(0) & 0x3f;
export const taskTagOf = ({ header }: Pdu): number => header.readUInt32BE(16);
export const isFinal = ({ header }: Pdu): boolean => (header.readUInt8(1) & 0x80) !== 0;
/** A command with the R bit and without the W bit. */
export const isRead = ({ header }: Pdu): boolean => (header.readUInt8(1) & 0x60) === 0x40;
/** A command with the W bit. */
export const hasDataOut = ({ header }: Pdu): boolean => (header.readUInt8(1) & 0x20) !== 0;

/** The transfer tag of the ping that a request answers. */
export function findPingTag(pdu: Pdu): number | undefined {
  if (opcodeOf(pdu) !== opcode.nopOut) return undefined;
  const tag = pdu.header.readUInt32BE(20);
  return tag === reservedTag ? undefined : tag;
}

/** Follows the sequence numbers of a connection's responses, which a ping must repeat. */
export class Sequence {
  private nextStatSn = 0;
  private expCmdSn = 0;
  private maxCmdSn = 0;

  note(response: Pdu): void {
    const { header } = response;
    const code = opcodeOf(response);
    const hasStatus =
      code === opcode.dataIn ? (header.readUInt8(1) & 1) !== 0 : code !== opcode.readyToTransfer;
    if (hasStatus) this.nextStatSn = (header.readUInt32BE(24) + 1) >>> 0;
    this.expCmdSn = header.readUInt32BE(28);
    this.maxCmdSn = header.readUInt32BE(32);
  }

  /** A NOP-In that asks for an answer. Neither advances a sequence number. */
  ping(tag: number): Pdu {
    const header = Buffer.alloc(headerBytes);
    header.set([opcode.nopIn, 0x80]);
    const fields = [reservedTag, tag, this.nextStatSn, this.expCmdSn, this.maxCmdSn];
    for (const [at, value] of fields.entries()) header.writeUInt32BE(value, 16 + 4 * at);
    return { header, parts: [header] };
  }
}

/** Whether a login response reports success and the transit to the full feature phase. */
export const completesLogin = ({ header }: Pdu): boolean =>
  (header.readUInt8(1) & 0x83) === 0x83 && header.readUInt8(36) === 0;

export function textOf({ header, parts }: Pdu): string {
  const start = dataStart(header);
  return Buffer.concat(parts).toString('latin1', start, start + dataBytes(header));
}

/** Parses exactly as tgtd does, so that a login cannot name one target here and another there. */
export function findKey(text: string, key: string): string | undefined {
  return [...text.matchAll(/([^=]*)=([^\0]*)\0/gy)].find(([, name]) => name === key)?.[2];
}

export function withText(pdu: Pdu, text: string): Pdu {
  const header = Buffer.from(pdu.header);
  header.writeUInt32BE(text.length, 4);
  const data = Buffer.alloc(padded(text.length));
  data.write(text, 'latin1');
  return { header, parts: [header, data] };
}

/** Splits a stream into PDUs, without copying their data. */
export class PduReader {
  /** How much of the next PDU has arrived. */
  pendingBytes = 0;
  private parts: Buffer[] = [];
  private header: Buffer | undefined;

  read(bytes: Buffer): Pdu[] {
    const pdus: Pdu[] = [];
    for (let at = 0; at < bytes.length;) {
      const wanted = this.header === undefined ? headerBytes : sizeOf(this.header);
      const part = bytes.subarray(at, at + wanted - this.pendingBytes);
      at += part.length;
      this.parts.push(part);
      this.pendingBytes += part.length;
      if (this.pendingBytes < wanted) break;
      this.header ??= this.parts.length === 1 ? part : Buffer.concat(this.parts);
      if (this.pendingBytes < sizeOf(this.header)) continue;
      pdus.push({ header: this.header, parts: this.parts });
      this.parts = [];
      this.header = undefined;
      this.pendingBytes = 0;
    }
    return pdus;
  }
}
