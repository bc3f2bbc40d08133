/**
 * Renders the entries of a listing into reused memory, as a long loop. A few entries are encoded at
 * a time: flattening one string of all entries costs twice as much.
 */
import { Buffer } from 'node:buffer';
import { type Clock, Filling, giveBack, LentBuffers, visitInLongLoop } from '#common';

export interface ListingFrame {
  readonly open: string;
  readonly separator: string;
  readonly close: string;
}

const buffers = new LentBuffers(8 * 1024 * 1024);
/** The size of an S3 entry with a short key. */
const usualEntryBytes = 320;

/** The result may be lent. */
export async function renderListing<T>(
  clock: Clock,
  entries: readonly T[],
  render: (entry: T) => string,
  { open, separator, close }: ListingFrame,
): Promise<Buffer> {
  const document = new GrowingText(open.length + entries.length * usualEntryBytes);
  document.add(open);
  let before = '';
  await visitInLongLoop(clock, entries, (some) => {
    let text = '';
    for (const entry of some) {
      text += before + render(entry);
      before = separator;
    }
    document.add(text);
  });
  document.add(close);
  return document.lend();
}

class GrowingText {
  private memory: Filling;

  constructor(expectedBytes: number) {
    this.memory = Filling.spare(buffers, expectedBytes);
  }

  add(text: string): void {
    const { roomBytes } = this.memory;
    // UTF-8 has at most three bytes for a code unit, so most pieces need not be measured.
    const bytesMax = 3 * text.length <= roomBytes ? roomBytes : Buffer.byteLength(text);
    if (bytesMax > roomBytes) {
      const earlier = this.lend();
      this.memory = Filling.spare(buffers, 2 * (earlier.length + bytesMax));
      this.memory.append(earlier);
      giveBack(earlier);
    }
    this.memory.appendText(text);
  }

  lend(): Buffer {
    return buffers.lendView(this.memory.finish());
  }
}
