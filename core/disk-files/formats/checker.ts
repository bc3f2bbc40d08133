/** Checks a stream whose header matches one format. */
import type { Inspection } from './inspection.ts';

export interface Checker {
  /** Receives every byte exactly once, in order. */
  feed(chunk: Buffer): void;
  /** `tail` is the last 1 to 2 KiB of the stream, or all of a shorter stream. */
  finish(totalBytes: number, tail: Buffer): Inspection;
}
