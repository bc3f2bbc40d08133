/**
 * Slices divide a device's keys, so that several threads can store data on it. A key names its
 * slice, so one thread serves it on all devices of a machine. Keys that name none, including all
 * keys of earlier releases, are in slice 0.
 */
export const slicesMax = 32;

/** Only these tables have partition keys that no client can choose. */
const isSliced = (table: string): boolean => table === 'object' || table === 'object-version';

export function partitionInSlice(partition: string, slice: number): string {
  return slice === 0 ? partition : `${partition}@${slice}`;
}

export function sliceOfPartition(table: string, partition: string): number {
  const at = isSliced(table) ? partition.indexOf('@', partition.length - 3) : -1;
  return at < 0 ? 0 : orFirst(Number(partition.slice(at + 1)));
}

/** Hex digits 24 to 29 of a blob ID. The slice follows, and the first 96 bits stay random. */
const blobTag = '511ced';
const blobTagAt = 24;

export function blobIdInSlice(id: string, slice: number): string {
  if (slice === 0) return id;
  return id.slice(0, blobTagAt) + blobTag + slice.toString(16).padStart(2, '0');
}

/** Also for fragments. An older, random ID names a slice once in 2^27, but is stored in slice 0. */
export function sliceOfBlob(id: string): number {
  return id.startsWith(blobTag, blobTagAt) ? orFirst(Number.parseInt(id.slice(30, 32), 16)) : 0;
}

const orFirst = (slice: number): number => (slice > 0 && slice < slicesMax ? slice : 0);
