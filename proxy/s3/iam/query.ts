/** The input of an IAM or STS action. */
import type { AccessRules } from '../../access/caller.ts';
import type { AccessTrace } from '../../access/decision.ts';
import type { Caller } from '../request/request.ts';
import type { Accounts } from './accounts.ts';
import type { Grounds } from './sharing-records.ts';

export interface Query {
  readonly accounts: Accounts;
  readonly caller: Caller;
  readonly rules?: AccessRules | undefined;
  readonly nowMs: number;
  readonly trace?: AccessTrace;
  readonly region?: string;
  /** What allowed the call, for a key that it creates. */
  readonly grounds: Grounds;
  /** The values of condition keys, by their names in lower case. */
  readonly context: (key: string) => readonly string[] | undefined;
  /** Undefined when it is absent or empty. */
  find(name: string): string | undefined;
  /** Fails `MissingParameter`. */
  get(name: string): string;
}

/** Returns the content of the `ACTIONResult` element. */
export type Action = (query: Query) => Promise<string> | string;
