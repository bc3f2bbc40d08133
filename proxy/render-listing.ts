/** Renders the entries of a listing to bytes, in time slices. A few entries are encoded at a time: flattening one string of all costs twice as much. */
import { Buffer } from 'node:buffer';
import { type Clock, visitInSlices } from '#common';

export interface ListingFrame {
  readonly open: string;
  readonly separator: string;
  readonly close: string;
}

export async function renderListing<T>(
  clock: Clock,
  entries: readonly T[],
  render: (entry: T) => string,
  { open, separator, close }: ListingFrame,
): Promise<Buffer> {
  const pieces = [Buffer.from(open)];
  let before = '';
  await visitInSlices(clock, entries, (some) => {
    let text = '';
    for (const entry of some) {
      text += before + render(entry);
      before = separator;
    }
    pieces.push(Buffer.from(text));
  });
  pieces.push(Buffer.from(close));
  return Buffer.concat(pieces);
}
