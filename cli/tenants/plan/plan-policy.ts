/** What the policies of buckets and of IAM users share. */
import { isDeepStrictEqual } from 'node:util';
import { badInput } from '#common/input/bad-input';
import { parsePolicy } from '#proxy/s3/access/policy-document';
import { admitsByAddress, isPublicPolicy } from '#proxy/s3/access/public-policy';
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
  if (isDeepStrictEqual(document, present)) return undefined;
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

/** The cloud would refuse such a principal too, but only after other changes were made. */
function refuseMissingUsers({ file, cloud }: Plan, json: string, replaced: string): void {
  const principals = json.match(/"Principal":\{"AWS":(\[[^\]]*\]|"[^"]*")/g)?.join() ?? '';
  const users = /iam::\$\{project:([^}]+)\}:user\/([^"*?/]+)"/g;
  for (const [arn, project = '', name = ''] of principals.matchAll(users)) {
    const exists = [file.tenants, cloud].some(
      (one) => one.users?.has(name) || one.projects?.get(project)?.iamUsers?.has(name),
    );
    if (!exists && name !== cloud.administrator && !replaced.includes(arn))
      throw badInput(`project ${project} has no user ${name}. Add it, or correct the name`);
  }
}
