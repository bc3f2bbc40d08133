/** The packets of SFTP version 3 (draft-ietf-secsh-filexfer-02), with OpenSSH's extensions. */
import { Buffer, isUtf8 } from 'node:buffer';
import { Refusal, type Status, statuses } from './refusal.ts';

export const requestTypes = {
  ...{ init: 1, open: 3, close: 4, read: 5, write: 6, lstat: 7, fstat: 8, setstat: 9 },
  ...{ fsetstat: 10, opendir: 11, readdir: 12, remove: 13, mkdir: 14, rmdir: 15 },
  ...{ realpath: 16, stat: 17, rename: 18, extended: 200 },
} as const;

export const openFlags = { read: 1, write: 2, append: 4, create: 8, truncate: 16, exclusive: 32 };

/** As in OpenSSH. */
export const packetBytesMax = 256 * 1024;
export const dataBytesMax = packetBytesMax - 1024;

export interface Attributes {
  /** Undefined for a folder. */
  readonly size: number | undefined;
  readonly modifiedMs: number;
}

export interface Entry extends Attributes {
  readonly name: string;
}

export class Fields {
  private readonly packet: Buffer;
  private at = 1;

  constructor(packet: Buffer) {
    this.packet = packet;
  }

  uint32(): number {
    return this.take(4).readUInt32BE();
  }

  uint64(): number {
    return this.uint32() * 2 ** 32 + this.uint32();
  }

  bytes(): Buffer {
    return this.take(this.uint32());
  }

  text(): string {
    const bytes = this.bytes();
    if (isUtf8(bytes)) return bytes.toString();
    throw new Refusal('failure', 'The name is not valid UTF-8. Set the client to UTF-8');
  }

  /** Of the attributes that a client sets, objects have only the size. */
  sizeAttribute(): number | undefined {
    return this.uint32() & 1 ? this.uint64() : undefined;
  }

  private take(length: number): Buffer {
    this.at += length;
    if (this.at > this.packet.length) throw new Refusal('badMessage', 'The request is truncated');
    return this.packet.subarray(this.at - length, this.at);
  }
}

/** The fields of a response after its type and ID. A number has 32 bits, and a bigint 64. */
export interface Response {
  readonly type: number;
  readonly fields: readonly (number | bigint | string)[];
  /** Follows the fields without being copied. */
  readonly data?: readonly Buffer[];
}

const lengthOf = (field: number | bigint | string): number =>
  typeof field === 'string' ? 4 + Buffer.byteLength(field) : typeof field === 'number' ? 4 : 8;

export function encode(id: number, { type, fields, data = [] }: Response): Buffer[] {
  const head = Buffer.allocUnsafe(fields.reduce<number>((sum, one) => sum + lengthOf(one), 9));
  head.writeUInt32BE(data.reduce((sum, one) => sum + one.length, head.length - 4));
  head[4] = type;
  let at = head.writeUInt32BE(id, 5);
  for (const field of fields) {
    if (typeof field === 'number') head.writeUInt32BE(field, at);
    else if (typeof field === 'bigint') head.writeBigUInt64BE(field, at);
    else head.writeUInt32BE(head.write(field, at + 4), at);
    at += lengthOf(field);
  }
  return [head, ...data];
}

/** The flags announce the size, the permissions and the times. */
function fieldsOf({ size, modifiedMs }: Attributes): Response['fields'] {
  const seconds = Math.floor(modifiedMs / 1000);
  return [1 | 4 | 8, BigInt(size ?? 0), size === undefined ? 0o40755 : 0o100644, seconds, seconds];
}

/** As `ls -l` prints it. Some clients parse this line. */
function longNameOf({ name, size, modifiedMs }: Entry): string {
  const [, day, month, , time = ''] = new Date(modifiedMs).toUTCString().split(' ');
  const mode = size === undefined ? 'drwxr-xr-x' : '-rw-r--r--';
  return `${mode} 1 0 0 ${String(size ?? 0).padStart(12)} ${month} ${day} ${time.slice(0, 5)} ${name}`;
}

export const responses = {
  version: { type: 2, fields: ['posix-rename@openssh.com', '1', 'limits@openssh.com', '1'] },
  status: (status: Status, message: string) => ({
    type: 101,
    fields: [statuses[status], message, 'en'],
  }),
  handle: (handle: string) => ({ type: 102, fields: [handle] }),
  data: (data: readonly Buffer[]) => ({
    type: 103,
    fields: [data.reduce((sum, one) => sum + one.length, 0)],
    data,
  }),
  names: (entries: readonly Entry[]) => ({
    type: 104,
    fields: [
      entries.length,
      ...entries.flatMap((one) => [one.name, longNameOf(one), ...fieldsOf(one)]),
    ],
  }),
  attributes: (attributes: Attributes) => ({ type: 105, fields: fieldsOf(attributes) }),
  limits: (handlesMax: number) => ({
    type: 201,
    fields: [packetBytesMax, dataBytesMax, dataBytesMax, handlesMax].map(BigInt),
  }),
};
