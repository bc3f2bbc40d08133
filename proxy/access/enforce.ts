/** `decide` for the checks that refuse a request. They leave the reason in the request's trace. */
import type { Action } from './action-table.ts';
import type { AccessTrace, Principal } from './caller.ts';
import { decide } from './decide.ts';
import type { Decision, Resource } from './decision.ts';

export function enforce(principal: Principal, action: Action, resource: Resource): Decision {
  const decision = decide(principal, action, resource);
  const { trace, caller } = principal;
  if (trace === undefined) return decision;
  if (decision.effect !== 'allow') trace.refusal = { caller, action, resource, decision };
  else {
    if (caller.grant !== undefined) trace.isGranted = true;
    if (trace.isAllowed !== true && isAddressed(trace, resource)) {
      trace.isAllowed = true;
      trace.onAllowed?.();
    }
    noteObject(trace, action, resource);
  }
  return decision;
}

const isAddressed = ({ account, bucket }: AccessTrace, resource: Resource): boolean =>
  account === undefined ? resource.bucket?.name === bucket : resource.account === account;

/** As many as a bulk request has by default. */
const othersMax = 10_000;

function noteObject(trace: AccessTrace, action: Action, { bucket, object }: Resource): void {
  if (bucket === undefined || object === undefined || object.isPrefix === true) return;
  if (object.key === trace.object && bucket.name === trace.bucket) return;
  trace.others ??= [];
  const [, lastBucket, lastKey] = trace.others.at(-1) ?? [];
  // Further decisions on an object concern details, such as its tags.
  if (lastKey === object.key && lastBucket === bucket.name) return;
  if (trace.others.length < othersMax) trace.others.push([action, bucket.name, object.key]);
}

export const isAllowed = (principal: Principal, action: Action, resource: Resource): boolean =>
  enforce(principal, action, resource).effect === 'allow';

/** For an action that needs no Allow. Only an explicit Deny refuses the action. */
export function isDenied(principal: Principal, action: Action, resource: Resource): boolean {
  const decision = decide(principal, action, resource);
  const { trace, caller } = principal;
  if (decision.effect === 'deny' && trace) trace.refusal = { caller, action, resource, decision };
  return decision.effect === 'deny';
}
