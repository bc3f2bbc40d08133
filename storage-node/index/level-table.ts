/** Locates the blocks of a LevelDB table (`doc/table_format.md` in LevelDB's sources). */
import { unpackSnappy, varintAt } from '#common';

export const tableFooterBytes = 48;
const magic = Buffer.from('57fb808b247547db', 'hex');
const directoryBytesMax = 64 * 1024 * 1024;

export interface BlockHandle {
  readonly offset: number;
  /** Excludes the trailer: the compression type and the checksum. */
  readonly length: number;
}

/** Returns the metaindex and index blocks, or undefined if this is not a footer. */
export function readFooter(footer: Buffer): readonly BlockHandle[] | undefined {
  if (!footer.subarray(tableFooterBytes - magic.length).equals(magic)) return undefined;
  const meta = handleAt(footer, 0);
  return [meta.handle, handleAt(footer, meta.end).handle];
}

function handleAt(bytes: Buffer, at: number): { handle: BlockHandle; end: number } {
  const offset = varintAt(bytes, at);
  const length = varintAt(bytes, offset.end);
  return { handle: { offset: offset.value, length: length.value }, end: length.end };
}

/** Parses an index block, whose last byte is its compression type. Undefined if invalid. */
export function handlesIn(block: Buffer): readonly BlockHandle[] | undefined {
  const content = block.subarray(0, -1);
  const plain = block.at(-1) === 1 ? unpackSnappy(content, directoryBytesMax) : content;
  if (plain === undefined || plain.length < 4) return undefined;
  const end = plain.length - 4 * (plain.readUInt32LE(plain.length - 4) + 1);
  const handles: BlockHandle[] = [];
  for (let at = 0; at < end;) {
    // An entry: shared key length, unshared key length, value length, key bytes, value.
    const own = varintAt(plain, varintAt(plain, at).end);
    const value = varintAt(plain, own.end);
    const valueAt = value.end + own.value;
    handles.push(handleAt(plain, valueAt).handle);
    at = valueAt + value.value;
  }
  return handles;
}
