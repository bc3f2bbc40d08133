/** Selects the LevelDB tables to verify at startup. The background check covers the others. */

/** Enough to verify the whole of a small index. */
const withPeersBytesMax = 8 * 1024 * 1024;
/** No quorum masks a key that a single replica reports as missing. Takes a second on an SSD. */
const aloneBytesMax = 1024 * 1024 * 1024;

/**
 * Prefixes of the keys that startup relies on and that have no checksums of their own: checkpoint,
 * clean mark, fences, log files, format, batch chain and next slot.
 */
const startKeys = [...'cdefins'];

/** Parses the property `leveldb.sstables`: one line per table, with number, size and keys. */
export function tablesToCheckFirst(description: string, isAlone = false): number[] {
  const otherBytesMax = isAlone ? aloneBytesMax : withPeersBytesMax;
  const numbers: number[] = [];
  let otherBytes = 0;
  for (const line of description.split('\n')) {
    const [, number, bytes, first = ''] = /^ (\d+):(\d+)\['(.)/.exec(line) ?? [];
    if (number === undefined) continue;
    // A key may contain the separator, so each occurrence counts.
    const lasts = [...line.matchAll(/ \.\. '(.)/g)].map(([, letter = '']) => letter);
    const isNeeded = startKeys.some((key) => first <= key && lasts.some((last) => key <= last));
    if (!isNeeded) otherBytes += Number(bytes);
    if (isNeeded || otherBytes <= otherBytesMax) numbers.push(Number(number));
  }
  return numbers;
}

export function bytesOfTables(description: string): number {
  let sum = 0;
  for (const [, bytes] of description.matchAll(/^ \d+:(\d+)\[/gm)) sum += Number(bytes);
  return sum;
}
