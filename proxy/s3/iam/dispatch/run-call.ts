/** Runs a signed call of IAM or STS. It is the only way to their handlers. */

import { assert, buildAnswer, listingBytes } from '#common';
import { heldBytesOf } from '../../../build-reply.ts';
import { accountActions } from '../actions/account-actions.ts';
import { groupActions } from '../actions/group-actions.ts';
import { roleActions } from '../actions/role-actions.ts';
import { assumeRole, sessionActions } from '../actions/session-actions.ts';
import { sharedPolicyActions } from '../actions/shared-policy-actions.ts';
import { tagActions } from '../actions/tag-actions.ts';
import { userActions } from '../actions/user-actions.ts';
import type { Action } from '../query.ts';
import { authorizeAssumption, authorizeCall, type Call, viewOf } from './authorizer.ts';
import { findDeclaration, iamDeclarations, stsDeclarations } from './declarations.ts';

const handlers: Readonly<Record<string, Action>> = {
  ...sessionActions,
  ...userActions,
  ...groupActions,
  ...roleActions,
  ...sharedPolicyActions,
  ...tagActions,
  ...accountActions,
};

export const handledCalls: readonly string[] = [...Object.keys(handlers), 'AssumeRole'];

/** `sent` are the names of the call's parameters. */
export async function runCall(name: string, call: Call, sent: readonly string[]): Promise<string> {
  const declaration = findDeclaration(name);
  if (declaration === stsDeclarations.AssumeRole)
    return await assumeRole(viewOf(call, declaration), await authorizeAssumption(call));
  const handler = handlers[name];
  assert(declaration !== undefined && handler !== undefined, 'a call is declared and handled');
  const grounds = await authorizeCall(call, declaration, sent);
  const handle = async () => await handler(viewOf({ ...call, grounds }, declaration));
  if (/^(Get|List)/.test(name)) {
    const workBytes = /^(List|GetGroup$|GetAccountSummary)/.test(name) ? listingBytes() : 0;
    return await buildAnswer(handle, { workBytes, bytesOf: heldBytesOf });
  }
  const inner = await handle();
  if (Object.hasOwn(iamDeclarations, name)) await call.accounts.changed(call.caller.account);
  return inner;
}
