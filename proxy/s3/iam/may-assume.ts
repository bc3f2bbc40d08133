/** Whether a caller may assume a role. */

import type { AccessRules, AccessTrace } from '../../access/caller.ts';
import { isAllowed } from '../../access/enforce.ts';
import { accountOf } from '../../authenticator.ts';
import { accountOfArn } from '../access/account-number.ts';
import { iamPrincipal } from '../access/s3-principal.ts';
import type { Caller } from '../request/request.ts';
import type { Role } from './store.ts';

/** Who makes a call of IAM or STS. */
export interface Requester {
  readonly caller: Caller;
  readonly rules?: AccessRules | undefined;
  readonly trace?: AccessTrace;
  /** The values of condition keys, by their names in lower case. */
  readonly context: (key: string) => readonly string[] | undefined;
}

/** Whether a session's role could still be assumed. */
export function mayAssume(query: Requester, arn: string, { trust, trustHolders }: Role): boolean {
  const resource = { account: accountOf(accountOfArn(arn) ?? ''), arn, trust, trustHolders };
  return isAllowed(iamPrincipal(query), 'sts:AssumeRole', resource);
}
