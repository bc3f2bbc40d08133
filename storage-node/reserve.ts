/** Which rows a full device still takes: pure, so that the disk store and its memory twin cannot differ. */
import type { RowWrite } from '#wire';

/** A word for the row's state, and a time. */
const growthBytesMax = 64;

/**
 * True when the write puts about as much in the place of a row that is there: `presentBytes` are its meta and body. Deleting a volume or a snapshot
 * begins with such a write, which marks it.
 */
export function keepsSize(write: RowWrite, presentBytes: number | undefined): boolean {
  if (presentBytes === undefined) return false;
  return write.meta.length + write.body.length <= presentBytes + growthBytesMax;
}
