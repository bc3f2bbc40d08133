/** What an operation calls to pay for its work. */

/** How a request body reports to its request's turn. */
export interface BodyPace {
  /** The request now waits for its client, and so does no work. */
  pause(): void;
  /** The size of the next chunk, which is processed without a break. */
  chunkBytes(wanted: number): number;
  /** Waits until the request may process so many bytes of its body. */
  received(bytes: number): Promise<void> | undefined;
}

export interface Turn {
  /**
   * Runs one of the parts into which the request fans out, when its turn has come. It counts as a
   * request, and is never refused. `work` must neither read from the client nor start parts.
   */
  part<T>(cost: number, work: () => Promise<T>): Promise<T>;
  /** Like `part`, for the next of parts that run one after the other. It may read the body. */
  next(cost: number): Promise<void>;
  /** Pays for the entries of a listing. */
  listed(entries: number): void;
  /** Makes each chunk of stored data wait for a turn. */
  paced(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer>;
}

/** For requests that the process makes to its own handlers. */
export const freeTurn: Turn = {
  part: (_cost, work) => work(),
  next: async () => undefined,
  listed: () => undefined,
  paced: (chunks) => chunks,
};
