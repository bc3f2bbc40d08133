/** Finds a Deny that no request can match, and a condition of an Allow that restricts nothing. */
import { withProjectId } from './account-number.ts';
import { isEverPresent, typeOfKey } from './condition-keys.ts';
import { conditionHolds } from './condition-operators.ts';
import { MatchBudget, matchesGlob, overlapsPrefix } from './glob.ts';
import { appliesTo, isAccountAction, isKnownAction, matchingActions } from './known-actions.ts';
import type { Condition, PolicyBounds, Statement } from './policy-types.ts';

/** Why the statement denies less than it says; undefined if no such reason is known. */
export function whyIneffective(statement: Statement, bounds: PolicyBounds): string | undefined {
  const { actions, notActions, resources, notResources, conditions } = statement;
  // A variable may stand for any text.
  const patterns = notResources ? [] : resources.map((each) => each.replace(/\$\{.*?\}/g, '*'));
  // In MinIO, `BUCKET/*` covers the bucket too.
  const buckets = statement.isMinio ? patterns.map((each) => each.replace(/\/\**$/, '')) : [];
  const listed = notActions || notResources || bounds.trust === true ? [] : actions;
  return [
    ...patterns.map((pattern) => ofResource(pattern, statement, bounds)),
    ...listed.map((action) => ofAction(action, [...patterns, ...buckets], bounds)),
    ...conditions.map((condition) => ofCondition(condition, statement, bounds)),
  ].find((reason) => reason !== undefined);
}

/** Why a condition of an Allow holds for every request; undefined if no such reason is known. */
export function whyUnrestricted(statement: Statement, bounds: PolicyBounds): string | undefined {
  return statement.conditions
    .filter(({ operator, values }) => conditionHolds(operator, undefined, values))
    .map(({ key }) => whyAbsent(key, statement, bounds))
    .find((reason) => reason !== undefined);
}

const overlaps = (pattern: string, prefix: string): boolean =>
  overlapsPrefix(pattern, prefix, new MatchBudget());

function ofResource(pattern: string, { actions }: Statement, { bucket }: PolicyBounds) {
  if (!/^arn:[^:]*:s3:/i.test(pattern)) return undefined;
  if (bucket !== undefined) {
    const arn = `arn:aws:s3:::${bucket}`;
    if (matchesGlob(pattern, arn) || overlaps(pattern, `${arn}/`)) return undefined;
    return `the resource ${pattern} matches neither ${arn} nor its objects`;
  }
  const isLocal = overlaps(pattern, 'arn:aws:s3:::') && !/^arn:aws:s3:::([:/]|$)/.test(pattern);
  if (isLocal || isForeignTarget(pattern, actions)) return undefined;
  return `the resource ${pattern} matches no bucket. Write arn:aws:s3:::BUCKET or arn:aws:s3:::BUCKET/KEY, without a region or an account`;
}

/** The region field names a replication target, unless it looks like a region given by mistake. */
function isForeignTarget(pattern: string, actions: readonly string[]): boolean {
  const target = /^arn:aws:s3:([a-z0-9*?-]+)::./.exec(pattern)?.[1];
  if (target === undefined) return false;
  if (actions.some((action) => action.startsWith('s3:replicate'))) return true;
  const replicates = actions.some((action) => matchesGlob(action, 's3:replicateobject'));
  return replicates && !/^[a-z]{2}(-[a-z]+)+-\d+$/.test(target);
}

function ofAction(action: string, patterns: readonly string[], { project }: PolicyBounds) {
  const ofS3 = patterns.filter(
    (pattern) => pattern.startsWith('arn:aws:s3:') || overlaps(pattern, 'arn:aws:s3:::'),
  );
  const misses = `the action ${action} applies to none of its resources`;
  if (action === 's3:listallmybuckets')
    return patterns.some((pattern) => matchesGlob(pattern, 'arn:aws:s3:::*'))
      ? undefined
      : `${misses}. Use the resource *`;
  if (action.startsWith('s3:') && !isAccountAction(action) && isKnownAction(action))
    return appliesTo(action, ofS3)
      ? undefined
      : `${misses}. Write arn:aws:s3:::BUCKET for a bucket, and arn:aws:s3:::BUCKET/* for its objects`;
  if (!action.startsWith('iam:') || project === undefined) return undefined;
  const isOwn = (pattern: string) =>
    [project, 'aws'].some((account) =>
      overlaps(withProjectId(pattern, [project]), `arn:aws:iam::${account}:`),
    );
  return patterns.some(isOwn)
    ? undefined
    : `${misses}. Use *, or an ARN that starts with arn:aws:iam::${project}:`;
}

/** These are authorized before the object is read, so its tags are unknown. */
const withoutTags =
  /^(putobject|deleteobject(version)?|abortmultipartupload|listmultipartuploadparts|bypassgovernanceretention|replicate.*)$/;

const policyArnActions = ['user', 'group', 'role'].flatMap((holder) => [
  `iam:attach${holder}policy`,
  `iam:detach${holder}policy`,
]);

function ofCondition(
  { operator, key, values }: Condition,
  statement: Statement,
  bounds: PolicyBounds,
) {
  const type = /(IpAddress|Numeric|Date|Bool|Arn)/.exec(operator)?.[1];
  const isNegated = operator.includes('Not');
  if (type !== undefined && !isNegated && ![type, undefined].includes(typeOfKey(key)))
    return `the operator ${operator} does not fit the key ${key}`;
  const isRange = key === 'aws:sourceip' && values.some((value) => value.includes('/'));
  if (isRange && type === undefined && !isNegated)
    return `${operator} compares text. Use IpAddress for an address range`;
  // The statement applies to the requests that lack the key.
  return conditionHolds(operator, undefined, values)
    ? undefined
    : whyAbsent(key, statement, bounds);
}

/** Why none of the statement's requests has a value for the key. */
function whyAbsent(key: string, statement: Statement, bounds: PolicyBounds): string | undefined {
  if (!isEverPresent(key, { ...bounds, federated: statement.principals?.federated }))
    return `no request has the condition key ${key}`;
  if (statement.notActions) return undefined;
  const attaches = (action: string) => policyArnActions.some((name) => matchesGlob(action, name));
  if (key === 'iam:policyarn' && !statement.actions.some(attaches))
    return `none of its actions has the condition key ${key}`;
  const named = statement.actions.flatMap(matchingActions);
  if (named.length === 0) return undefined;
  if (/^s3:(prefix|delimiter|max-keys)$/.test(key) && named.every(({ onObjects }) => onObjects))
    return `only listings have the condition key ${key}. Put the prefix into the resource`;
  const hasTags = named.some(({ name, onObjects }) => onObjects && !withoutTags.test(name));
  if (key.startsWith('s3:existingobjecttag/') && !hasTags)
    return `none of its actions has the condition key ${key}`;
  return undefined;
}
