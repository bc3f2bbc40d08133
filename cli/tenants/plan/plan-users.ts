/** The changes of users, and of their roles, keys and policies. */
import { type TenantRole, tenantRoles } from '#core/control/calls/tenant-call-table';
import { type User, userFields } from '../file/declarations.ts';
import type { Policy } from '../file/policy.ts';
import { passwordOf } from '../read-cloud.ts';
import { type Change, inSequence, type Make } from './order.ts';
import type { Plan } from './plan.ts';
import { planKey, rolesOf, type UserSubject as Subject } from './plan-key.ts';
import {
  findPolicyChange,
  principalsIn,
  stageOf,
  storableInterim,
  storedText,
} from './plan-policy.ts';

type Users = ReadonlyMap<string, User> | undefined;

export function planUsers(plan: Plan, caller: string | undefined): void {
  const { cloud } = plan;
  const { projects, users } = plan.file.tenants;
  if (users?.has(cloud.administrator))
    plan.refuse(
      users,
      cloud.administrator,
      `${cloud.administrator} is the cloud's own administrator, which the file cannot change. Choose another name`,
    );
  refuseLockout(plan, caller);
  const subjects = [
    ...subjectsOf(undefined, users, cloud.users),
    ...[...new Set([...(projects?.keys() ?? []), ...cloud.projects.keys()])].flatMap((name) =>
      subjectsOf(name, projects?.get(name)?.iamUsers, cloud.projects.get(name)?.iamUsers),
    ),
  ];
  refuseSharedKeys(plan, subjects);
  refuseOtherCase(plan, subjects);
  const principals = usersInPolicies(plan);
  for (const subject of subjects) {
    const { wanted, iam, reference } = subject;
    if (wanted !== undefined) {
      planUser(plan, subject, wanted, principals.has(subject.name));
      planRoles(plan, subject, wanted);
      for (const [accessKey, key] of wanted.keys ?? []) planKey(plan, subject, accessKey, key);
      planPolicies(plan, subject, wanted);
    } else if (iam === undefined || projects?.has(iam)) plan.omitted.push(`user ${reference}`);
    if (reference !== caller) planOmitted(plan, subject);
  }
}

/** The run would stop halfway, and the same login could not complete it. */
function refuseLockout(plan: Plan, caller: string | undefined): void {
  if (caller === undefined) return;
  const [wanted, present] = [plan.file.tenants, plan.cloud].map(({ users }) => users?.get(caller));
  const cause = `${caller} is applying this file, and would lose its access. Apply it as another administrator`;
  if (wanted?.enabled === false) plan.refuse(wanted, 'enabled', cause);
  for (const [project, role] of wanted?.roles ?? [])
    if (role !== 'admin' && present?.roles?.get(project) === 'admin')
      plan.refuse(wanted?.roles, project, cause);
}

const subjectsOf = (iam: string | undefined, wanted: Users, present: Users): Subject[] =>
  [...new Set([...(wanted?.keys() ?? []), ...(present?.keys() ?? [])])].map((name) => ({
    ...{ name, iam, reference: iam === undefined ? name : `${iam}:${name}` },
    ...{ wanted: wanted?.get(name), present: present?.get(name) },
  }));

function refuseSharedKeys(plan: Plan, subjects: readonly Subject[]): void {
  const holders = new Map<string, string>();
  for (const { present, reference } of subjects)
    for (const key of present?.keys?.keys() ?? []) holders.set(key, reference);
  for (const { wanted, reference } of subjects)
    for (const key of wanted?.keys?.keys() ?? []) {
      const holder = holders.getOrInsert(key, reference);
      if (holder !== reference)
        plan.refuse(
          wanted?.keys,
          key,
          `the access key ${key} belongs to ${holder}. Choose another`,
        );
    }
}

/** IAM does not tell names apart by their case. */
function refuseOtherCase(plan: Plan, subjects: readonly Subject[]): void {
  const ofIam = subjects.filter(({ iam }) => iam !== undefined);
  for (const same of Map.groupBy(ofIam, (one) => `${one.iam}:${one.name.toLowerCase()}`).values()) {
    const holder = same.find(({ present }) => present) ?? same[0];
    for (const { iam = '', name } of same.filter((one) => one !== holder))
      plan.refuse(
        plan.file.tenants.projects?.get(iam)?.iamUsers,
        name,
        `IAM takes ${name} for ${holder?.name}. Write that, or choose another name`,
      );
  }
}

function usersInPolicies({ file }: Plan): Set<string> {
  const buckets = [...(file.tenants.projects?.values() ?? [])].flatMap((one) => [
    ...(one.buckets?.values() ?? []),
  ]);
  return new Set(buckets.flatMap(({ policy }) => principalsIn(policy)).map(({ name }) => name));
}

