/** What an admitted request calls before it does further work. */

/** How a request body reports to admission. */
export interface BodyPace {
  /** The request now waits for its client, and so does no work. */
  pause(): void;
  /** The size of the next chunk, which is processed without a break. */
  chunkBytes(wanted: number): number;
  /** Waits until the request may process so many bytes of its body. */
  received(bytes: number): Promise<void> | undefined;
}

export interface Ticket {
  /**
   * Queues and runs one of the parts into which the request fans out. A part counts as a request,
   * and is never refused. `work` must neither read from the client nor start parts.
   */
  part<T>(work: () => Promise<T>, bytes?: number): Promise<T>;
  /** Like `part`, for the next of parts that run one after the other. It may read the body. */
  next(): Promise<void>;
  /** Queues each chunk of stored data. */
  paced(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer>;
}

/** For requests that the process makes to its own handlers. */
export const freeTicket: Ticket = {
  part: (work) => work(),
  next: async () => undefined,
  paced: (chunks) => chunks,
};
