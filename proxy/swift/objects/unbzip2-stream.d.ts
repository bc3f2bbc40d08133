/** The parts of unbzip2-stream below its stream. */
declare module 'unbzip2-stream/lib/bit_iterator.js' {
  const bitIterator: (nextChunk: () => Uint8Array) => { readonly bytesRead: number };
  export = bitIterator;
}

declare module 'unbzip2-stream/lib/bzip2.js' {
  const bzip2: {
    /** Returns the size of the stream's blocks, in units of 100,000 bytes. */
    header(bits: object): number;
    /** Reads one block. Returns the stream's CRC so far, or null at the stream's end. */
    decompress(
      bits: object,
      add: (byte: number) => void,
      symbols: Int32Array,
      blockBytes: number,
      crc: number,
    ): number | null;
  };
  export = bzip2;
}
