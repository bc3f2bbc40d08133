/** The header of an NBD request, as a client writes it. */
import { requestBytes, requestMagic } from './protocol.ts';

export interface RequestFields {
  readonly type: number;
  readonly flags?: number;
  readonly offset?: number;
  readonly length?: number;
  /** The lower half of the cookie. */
  readonly cookie?: number;
}

export function requestHeader(fields: RequestFields): Buffer {
  const { type, flags = 0, offset = 0, length = 0, cookie = 0 } = fields;
  const header = Buffer.allocUnsafe(requestBytes);
  header.writeUInt32BE(requestMagic, 0);
  header.writeUInt16BE(flags, 4);
  header.writeUInt16BE(type, 6);
  header.writeUInt32BE(0, 8);
  header.writeUInt32BE(cookie, 12);
  header.writeUInt32BE(Math.floor(offset / 2 ** 32), 16);
  header.writeUInt32BE(offset % 2 ** 32, 20);
  header.writeUInt32BE(length, 24);
  return header;
}
