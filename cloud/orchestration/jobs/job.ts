/** Pure work on user input. `compute.ts` runs it under a budget, in a worker unless it is small. */

export interface Job<Input, Output> {
  /** Unique among the jobs in `thread.ts`. */
  readonly name: string;
  /** Input and output must be plain data (`transfer.ts`). A job may be run twice. */
  run(input: Input): Output;
  /** Drops the unused parts of the input before it is sent to a worker. */
  narrow?(input: Input): Input;
}
