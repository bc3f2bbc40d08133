/** Chooses the tables of LevelDB that are verified before a store starts. The others are left to the background check. */

/** Enough for all of a small index. */
const otherBytesMax = 8 * 1024 * 1024;

/**
 * First letters of the keys that a start relies on and that have no checksums of their own: checkpoint, clean mark, fences,
 * log files, format, links and the next slot.
 */
const startKeys = [...'cdefins'];

/** `description` is LevelDB's property `leveldb.sstables`: a line for each table, with its number, size and key range. */
export function tablesToCheckFirst(description: string): number[] {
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
