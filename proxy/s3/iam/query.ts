/** The input of an IAM or STS action. */
import type { Accounts } from './accounts.ts';
import type { Requester } from './may-assume.ts';
import type { Grounds } from './sharing-records.ts';

export interface Query extends Requester {
  readonly accounts: Accounts;
  readonly nowMs: number;
  readonly region?: string;
  /** What allowed the call, for a key that it creates. */
  readonly grounds: Grounds;
  /** Undefined when it is absent or empty. */
  find(name: string): string | undefined;
  /** Fails `MissingParameter`. */
  get(name: string): string;
}

/** Returns the content of the `ACTIONResult` element. */
export type Action = (query: Query) => Promise<string> | string;
