/** Self-identifying sectors: each holds its volume, its sector number and its write's serial. */

export const sectorBytes = 512;

/** Identifies a write. 0 stands for zeros. */
export type Stamp = number;

const magic = 0x56534d31;
const stampBytes = 16;

export const stampOf = (volume: number, serial: number): Stamp => volume * 2 ** 32 + serial;

export function describeStamp(stamp: Stamp | undefined): string {
  if (stamp === undefined) return 'garbage';
  if (stamp === 0) return 'zeros';
  return `write ${stamp % 2 ** 32} of volume ${Math.floor(stamp / 2 ** 32)}`;
}

/** The data of `count` sectors, starting at sector `first`. */
export function stamped(stamp: Stamp, first: number, count: number): Buffer {
  const bytes = Buffer.alloc(count * sectorBytes);
  if (stamp === 0) return bytes;
  const pattern = Buffer.alloc(stampBytes);
  pattern.writeUInt32BE(magic, 0);
  pattern.writeUInt32BE(Math.floor(stamp / 2 ** 32), 4);
  pattern.writeUInt32BE(stamp % 2 ** 32, 8);
  for (let at = 0; at < count; at++) {
    pattern.writeUInt32BE(first + at, 12);
    bytes.fill(pattern, at * sectorBytes, (at + 1) * sectorBytes);
  }
  return bytes;
}

/** Each sector's stamp, or undefined for data that was never written to that sector. */
export function stampsIn(bytes: Buffer, first: number): (Stamp | undefined)[] {
  const found: (Stamp | undefined)[] = [];
  for (let at = 0; at < bytes.length; at += sectorBytes)
    found.push(stampAt(bytes, at, first + at / sectorBytes));
  return found;
}

function stampAt(bytes: Buffer, at: number, sector: number): Stamp | undefined {
  // A sector repeats its first 16 bytes.
  const last = at + sectorBytes - stampBytes;
  if (bytes.compare(bytes, last, last + stampBytes, at, at + stampBytes) !== 0) return undefined;
  const volume = bytes.readUInt32BE(at + 4);
  const serial = bytes.readUInt32BE(at + 8);
  const place = bytes.readUInt32BE(at + 12);
  if (bytes.readUInt32BE(at) === 0 && volume + serial + place === 0) return 0;
  if (bytes.readUInt32BE(at) !== magic || place !== sector) return undefined;
  return stampOf(volume, serial);
}
