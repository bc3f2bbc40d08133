/** Cuts the lent chunks of a stream into pieces. */
import { giveBack, shareLoan } from '#common';

/** `bytesMax` is asked for each piece. */
export function inPieces(
  chunks: AsyncIterator<Buffer>,
  bytesMax: () => number,
): AsyncIterator<Buffer> {
  let rest: Buffer | undefined;
  return {
    next: async () => {
      const next = rest === undefined ? await chunks.next() : { value: rest, done: false as const };
      rest = undefined;
      const bytes = bytesMax();
      if (next.done === true || next.value.length <= bytes) return next;
      const value = shareLoan(next.value, 0, bytes);
      rest = shareLoan(next.value, bytes);
      giveBack(next.value);
      return { value };
    },
    return: async () => {
      if (rest !== undefined) giveBack(rest);
      rest = undefined;
      return (await chunks.return?.()) ?? { done: true, value: undefined };
    },
  };
}
