/** Evaluates the preconditions of a write. Pure. */
import { objectFailure } from './failures.ts';
import type { ObjectInfo, WriteConditions } from './object-service.ts';

function listed(etags: readonly string[], etag: string): boolean {
  return etags.some((candidate) => candidate === '*' || candidate.toLowerCase() === etag);
}

/** The ETag that clients see. For a static large object it derives from the segments. */
export function publicEtag(info: ObjectInfo): string {
  return (info.kind === 'slo' ? info.system['slo-etag'] : undefined) ?? info.etag;
}

function conditionFailed(condition: string): Error {
  const message = 'The object does not meet the precondition. Read it again before retrying';
  return objectFailure('condition-failed', message, { facts: { condition } });
}

/** The failure when `DeleteOptions.onlyIf` does not hold. */
export function ruleNoLongerApplies(): Error {
  return conditionFailed('only-if');
}

/** Throws `condition-failed`, or `object-missing` for If-Match on a missing object. */
export function checkConditions(
  conditions: WriteConditions,
  present: ObjectInfo | undefined,
): void {
  const { ifMatch, ifNoneMatch, ifUnmodifiedSinceS } = conditions;
  if (ifMatch !== undefined && present === undefined) {
    const message = 'The precondition requires an existing object. Check the name';
    throw objectFailure('object-missing', message, { facts: { condition: 'if-match' } });
  }
  if (present === undefined) return;
  const etag = publicEtag(present);
  if (ifMatch !== undefined && !listed(ifMatch, etag)) throw conditionFailed('if-match');
  if (ifNoneMatch !== undefined && listed(ifNoneMatch, etag))
    throw conditionFailed('if-none-match');
  if (
    ifUnmodifiedSinceS !== undefined &&
    Math.floor(present.modifiedUs / 1_000_000) > ifUnmodifiedSinceS
  )
    throw conditionFailed('if-unmodified-since');
  if (present.modifiedUs > (conditions.ifUnmodifiedSinceUs ?? Infinity))
    throw conditionFailed('if-unmodified-since');
  if (conditions.ifDeleteAtS !== undefined && conditions.ifDeleteAtS !== present.deleteAtS)
    throw conditionFailed('if-delete-at');
  for (const [name, value] of Object.entries(conditions.ifSystem ?? {}))
    if ((present.system[name] ?? '') !== value) throw conditionFailed('if-system');
  checkSizeAndTime(conditions, present);
}

function checkSizeAndTime({ ifSize, ifModifiedAtS }: WriteConditions, present: ObjectInfo): void {
  const sameSize = ifSize === undefined || ifSize === present.size;
  const sameTime =
    ifModifiedAtS === undefined || Math.floor(present.modifiedUs / 1_000_000) === ifModifiedAtS;
  if (!sameSize || !sameTime) throw conditionFailed(sameSize ? 'if-modified-at' : 'if-size');
}

/** A missing object passes all conditions. Behind a delete marker, only `*` matches. */
export function checkDeletion(
  conditions: WriteConditions,
  present: ObjectInfo | undefined,
  hasMarker: boolean,
): void {
  if (present !== undefined) checkConditions(conditions, present);
  else if (hasMarker && conditions.ifMatch?.includes('*') !== true)
    throw conditionFailed('if-match');
}
