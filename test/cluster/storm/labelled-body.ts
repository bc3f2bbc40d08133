/** Self-describing bodies: any range identifies its object, its write and its offset. */

const labelBytes = 64;
const blockBytes = 4096;
/** Any range of this length contains a complete label. */
export const rangeBytesMin = 2 * labelBytes;

export function bodyOf(name: string, write: number, length: number): Buffer {
  return stretchOf(name, write, 0, length);
}

/** The write that these bytes at `offset` belong to. Undefined for none or several. */
export function writeOf(name: string, bytes: Buffer, offset: number): number | undefined {
  const first = (labelBytes - (offset % labelBytes)) % labelBytes;
  const label = bytes.toString('latin1', first, first + labelBytes);
  const write = Number(/^\S+ (\d+) \d+ *\n$/.exec(label)?.[1]);
  if (!Number.isInteger(write)) return undefined;
  return stretchOf(name, write, offset, bytes.length).equals(bytes) ? write : undefined;
}

function stretchOf(name: string, write: number, offset: number, length: number): Buffer {
  const first = Math.floor(offset / blockBytes);
  const last = Math.floor((offset + length) / blockBytes);
  const blocks = Array.from({ length: last - first + 1 }, (_, at) => {
    const label = `${name} ${write} ${first + at}`.padEnd(labelBytes - 1);
    return Buffer.alloc(blockBytes, `${label}\n`, 'latin1');
  });
  const skip = offset - first * blockBytes;
  return Buffer.concat(blocks).subarray(skip, skip + length);
}
