/** A gateway's TRIM clears whole sectors, and a client that resends one must know which. */

const sectorBytes = 512;

/** The whole sectors within a range. `bytes` is 0 if there is none. */
export function containedSectors(offset: number, length: number) {
  const start = Math.ceil(offset / sectorBytes) * sectorBytes;
  const end = offset + length - ((offset + length) % sectorBytes);
  return { start, bytes: Math.max(0, end - start) };
}
