/** Policy evaluation: an explicit Deny wins, and the default is an implicit deny. */
import { type Holders, isHolder } from '../../access/names/holders.ts';
import { accountOfArn, withProjectId } from './account-number.ts';
import { conditionHolds, takesPatterns } from './condition-operators.ts';
import { coversPrefix, escapeGlob, MatchBudget, matchesGlob, overlapsPrefix } from './glob.ts';
import {
  asBytes,
  minioConditionHolds,
  minioContext,
  minioCoversAction,
  minioTargets,
  type Target,
} from './minio-rules.ts';
import type { PolicyRequest, PrincipalNames } from './policy-request.ts';
import type { Condition, PrincipalSet, Statement } from './policy-types.ts';

export type Verdict = 'allow' | 'deny' | 'silent';

/** The policies of one decision share one `effort`. A policy that exhausts it denies. */
export function evaluatePolicy(
  statements: readonly Statement[],
  question: PolicyRequest,
  effort = new MatchBudget(),
): Verdict {
  const { principal } = question;
  if (
    principal?.nameSuffix !== undefined &&
    evaluatePolicy(statements, withoutSuffix(question, principal), effort) === 'deny'
  )
    return 'deny';
  const verdict = verdictOf(statements, question, effort);
  if (principal !== undefined || verdict === 'deny' || !statements[0]?.isForAnonymous)
    return verdict;
  // MinIO accepts an upload whatever its ACL.
  if (question.isNew && question.action === 's3:PutObjectAcl') return verdict;
  // A migrated bucket policy grants only what MinIO's rules grant too.
  const asInMinio = statements.map((one): Statement => ({ ...one, isMinio: true }));
  const context = (key: string) => (key === 'aws:username' ? [''] : question.context(key));
  // Callers ask about one statement at a time, and another statement may allow the read or the
  // upload.
  const alone = { ...question, context, reveals: undefined, isNew: false };
  const inMinio = verdictOf(asInMinio, alone, effort);
  return inMinio === 'allow' ? verdict : inMinio;
}

function verdictOf(
  statements: readonly Statement[],
  question: PolicyRequest,
  effort: MatchBudget,
): Verdict {
  let verdict: Verdict = 'silent';
  const evaluation = { ...question, action: question.action.toLowerCase(), effort };
  for (const statement of statements) {
    const isApplied = applies(statement, evaluation);
    if (effort.isSpent) return 'deny';
    if (!isApplied) continue;
    if (!statement.allows) return 'deny';
    verdict = 'allow';
  }
  return verdict;
}

function withoutSuffix(question: PolicyRequest, principal: PrincipalNames): PolicyRequest {
  const { nameSuffix = '', arns, ...account } = principal;
  const strip = (text: string) => text.replaceAll(nameSuffix, '');
  const context = (key: string) =>
    key === 'aws:username' || key === 'aws:principalarn'
      ? question.context(key)?.map(strip)
      : question.context(key);
  return {
    ...question,
    context,
    holders: undefined,
    principal: { ...account, arns: arns.map(strip) },
  };
}

type Evaluation = PolicyRequest & { readonly effort: MatchBudget };

function applies(statement: Statement, question: Evaluation): boolean {
  const { principals, allows, isMinio, isForAnonymous } = statement;
  if (isForAnonymous && question.principal !== undefined) return false;
  // A name that restricts applies to whoever has it.
  const holders = allows === principals?.inverted ? undefined : question.holders;
  if (principals && isNamed(principals, question.principal, holders) === principals.inverted)
    return false;
  const own = isMinio ? { ...question, context: minioContext(question.context) } : question;
  const targets = isMinio ? minioTargets(statement, question) : [question];
  const covers = isMinio ? minioCoversAction : coversAction;
  return (
    targets.some(
      (target) =>
        covers(statement, target.action, own.effort) && coversResource(statement, target, own),
    ) && statement.conditions.every((condition) => holds(condition, statement, own))
  );
}

function coversAction(
  { actions, notActions }: Statement,
  action: string,
  effort: MatchBudget,
): boolean {
  return actions.some((pattern) => matchesGlob(pattern, action, effort)) !== notActions;
}

