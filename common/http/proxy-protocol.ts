/** Parses the header of HAProxy's PROXY protocol, versions 1 and 2. */
import { isIP, SocketAddress } from 'node:net';

export interface ProxiedClient {
  readonly address: string;
  /** The load balancer's port that the client connected to. */
  readonly destinationPort: number;
  /** The load balancer reports that it terminated TLS; only version 2 can. */
  readonly usedTls: boolean;
}

export interface ProxyHeader {
  readonly lengthBytes: number;
  /** Absent when the connection is the load balancer's own, such as a health check. */
  readonly client?: ProxiedClient;
}

type Parsed = ProxyHeader | 'incomplete' | 'invalid';

/** For a client without an address. The proxy's own address could have privileges. */
export const unknownAddress = '0.0.0.0';
const unknownClient: ProxiedClient = {
  address: unknownAddress,
  destinationPort: 0,
  usedTls: false,
};

const v1Signature = Buffer.from('PROXY ');
const v1BytesMax = 107;
const v2Signature = Buffer.from('\r\n\r\n\0\r\nQUIT\n');
const v2FixedBytes = 16;
const v2Commands = { local: 0x20, proxy: 0x21 };
/** By address family and transport: TCP over IPv4 and over IPv6. */
const v2AddressBytes: Readonly<Record<number, number>> = { 17: 4, 33: 16 };
const sslField = 0x20;

export function parseProxyHeader(bytes: Buffer): Parsed {
  const startsLike = (signature: Buffer): boolean =>
    bytes.subarray(0, signature.length).equals(signature.subarray(0, bytes.length));
  if (startsLike(v1Signature)) return parseV1(bytes);
  return startsLike(v2Signature) ? parseV2(bytes) : 'invalid';
}

function parseV1(bytes: Buffer): Parsed {
  const end = bytes.subarray(0, v1BytesMax).indexOf('\r\n');
  if (end < 0) return bytes.length < v1BytesMax ? 'incomplete' : 'invalid';
  const line = bytes.toString('latin1', 0, end);
  const lengthBytes = end + 2;
  if (/^PROXY UNKNOWN( |$)/.test(line)) return { lengthBytes, client: unknownClient };
  const [, family, address = '', port] =
    /^PROXY TCP([46]) (\S+) \S+ \d{1,5} (\d{1,5})$/.exec(line) ?? [];
  if (isIP(address) !== Number(family)) return 'invalid';
  return { lengthBytes, client: { address, destinationPort: Number(port), usedTls: false } };
}

function parseV2(bytes: Buffer): Parsed {
  if (bytes.length < v2FixedBytes) return 'incomplete';
  const command = bytes.readUInt8(12);
  if (command !== v2Commands.local && command !== v2Commands.proxy) return 'invalid';
  const lengthBytes = v2FixedBytes + bytes.readUInt16BE(14);
  if (bytes.length < lengthBytes) return 'incomplete';
  if (command === v2Commands.local) return { lengthBytes };
  const size = v2AddressBytes[bytes.readUInt8(13)];
  if (size === undefined) return { lengthBytes, client: unknownClient };
  // Source address, destination address, source port, destination port, optional fields.
  const body = bytes.subarray(v2FixedBytes, lengthBytes);
  if (body.length < 2 * size + 4) return 'invalid';
  const client = {
    address: addressText(body.subarray(0, size)),
    destinationPort: body.readUInt16BE(2 * size + 2),
    usedTls: reportsTls(body.subarray(2 * size + 4)),
  };
  return { lengthBytes, client };
}

function addressText(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join('.');
  const address = bytes.toString('hex').replace(/(.{4})(?!$)/g, '$1:');
  return new SocketAddress({ address, family: 'ipv6' }).address;
}

/** Fields are type, 16-bit length, value. Bit 0 of the SSL field means the client used TLS. */
function reportsTls(fields: Buffer): boolean {
  for (let at = 0; at + 3 < fields.length; at += 3 + fields.readUInt16BE(at + 1)) {
    if (fields[at] === sslField && fields.readUInt16BE(at + 1) > 0)
      return (fields.readUInt8(at + 3) & 1) === 1;
  }
  return false;
}
