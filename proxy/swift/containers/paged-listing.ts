/**
 * Reads and renders a listing a page at a time. Swift's clients take a short listing for the last
 * page, so a long listing cannot be cut, and is streamed instead.
 */
import type { Buffer } from 'node:buffer';
import { buildAnswer, type Clock, listingBytes, pageEntriesMax } from '#common';
import { type ListingFrame, renderListing } from '../../render-listing.ts';

export interface ListingStyle<Entry> {
  readonly frame: ListingFrame;
  render(entry: Entry): string;
}

export interface ListingPage<Entry, Marker> {
  readonly entries: readonly Entry[];
  /** Undefined on the last page. */
  readonly next: Marker | undefined;
}

export interface ListingSource<Entry, Marker> {
  readonly limit: number;
  /** `read` may be called again for the same page. */
  read(limit: number, after: Marker | undefined): Promise<ListingPage<Entry, Marker>>;
}

interface Position<Marker> {
  readonly count: number;
  readonly after?: Marker;
}

export type ListingBody = Buffer | AsyncIterable<Buffer>;

export async function pagedListing<Entry, Marker>(
  clock: Clock,
  { limit, read }: ListingSource<Entry, Marker>,
  { frame, render }: ListingStyle<Entry>,
): Promise<ListingBody> {
  const pieceAt = ({ count, after }: Position<Marker>) => {
    const wanted = Math.min(limit - count, pageEntriesMax);
    const build = async () => {
      const { entries, next } = wanted === 0 ? emptyPage : await read(wanted, after);
      const total = count + entries.length;
      const rest = next === undefined || total >= limit ? undefined : { count: total, after: next };
      const between = count > 0 && entries.length > 0 ? frame.separator : '';
      const text = await renderListing(clock, entries, render, {
        open: after === undefined ? frame.open : between,
        separator: frame.separator,
        close: rest === undefined ? frame.close : '',
      });
      return { text, rest };
    };
    // With room for a larger page, a response that has begun rarely has to wait.
    return buildAnswer(build, {
      workBytes: listingBytes(wanted),
      bytesOf: ({ text, rest }) => text.buffer.byteLength * (count === 0 && rest ? 2 : 1),
    });
  };
  let piece = await pieceAt({ count: 0 });
  if (piece.rest === undefined) return piece.text;
  async function* pieces(): AsyncIterable<Buffer> {
    for (; piece.rest !== undefined; piece = await pieceAt(piece.rest)) yield piece.text;
    yield piece.text;
  }
  return pieces();
}

const emptyPage = { entries: [], next: undefined };

interface Named {
  readonly name?: string | undefined;
  readonly prefix?: string | undefined;
}

/** For a listing that continues after its last name. */
export function byName<Entry extends Named>({
  entries,
  more,
}: {
  readonly entries: readonly Entry[];
  readonly more: boolean;
}): ListingPage<Entry, string> {
  const last = more ? entries.at(-1) : undefined;
  return { entries, next: last?.name ?? last?.prefix };
}
