/** The options and the result of checking a signature of either version. */
import type { Clock } from '#common';
import type { PayloadPlan } from '../body/payload.ts';
import type { Caller, SignatureDetails } from '../request/request.ts';
import type { RequestHead } from '../request/request-head.ts';
import type { KeySources } from './find-key.ts';
import type { SigningKeys } from './signing-key.ts';

export interface AuthenticateOptions extends KeySources {
  readonly clock: Clock;
  readonly keys: SigningKeys;
  readonly clockSkewMaxS: number;
  /** Empty accepts every region. */
  readonly region: string;
  readonly baseDomains: readonly string[];
  readonly followsMinio?: boolean;
}

export interface Authenticated {
  /** Undefined for an anonymous request. */
  readonly caller: Caller | undefined;
  readonly payload: PayloadPlan;
  readonly signature: SignatureDetails | undefined;
  /** Includes the headers that a presigner moved into the query. */
  readonly head: RequestHead;
}
