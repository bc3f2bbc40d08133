/** Asks `decide` about a Swift request, and renders its refusals. */

import type { Action } from '../../access/action-table.ts';
import type { Caller } from '../../access/caller.ts';
import { decide } from '../../access/decide.ts';
import type { Decision, Resource } from '../../access/decision.ts';
import { enforce } from '../../access/enforce.ts';
import { refusal, type SwiftRefusal } from '../refusal.ts';
import { swiftPrincipal } from './swift-principal.ts';

/** Throws 401 for anonymous callers and 403 for others, without details. */
export function authorize(caller: Caller, action: Action, resource: Resource): void {
  if (effectOf(caller, action, resource) !== 'allow') throw denial(caller, resource.account);
}

/** Notes a refusal as the reason for the request's error. */
export const effectOf = (caller: Caller, action: Action, resource: Resource): Decision['effect'] =>
  enforce(swiftPrincipal(caller), action, resource).effect;

/** For checks in which a refusal does not fail the request. */
export const isPermitted = (caller: Caller, action: Action, resource: Resource): boolean =>
  decide(swiftPrincipal(caller), action, resource).effect === 'allow';

export function denial(caller: Caller, account: string): SwiftRefusal {
  if (caller.identity !== undefined && caller.grant === undefined) return refusal('forbidden');
  const realm = encodeURIComponent(account);
  return refusal('unauthorized', '', { 'WWW-Authenticate': `Swift realm="${realm}"` });
}