function coversResource(statement: Statement, target: Target, question: Evaluation): boolean {
  const { allows, resources, notResources, isMinio } = statement;
  const isPrefix = question.isPrefix === true && target.exactResource === undefined;
  const matchesPrefix = allows === notResources ? overlapsPrefix : coversPrefix;
  const matches = isPrefix ? matchesPrefix : matchesGlob;
  const encode = isMinio ? asBytes : asItIs;
  const resource = encode(target.resource);
  const ofAccount = accountOfArn(resource);
  const named = (pattern: string): boolean => {
    const own = ofAccount === undefined ? pattern : withProjectId(pattern, [ofAccount]);
    const expanded = substitute(own, question, escapeGlob);
    return (
      expanded === target.exactResource || matches(encode(expanded), resource, question.effort)
    );
  };
  return resources.some(named) !== notResources;
}

function holds(condition: Condition, statement: Statement, question: Evaluation): boolean {
  const { operator, key, values } = condition;
  // A negated operator would hold for every request, and so lift the author's restriction.
  if (condition.isUnevaluated && statement.allows) return false;
  if (question.isPrefix && key.startsWith('s3:existingobjecttag/')) return !statement.allows;
  const quote = takesPatterns(operator) ? escapeGlob : asItIs;
  const own = accountKeys.test(key) ? inOwnTerms(values, question) : values;
  const expected = own.map((value) => substitute(value, question, quote));
  const compare = statement.isMinio ? minioConditionHolds : conditionHolds;
  const actual = valuesOf(key, question);
  // MinIO's admin API attaches policies by name, so a Deny of some policies covers all there.
  if (key === 'iam:policyarn' && actual === undefined && /^iam:(at|de)tach/.test(question.action))
    return !statement.allows;
  return compare(operator, actual, expected, question.effort);
}

/** The account of an IAM resource is the account in its ARN. */
function valuesOf(
  key: string,
  { context, resource }: PolicyRequest,
): readonly string[] | undefined {
  const account = key === 'aws:resourceaccount' ? accountOfArn(resource) : undefined;
  return account === undefined ? context(key) : [account];
}

const accountKeys = /^(iam:policyarn|aws:principal(arn|account)|(aws|s3):resourceaccount)$/;

function inOwnTerms(values: readonly string[], question: PolicyRequest): readonly string[] {
  const projects = [question.principal?.accountId, valuesOf('aws:resourceaccount', question)?.[0]];
  return values.map((value) => withProjectId(value, projects));
}

function isNamed(set: PrincipalSet, who: PrincipalNames | undefined, holders?: Holders): boolean {
  if (set.everyone) return true;
  if (who === undefined) return false;
  if (set.canonical.includes(who.canonicalId)) return true;
  return set.aws.some(
    (name) =>
      namesPrincipal(name, who, holders) ||
      withProjectId(name, [who.accountId]) === who.accountId ||
      isRootOf(withProjectId(name, [who.accountId]), who.accountId) ||
      // Ceph's ARN for an account owner: no account, and the canonical ID as the user name.
      name === `arn:aws:iam:::user/${who.canonicalId}`,
  );
}

export function namesPrincipal(arn: string, who: PrincipalNames, holders?: Holders): boolean {
  return who.arns.includes(withProjectId(arn, [who.accountId])) && isHolder(holders, arn, who.id);
}

function isRootOf(arn: string, accountId: string): boolean {
  return /^arn:aws[a-z-]*:iam::([^:]*):root$/.exec(arn)?.[1] === accountId;
}

const asItIs = (text: string): string => text;

/** Expands policy variables to literal text, never patterns: a user may be named `*`. */
function substitute(text: string, question: Evaluation, quote: (text: string) => string): string {
  if (!text.includes('${')) return text;
  return text.replace(/\$\{([^}]{1,100})\}/g, (whole, name: string) => {
    if (name === '*' || name === '?' || name === '$') return quote(name);
    const [key = '', otherwise] = name.split(',').map((word) => word.trim());
    const value = question.context(key.toLowerCase())?.[0] ?? otherwise?.replace(/^'|'$/g, '');
    // MinIO does not expand the empty name of an anonymous caller.
    if (value === '' && otherwise === undefined && /^aws:user(name|id)$/i.test(key))
      return quote(whole);
    const filled = value ?? whole;
    return question.effort.spend(filled.length) ? quote(filled) : '';
  });
}
