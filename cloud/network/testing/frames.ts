/** Builds forged Ethernet frames in hex. Checksums are valid, so they never cause a drop. */

export const macHex = (mac: string) => mac.replaceAll(':', '');

export const addressHex = (address: string): string => {
  if (!address.includes(':'))
    return address
      .split('.')
      .map((part) => Number(part).toString(16).padStart(2, '0'))
      .join('');
  const [head = '', tail = ''] = address.split('::');
  const words = (text: string) => text.split(':').filter((word) => word !== '');
  const missing = 8 - words(head).length - words(tail).length;
  const all = [...words(head), ...Array<string>(missing).fill('0'), ...words(tail)];
  return all.map((word) => word.padStart(4, '0')).join('');
};

const word = (value: number, bytes = 2) => value.toString(16).padStart(bytes * 2, '0');

function checksum(hex: string): string {
  const padded = hex.length % 4 === 0 ? hex : `${hex}00`;
  let sum = 0;
  for (let at = 0; at < padded.length; at += 4) sum += parseInt(padded.slice(at, at + 4), 16);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return word(~sum & 0xffff);
}

export interface FrameAddresses {
  readonly fromMac: string;
  readonly toMac: string;
  readonly from: string;
  readonly to: string;
}

export const ethernet = (
  ends: Pick<FrameAddresses, 'fromMac' | 'toMac'>,
  type: string,
  payload: string,
) => `${macHex(ends.toMac)}${macHex(ends.fromMac)}${type}${payload}`;

/** An IPv4 or IPv6 packet. `sumAt` is the byte offset of the payload's checksum. */
export function ip(ends: FrameAddresses, protocol: number, payload: string, sumAt: number): string {
  const [from, to] = [addressHex(ends.from), addressHex(ends.to)];
  const bytes = payload.length / 2;
  const pseudo = protocol === 1 ? '' : `${from}${to}${word(protocol, 4)}${word(bytes, 4)}`;
  const sum = checksum(pseudo + payload);
  const body = payload.slice(0, sumAt * 2) + sum + payload.slice(sumAt * 2 + 4);
  if (ends.from.includes(':'))
    return ethernet(
      ends,
      '86dd',
      `60000000${word(bytes)}${word(protocol, 1)}ff${from}${to}${body}`,
    );
  const header = `4500${word(bytes + 20)}0001000040${word(protocol, 1)}0000${from}${to}`;
  return ethernet(ends, '0800', header.slice(0, 20) + checksum(header) + header.slice(24) + body);
}

export const echo = (ends: FrameAddresses, payload = '') =>
  ends.from.includes(':')
    ? ip(ends, 58, `8000000000010001${payload}`, 2)
    : ip(ends, 1, `0800000000010001${payload}`, 2);

export const udp = (ends: FrameAddresses, ports: readonly [number, number], payload: string) =>
  ip(
    ends,
    17,
    `${word(ports[0])}${word(ports[1])}${word(8 + payload.length / 2)}0000${payload}`,
    6,
  );

export const arp = (
  ends: Pick<FrameAddresses, 'fromMac' | 'toMac'>,
  operation: 1 | 2,
  sender: { readonly mac: string; readonly ip: string },
  targetIp: string,
) =>
  ethernet(
    ends,
    '0806',
    `000108000604${word(operation)}${macHex(sender.mac)}${addressHex(sender.ip)}${macHex(ends.toMac)}${addressHex(targetIp)}`,
  );

/** A neighbour advertisement (136) or solicitation (135) about `target`, which is at `mac`. */
export const neighbour = (ends: FrameAddresses, type: 135 | 136, target: string, mac: string) =>
  ip(
    ends,
    58,
    `${word(type, 1)}000000${type === 136 ? '20000000' : '00000000'}${addressHex(target)}${type === 136 ? '02' : '01'}01${macHex(mac)}`,
    2,
  );

export const routerAdvertisement = (ends: FrameAddresses) =>
  ip(ends, 58, `860000004000070800000000000000000101${macHex(ends.fromMac)}`, 2);

export const redirect = (ends: FrameAddresses, target: string) =>
  ip(ends, 58, `8900000000000000${addressHex(ends.from)}${addressHex(target)}`, 2);

export const tagged = (frame: string, type: '8100' | '88a8', id: number) =>
  `${frame.slice(0, 24)}${type}${word(id)}${frame.slice(24)}`;

/** Wraps a frame in Geneve (RFC 8926) as OVN does: a VNI, and the ports as an option. */
export const geneve = (network: number, ports: readonly [number, number], inner: string) =>
  `02406558${word(network, 3)}0001028001${word(ports[0])}${word(ports[1])}${inner}`;