/** A user that `isPrincipal` must exist before the policy that names it is stored. */
function planUser(
  plan: Plan,
  { name, iam, reference, present }: Subject,
  user: User,
  isPrincipal: boolean,
): void {
  if (user.passwordEnv && user.passwordFile)
    plan.refuse(user, 'passwordFile', 'give either passwordEnv or passwordFile');
  const { changed, details, asks } = plan.compare({ enabled: userFields.enabled }, user, present);
  const password = plan.cloud.matching.has(user) ? undefined : passwordOf(user);
  if (password !== undefined) details.push('a new password');
  if (password !== undefined && present) asks.push('its former password and its tokens end');
  if (present !== undefined && details.length === 0) return;
  const [project] = rolesOf(user, undefined);
  const create: Make = (call) => call('tenant-user-create', { name, iam, project });
  const enable: Make = (call) => call('user-enable', { name: reference });
  const restrict: Make = async (call) => {
    if (changed.enabled === false) await call('user-disable', { name: reference });
    if (password !== undefined) await call('user-password', { name, password });
  };
  const ofNew = isPrincipal
    ? { prepare: create, widen: restrict }
    : { widen: inSequence(create, restrict) };
  plan.changes.push({
    ...{ action: present ? 'change' : 'create', kind: 'user', name: reference, details, asks },
    steps: present ? { narrow: restrict, widen: changed.enabled ? enable : undefined } : ofNew,
  });
}

const roleChange = (
  { name, present }: Subject,
  project: string,
  role: TenantRole | null,
): Change => {
  const before = present?.roles?.get(project);
  const isLower = !role || (before && tenantRoles.indexOf(role) > tenantRoles.indexOf(before));
  const make: Make = (call) =>
    role === null
      ? call('user-role', { name, project, role: 'none' })
      : call('tenant-role-set', { name, project, role });
  return {
    action: role === null ? 'remove' : before ? 'change' : 'create',
    kind: 'role',
    name: `of ${name} in ${project}`,
    details: [[before, role].filter(Boolean).join(' -> ')],
    asks: [before, role].includes('admin')
      ? [`it ${role === 'admin' ? 'gains' : 'loses'} a role that administers the whole cloud`]
      : [],
    steps: { [isLower ? 'narrow' : 'widen']: make },
  };
};

function planRoles(plan: Plan, subject: Subject, { roles }: User): void {
  for (const [project, role] of roles ?? [])
    if (!plan.hasProject(project))
      plan.refuse(roles, project, `there is no project ${project}. Add it under projects`);
    else if (role !== (subject.present?.roles?.get(project) ?? null))
      plan.changes.push(roleChange(subject, project, role));
}

function planPolicies(plan: Plan, { name, iam, reference, present }: Subject, { policies }: User) {
  for (const [policyName, wanted] of policies ?? []) {
    const line = plan.file.lineOf(policies, policyName);
    const former = present?.policies?.get(policyName) ?? null;
    const change = findPolicyChange(plan, { wanted, present: former, line });
    if (change === undefined) continue;
    if (policyName.startsWith('bucket-') && !present?.policies?.has(policyName))
      plan.refuse(
        policies,
        policyName,
        'names that begin with bucket- belong to grants. Choose another',
      );
    const store =
      (policy: Policy | null): Make =>
      (call) =>
        call('tenant-user-policy-set', { name, iam, policyName, policy: storedText(plan, policy) });
    // A new user has no key yet.
    const stage = present ? stageOf(former, change.document) : 'widen';
    const interim = stage === 'pivot' ? store(storableInterim(former, change.document)) : undefined;
    plan.changes.push({
      ...{ action: change.action, kind: 'policy', name: `${policyName} of ${reference}` },
      steps: { [stage]: store(change.document) },
      interim: interim && { user: reference, make: interim },
    });
  }
}

/**
 * Covers only the users and projects that the file names, since other files may describe the rest.
 */
function planOmitted(plan: Plan, subject: Subject): void {
  const { wanted, present, reference } = subject;
  const isNamed = (project = '') =>
    wanted !== undefined || plan.file.tenants.projects?.has(project);
  for (const [key, { project }] of present?.keys ?? [])
    if (isNamed(project) && !wanted?.keys?.has(key))
      plan.prune({
        ...{ action: 'remove', kind: 'key', name: `${key} of ${reference}` },
        asks: ['its secret is lost, and its clients are refused'],
        steps: { narrow: (call) => call('user-key-delete', { name: reference, key }) },
      });
  for (const project of present?.roles?.keys() ?? [])
    if (isNamed(project) && !wanted?.roles?.has(project))
      plan.prune(roleChange(subject, project, null));
  for (const name of present?.policies?.keys() ?? [])
    if (wanted && !wanted.policies?.has(name)) plan.omitted.push(`policy ${name} of ${reference}`);
}
