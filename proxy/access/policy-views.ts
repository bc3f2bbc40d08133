/** Stored policies as statements, and what a statement means for particular kinds of request. */
import { withProjectId } from '../s3/access/account-number.ts';
import { issuerOf } from '../s3/access/condition-keys.ts';
import { matchesGlob } from '../s3/access/glob.ts';
import { parsePolicy } from '../s3/access/policy-document.ts';
import type { Statement } from '../s3/access/policy-types.ts';
import { S3Failure } from '../s3/reply/s3-failure.ts';

const cachedLengthMax = 16 * 1024 * 1024;

function cached(parse: (text: string) => readonly Statement[]) {
  const known = new Map<string, readonly Statement[]>();
  let length = 0;
  return (text: string): readonly Statement[] => {
    let statements = known.get(text);
    if (statements !== undefined) return statements;
    statements = parse(text);
    length += text.length;
    if (length > cachedLengthMax) {
      known.clear();
      length = text.length;
    }
    known.set(text, statements);
    return statements;
  };
}

/** The statements of an identity's or a session's policy. */
export const statementsOf = cached((text) => parsePolicy(text, {}));

/** A trust policy that an earlier release stored may be malformed. It trusts nobody. */
export const trustStatementsOf = cached((text) => {
  try {
    return parsePolicy(text, { trust: true });
  } catch (error) {
    if (error instanceof S3Failure) return [];
    throw error;
  }
});

export const isPrincipalKey = (key: string): boolean =>
  /^aws:(username|userid|principal)/.test(key);

/**
 * MinIO ignores the resources of admin actions. A policy that was written for IAM must not grant
 * them by accident, as `NotAction: iam:*` or `Action: *` on buckets would.
 */
export function forAdminApi(statement: Statement): Statement[] {
  const { allows, notActions, notResources, resources } = statement;
  const anywhere = { ...statement, resources: ['*'], notResources: false };
  const actions = statement.actions.filter((action) => action.startsWith('admin:'));
  if (allows && notActions) return [];
  if (!notResources && resources.includes('*')) return [anywhere];
  if (allows) return [{ ...anywhere, actions }];
  const isOnBuckets = !notResources && resources.every((one) => one.startsWith('arn:aws:s3:'));
  // MinIO matches `NotAction` against the empty bucket and key of an admin request.
  const isOnRoot = statement.isMinio && resources.some((one) => matchesGlob(one, 'arn:aws:s3:::/'));
  if (!isOnBuckets || isOnRoot) return [anywhere];
  return notActions ? [] : [{ ...anywhere, actions }];
}

/** An Allow must name the OpenID provider: `*` stands for the cloud's own users. */
export function forIssuer(issuer: string): (statement: Statement) => Statement[] {
  const isProvider = (name: string) => issuerOf(name) === issuer;
  return ({ principals, ...rest }) => {
    const { federated = [], everyone = false, inverted = false } = principals ?? {};
    const isNamed = federated.some(isProvider) || (everyone && !rest.allows);
    return (rest.allows ? isNamed && !inverted : isNamed !== inverted) ? [rest] : [];
  };
}

const isUserKey = (key: string): boolean => /^aws:(username|userid|principalarn)$/.test(key);

const namesUserOf = (project: string, { principals }: Statement): boolean =>
  principals?.inverted === false &&
  principals.aws.some((name) =>
    withProjectId(name, [project]).startsWith(`arn:aws:iam::${project}:user/`),
  );

/** Whether the statement may apply to some of the project's users and not to others. */
export const isAboutUsersOf = (project: string, statement: Statement): boolean =>
  namesUserOf(project, statement) || statement.conditions.some(({ key }) => isUserKey(key));

/** Widens a statement about particular users of the project to all of them. */
export function forAnyUserOf(project: string): (statement: Statement) => Statement {
  return (statement) => {
    const { principals: _, ...rest } = statement;
    const conditions = statement.conditions.filter(({ key }) => !isUserKey(key));
    return { ...(namesUserOf(project, statement) ? rest : statement), conditions };
  };
}
