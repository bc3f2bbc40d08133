/** An ordered message transport between two nodes: a gRPC stream or a framed socket. */
import type { Failure, LentBuffers } from '#common';

export interface NodeTransportEvents {
  /** The receiver owns the message. `payload` is its end, lent from the aligned pool. */
  message(message: Buffer, payload?: Buffer): void;
  /** Called once, at the end. `why` is absent if the peer closed cleanly. */
  ended(why?: unknown): void;
}

export type WriteCallback = (error?: Error | null) => void;

export interface NodeTransport {
  /** Blank bytes that each message must start with, for the transport's header. */
  readonly headBytes: number;
  readonly partBytesMax: number;
  /** The pool of large received messages, if their memory may be returned to it. */
  readonly buffers?: LentBuffers;
  readonly peer: string;
  /** Must be called in the tick in which the transport was created. */
  start(events: NodeTransportEvents): void;
  /** Sends one message. `sent` is called once it is written, or with an error if it may not be. */
  write(pieces: readonly Buffer[], sent: WriteCallback): void;
  /** Stops reading, which applies backpressure to the peer. */
  pause(): void;
  resume(): void;
  refuse(why: Failure): void;
  /** Closes after everything written has been sent. */
  end(): void;
  destroy(): void;
}
