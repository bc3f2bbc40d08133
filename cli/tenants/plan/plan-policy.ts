/** What the policies of buckets and of IAM users share. */
import { isDeepStrictEqual } from 'node:util';
import { badInput } from '#common/input/bad-input';
import { isObject, parsePolicy } from '#proxy/s3/access/policy-document';
import { admitsByAddress, isPublicPolicy } from '#proxy/s3/access/public-policy';
import type { Tenants } from '../file/declarations.ts';
import { attempt } from '../file/forms.ts';
import { type Policy, projectIn, renderPolicy } from '../file/policy.ts';
import { denyingAll, interimPolicy, isNarrower } from './interim-policy.ts';
import type { Change, Stage } from './order.ts';
import type { Plan } from './plan.ts';

interface Compared {
  readonly wanted: Policy | null | undefined;
  readonly present: Policy | null | undefined;
  readonly line: number;
  readonly bucket?: string;
}

interface Strangers {
  readonly isPublic: boolean;
  /** Anyone from certain addresses, which `public: off` does not block. */
  readonly isByAddress: boolean;
}

export interface PolicyChange extends Pick<Change, 'action' | 'warning'>, Strangers {
  readonly document: Policy | null;
}

const anyId = '0'.repeat(32);
const nobody = { isPublic: false, isByAddress: false };

/** Undefined if nothing changes. */
export function findPolicyChange(
  plan: Plan,
  { wanted, present, line, bucket }: Compared,
): PolicyChange | undefined {
  if (wanted === undefined || (wanted === null && !present)) return undefined;
  if (wanted === null) return { action: 'remove', document: null, ...nobody };
  const document = plan.cloud.policyOf(JSON.stringify(wanted));
  const principals = principalsIn(document);
  // A stored name is bound to its former user, and must be stored again for a new user.
  const isRebound = principals.some(
    (user) => hasUser(plan.file.tenants, user) && !hasUser(plan.cloud, user),
  );
  if (isDeepStrictEqual(document, present) && !isRebound) return undefined;
  const check = () => {
    const json = renderPolicy(document, (name) => {
      if (plan.hasProject(name)) return anyId;
      throw badInput(`there is no project ${name}. Add it under projects`);
    });
    refuseMissingUsers(plan, principals, principalsIn(present));
    parsePolicy(json, { ...(bucket === undefined ? { project: anyId } : { bucket }), isNew: true });
  };
  const isValid = attempt(plan, line, check, 'policy');
  const idle = principals.find((user) => lacksRole(plan, user));
  return {
    ...{ action: present ? 'change' : 'create', document },
    ...(isValid && bucket !== undefined ? strangersIn(document, bucket) : nobody),
    warning:
      idle &&
      `${idle.name} has no role in project ${idle.project}, so naming it there has no effect`,
  };
}

export function strangersIn(policy: Policy | null | undefined, bucket: string): Strangers {
  if (!policy) return nobody;
  const statements = parsePolicy(
    renderPolicy(policy, () => anyId),
    { bucket },
  );
  const isPublic = isPublicPolicy(statements);
  return { isPublic, isByAddress: !isPublic && admitsByAddress(statements) };
}

/** Call this in a step: a new project has its ID only after it was created. */
export const storedText = ({ cloud }: Plan, policy: Policy | null): string | null =>
  policy === null ? null : renderPolicy(policy, (name) => cloud.projectIds.get(name) ?? name);

/** For an IAM user's policy. */
export function stageOf(former: Policy | null, next: Policy | null): Stage {
  if (isNarrower(former, next)) return 'widen';
  return isNarrower(next, former) ? 'narrow' : 'pivot';
}

/** The Deny statements of both versions together may exceed the limits of a policy. */
export function storableInterim(former: Policy | null, next: Policy | null): Policy | null {
  const interim = interimPolicy(former, next);
  const check = () =>
    interim &&
    parsePolicy(
      renderPolicy(interim, () => anyId),
      { project: anyId, isNew: true },
    );
  return attempt({ mistakes: [] }, 0, check) ? interim : denyingAll;
}

interface Principal {
  readonly project: string;
  readonly name: string;
}

export function principalsIn(policy: unknown): Principal[] {
  const statements = isObject(policy) ? [policy.Statement].flat().filter(isObject) : [];
  const sets = statements.flatMap((one) => [one.Principal, one.NotPrincipal]).filter(isObject);
  return sets
    .flatMap(({ AWS }) => AWS)
    .flatMap((arn) => {
      const [, project, name] =
        /iam::\$\{project:([^}]+)\}:user\/([^*?/]+)$/.exec(String(arn)) ?? [];
      return project && name ? { project: projectIn(project), name } : [];
    });
}

const hasIamUser = ({ projects }: Tenants, { project, name }: Principal) =>
  projects?.get(project)?.iamUsers?.has(name);

const hasUser = (tenants: Tenants, user: Principal) =>
  tenants.users?.has(user.name) || hasIamUser(tenants, user);

function lacksRole({ file, cloud }: Plan, user: Principal): boolean {
  const both = [file.tenants, cloud];
  const [wanted, present] = both.map(({ users }) =>
    users?.get(user.name)?.roles?.get(user.project),
  );
  const isIam = both.some((one) => hasIamUser(one, user));
  return !isIam && user.name !== cloud.administrator && !(wanted === undefined ? present : wanted);
}

/** The cloud would refuse such a principal too, but only after other changes were made. */
function refuseMissingUsers(
  { file, cloud }: Plan,
  principals: readonly Principal[],
  replaced: readonly Principal[],
): void {
  for (const user of principals) {
    const exists = hasUser(file.tenants, user) || hasUser(cloud, user);
    const stays = replaced.some((one) => isDeepStrictEqual(one, user));
    if (!exists && user.name !== cloud.administrator && !stays)
      throw badInput(
        `project ${user.project} has no user ${user.name}. Add it, or correct the name`,
      );
  }
}
