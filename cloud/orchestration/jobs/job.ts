/** A piece of pure work on what users send. `compute.ts` runs it under a budget, in a worker thread unless it is small. */

export interface Job<Input, Output> {
  /** Unique among those of `thread.ts`. */
  readonly name: string;
  /** Input and output are data (`transfer.ts`). It may be started twice. */
  run(input: Input): Output;
  /** The input without what this run will not read, for sending it to a thread. */
  narrow?(input: Input): Input;
}
