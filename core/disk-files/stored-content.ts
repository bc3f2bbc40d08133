/** Bytes that can be read at any offset: a file, an object or a volume. */
export interface StoredContent {
  readonly sizeBytes: number;
  /** The content is encrypted with a key that a project can delete. */
  readonly needsKey?: boolean;
  /** Leaving the iteration early stops reading. */
  read(offset: number, length: number): AsyncIterable<Buffer>;
}
