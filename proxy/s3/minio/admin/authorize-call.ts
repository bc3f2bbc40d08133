/** Authorizes a call of the admin API by its operation's declaration. */
import type { AdminAction } from '../../../access/action-table.ts';
import { isReseller } from '../../../access/caller.ts';
import { enforce } from '../../../access/enforce.ts';
import { groundsOf, s3Principal } from '../../access/s3-principal.ts';
import type { Grounds } from '../../iam/sharing-records.ts';
import type { S3Request } from '../../request/request.ts';
import type { AdminInput, AdminOperation } from './admin-call.ts';
import { AdminFailure, accessDenied } from './admin-failure.ts';

/** Returns what allowed the call. */
export async function authorizeCall(
  request: S3Request,
  operation: AdminOperation,
  call: AdminInput,
): Promise<Grounds> {
  const require = (action: AdminAction, isOwn = false) => {
    const resource = { account: call.account, arn: '*', isOwn };
    const decision = enforce(s3Principal(request), `admin:${action}`, resource);
    if (decision.effect !== 'allow') throw accessDenied();
    return decision;
  };
  if (operation.isOfCloud && !isReseller(s3Principal(request).caller)) {
    const message = 'Access Denied. This call needs the key of an administrator of the cloud.';
    throw new AdminFailure('AccessDenied', message);
  }
  const { action: declared, parameters } = operation;
  const action =
    typeof declared === 'string'
      ? declared
      : declared.either[(await declared.isSecond(call)) ? 1 : 0];
  // `isOwn` may decrypt the body, which is expensive, so a Deny is found first.
  if (operation.isOwn !== undefined) require(action, true);
  const decision = require(action, await operation.isOwn?.(call));
  for (const [name, needed] of Object.entries(parameters))
    if (needed !== 'none' && call.parameter(name) === 'true') require(needed);
  return groundsOf(call.caller, decision);
}
