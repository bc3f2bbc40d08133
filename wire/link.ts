/** An ordered message transport between two nodes: a gRPC stream or a framed socket. */
import type { Failure, LentBuffers } from '#common';

export interface LinkEvents {
  /** A message of one frame or more; it belongs to the receiver. `payload` is its end, lent from the aligned pool (`codec/payload.ts`). */
  message(message: Buffer, payload?: Buffer): void;
  /** Called once, when nothing more will come; `why` is absent when the other end left in good order. */
  ended(why?: unknown): void;
}

export type Sent = (error?: Error | null) => void;

export interface Link {
  /** Blank bytes that a message must begin with, for the link's own use. */
  readonly headBytes: number;
  /** A blob is sent in parts of at most this size. */
  readonly partBytesMax: number;
  /** Where the memory of large messages comes from, when it may be given back. */
  readonly buffers?: LentBuffers;
  /** Who is at the other end, for logs. */
  readonly peer: string;
  /** Must be called in the turn in which the link was made. */
  start(events: LinkEvents): void;
  /** Sends one message from several buffers. `sent` is called when it has been written, or with an error if it may not have been. */
  write(pieces: readonly Buffer[], sent: Sent): void;
  /** Stops reading, and so in time holds the other end back. */
  pause(): void;
  resume(): void;
  /** Tells the other end why, and ends. */
  refuse(why: Failure): void;
  /** Ends when everything written has left. */
  end(): void;
  /** Ends at once. */
  destroy(): void;
}
