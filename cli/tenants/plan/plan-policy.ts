/** What the policies of buckets and of IAM users share. */
import { isDeepStrictEqual } from 'node:util';
import { badInput } from '#common/input/bad-input';
import { parsePolicy } from '#proxy/s3/access/policy-document';
import { admitsByAddress, isPublicPolicy } from '#proxy/s3/access/public-policy';
import type { Tenants } from '../file/declarations.ts';
import { attempt } from '../file/forms.ts';
import { type Policy, renderPolicy } from '../file/policy.ts';
import type { Change, Plan } from './plan.ts';

interface Compared {
  readonly wanted: Policy | null | undefined;
  readonly present: Policy | null | undefined;
  readonly line: number;
  readonly bucket?: string;
}

interface PolicyChange extends Pick<Change, 'action'> {
  readonly isPublic: boolean;
  /** Anyone from certain addresses, which `public: off` does not block. */
  readonly isByAddress?: boolean;
  /** A new project has its ID only after it was created. */
  readonly render: () => string | null;
}

const anyId = '0'.repeat(32);

/** Undefined if nothing changes. */
export function findPolicyChange(
  plan: Plan,
  { wanted, present, line, bucket }: Compared,
): PolicyChange | undefined {
  if (wanted === undefined || (wanted === null && !present)) return undefined;
  if (wanted === null) return { action: 'remove', isPublic: false, render: () => null };
  const document = plan.cloud.policyOf(JSON.stringify(wanted));
  // A stored name is bound to its former user, and must be stored again for a new one.
  const isRebound = principalsIn(JSON.stringify(document)).some(
    (user) => hasUser(plan.file.tenants, user) && !hasUser(plan.cloud, user),
  );
  if (isDeepStrictEqual(document, present) && !isRebound) return undefined;
  let isPublic = false;
  let isByAddress = false;
  const check = () => {
    const json = renderPolicy(document, (name) => {
      if (plan.hasProject(name)) return anyId;
      throw badInput(`there is no project ${name}. Add it under projects`);
    });
    refuseMissingUsers(plan, JSON.stringify(document), JSON.stringify(present ?? ''));
    const bounds = bucket === undefined ? { project: anyId } : { bucket };
    const statements = parsePolicy(json, { ...bounds, isNew: true });
    isPublic = bucket !== undefined && isPublicPolicy(statements);
    isByAddress = bucket !== undefined && !isPublic && admitsByAddress(statements);
  };
  attempt(plan, line, check, 'policy');
  const render = () => renderPolicy(document, (name) => plan.cloud.projectIds.get(name) ?? name);
  return { action: present ? 'change' : 'create', isPublic, isByAddress, render };
}

function principalsIn(json: string) {
  const principals = json.match(/"Principal":\{"AWS":(\[[^\]]*\]|"[^"]*")/g)?.join() ?? '';
  const users = principals.matchAll(/iam::\$\{project:([^}]+)\}:user\/([^"*?/]+)"/g);
  return [...users].map(([arn, project = '', name = '']) => ({ arn, project, name }));
}

const hasUser = ({ users, projects }: Tenants, user: { project: string; name: string }) =>
  users?.has(user.name) || projects?.get(user.project)?.iamUsers?.has(user.name);

/** The cloud would refuse such a principal too, but only after other changes were made. */
function refuseMissingUsers({ file, cloud }: Plan, json: string, replaced: string): void {
  for (const user of principalsIn(json)) {
    const { arn, project, name } = user;
    const exists = hasUser(file.tenants, user) || hasUser(cloud, user);
    if (!exists && name !== cloud.administrator && !replaced.includes(arn))
      throw badInput(`project ${project} has no user ${name}. Add it, or correct the name`);
  }
}
