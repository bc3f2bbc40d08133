/**
 * Rejects new policy statements that would not work as intended. Stored statements must still load.
 */
import { S3Failure } from '../reply/s3-failure.ts';
import { whyIneffective, whyUnrestricted } from './check-deny.ts';
import { conditionKeySupport, type KeyPlace } from './condition-keys.ts';
import { expectedValue } from './condition-operators.ts';
import { matchesGlob } from './glob.ts';
import { isIamAction } from './iam-actions.ts';
import { isAccountAction, isKnownAction } from './known-actions.ts';
import { whyNotAsInMinio } from './minio-rules.ts';
import type { Condition, PolicyBounds, Statement } from './policy-types.ts';

export function malformedPolicy(message: string): S3Failure {
  return new S3Failure('MalformedPolicy', { message });
}

const quoted = (text: string): string => JSON.stringify(text.slice(0, 128));

export function checkStatement(statement: Statement, bounds: PolicyBounds): void {
  const { actions, notActions, resources, conditions } = statement;
  for (const condition of conditions) checkValues(condition);
  checkRestrictingActions(statement);
  const difference = statement.isMinio && whyNotAsInMinio(statement);
  if (difference) throw malformedPolicy(`${difference}.`);
  // A user's policy may be about other services of AWS, whose names are not known here.
  if (!notActions && !actions.some(isOfThisServer)) return;
  for (const resource of resources) checkArn(resource);
  const place = { ...bounds, federated: statement.principals?.federated };
  for (const condition of conditions) if (!isTlsFloor(condition)) checkKey(condition.key, place);
  for (const text of [...resources, ...conditions.flatMap(({ values }) => values)])
    for (const [, variable = ''] of text.matchAll(/\$\{([^},]*)/g))
      if (!/^[*?$]$/.test(variable)) checkKey(variable.trim(), place);
  const checked = { ...statement, conditions: conditions.filter((each) => !isTlsFloor(each)) };
  const reason = (statement.allows ? whyUnrestricted : whyIneffective)(checked, bounds);
  if (reason === undefined) return;
  const part = statement.allows ? 'A condition of an Allow' : 'A Deny';
  throw malformedPolicy(`${part} of the policy would have no effect: ${reason.slice(0, 512)}.`);
}

function isOfThisServer(action: string): boolean {
  const [service = ''] = action.split(':');
  return ['s3', 'iam', 'sts', 'admin'].some((ours) => matchesGlob(service, ours));
}

/** AWS accepts unknown actions in user policies. That is unsafe only where they restrict. */
function checkRestrictingActions({ allows, actions, notActions, resources }: Statement): void {
  if (allows !== notActions) return;
  const isOnBuckets = resources.every((resource) => resource.startsWith('arn:aws:s3:'));
  for (const action of actions) {
    if (isMistyped(action, isOnBuckets))
      throw malformedPolicy(`Policy has invalid action: ${quoted(action)}`);
    if (!allows && /^sts:get(sessiontoken|calleridentity)$/.test(action))
      throw malformedPolicy(
        `A Deny of ${action} would have no effect: as at AWS, it needs no permission. Remove the action.`,
      );
  }
}

function isMistyped(action: string, isOnBuckets: boolean): boolean {
  const [service = '', name = ''] = action.split(':');
  if (service === 's3') return !isKnownAction(action) && !isAccountAction(action);
  if (service === 'iam' || service === 'sts') return !isIamAction(action);
  // An action of S3 under the name of another service.
  return isOnBuckets && !isOfThisServer(action) && !name.includes('*') && isKnownAction(name);
}

function checkArn(resource: string): void {
  if (resource.split(':').length >= 6 || /^[^/]*\*$/.test(resource)) return;
  throw malformedPolicy(`Policy has invalid resource: ${quoted(resource)} is not an ARN`);
}

function checkValues({ operator, key, values }: Condition): void {
  for (const value of values) {
    const expected = /^\$\{[^}]+\}$/.test(value) ? undefined : expectedValue(operator, value);
    if (expected !== undefined)
      throw malformedPolicy(
        `Invalid value ${quoted(value)} for ${quoted(key)} in the ${operator} condition: expected ${expected}. Write several values as a JSON array.`,
      );
  }
}

/** The usual Deny of TLS before 1.2 needs no value: no listener accepts those versions. */
function isTlsFloor({ operator, key, values }: Condition): boolean {
  const isBelow = /^NumericLessThan(IfExists)?$/.test(operator);
  return key === 's3:tlsversion' && isBelow && values.every((value) => Number(value) <= 1.2);
}

function checkKey(key: string, place: KeyPlace): void {
  const support = conditionKeySupport(key, place);
  if (support === 'unknown')
    throw malformedPolicy(`Policy has an invalid condition key: ${quoted(key)}`);
  if (support === 'not-implemented')
    throw new S3Failure('NotImplemented', {
      message: `The condition key ${quoted(key)} is not implemented. Remove the condition, or use another key.`,
    });
}
