/** The principal of a Swift request, and its values of S3's condition keys. */

import type { Caller, Principal } from '../../access/caller.ts';
import type { Resource } from '../../access/decision.ts';
import { matchBudgetOf } from '../../s3/access/glob.ts';
import { type ConditionSource, contextOf } from '../../s3/access/request-context.ts';

export function swiftPrincipal(caller: Caller): Principal {
  const { origin } = caller;
  return {
    api: 'swift',
    caller,
    trace: origin?.exchange.trace,
    conditions: (on) => contextOf(conditionSourceOf(caller, on), on, on.object),
    // The subrequests of a bulk request share its origin, and so its budget.
    budget: () => origin && matchBudgetOf(origin),
  };
}

/** `x-amz-…` headers have no effect in Swift, so they must not satisfy a condition. */
const sharedHeaders = ['referer', 'user-agent'] as const;

function conditionSourceOf(
  { identity, grant, origin }: Caller,
  { account, object }: Resource,
): ConditionSource {
  const headers = new Map<string, string>();
  for (const name of sharedHeaders) {
    const value = origin?.exchange.headers[name];
    if (value !== undefined) headers.set(name, value);
  }
  const query = new Map<string, string>();
  for (const [ours, theirs] of [
    ['prefix', 'prefix'],
    ['delimiter', 'delimiter'],
    ['limit', 'max-keys'],
    ['version-id', 'versionId'],
  ] as const) {
    const value = origin?.query.get(ours);
    if (value !== undefined) query.set(theirs, value);
  }
  return {
    // A signed URL acts for the account, not for a named user.
    caller:
      identity === undefined || grant !== undefined
        ? undefined
        : { accessKey: '', identity, account },
    nowMs: origin?.nowMs ?? 0,
    clientIp: origin?.exchange.peer?.remoteAddress ?? '',
    secure: origin?.exchange.secure ?? false,
    head: { headers },
    query,
    key: object?.key ?? '',
    signature: undefined,
  };
}
