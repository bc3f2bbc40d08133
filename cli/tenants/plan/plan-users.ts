/** The changes of users, and of their roles, keys and policies. */
import type { TenantRole } from '#core/control/calls/tenant-call-table';
import {
  type Key,
  keyFields,
  projectKeyFields,
  type User,
  userFields,
} from '../file/declarations.ts';
import { passwordOf, secretOf } from '../read-cloud.ts';
import type { Change, Plan } from './plan.ts';
import { findPolicyChange } from './plan-policy.ts';

interface Subject {
  readonly name: string;
  /** The project of an IAM user. */
  readonly iam: string | undefined;
  /** As commands name it. */
  readonly reference: string;
  readonly wanted: User | undefined;
  readonly present: User | undefined;
}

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
      planUser(plan, subject, wanted, iam === undefined && principals.has(reference));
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
      const holder = holders.get(key) ?? reference;
      holders.set(key, holder);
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
  return new Set(JSON.stringify(buckets.map(({ policy }) => policy)).match(/(?<=:user\/)[^"]+/g));
}

/** A policy cannot name a disabled user, so one that `isPrincipal` is disabled afterwards. */
function planUser(
  plan: Plan,
  { name, iam, reference, present }: Subject,
  user: User,
  isPrincipal: boolean,
): void {
  const isLate = isPrincipal && user.enabled === false;
  if (isLate && present?.enabled !== false)
    plan.changes.push({
      ...{ action: 'change', kind: 'user', name, details: ['enabled: false'], isLate },
      make: (call) => call('user-disable', { name }),
    });
  const wanted = isLate ? { enabled: undefined } : user;
  if (user.passwordEnv && user.passwordFile)
    plan.refuse(user, 'passwordFile', 'give either passwordEnv or passwordFile');
  const { changed, details, asks } = plan.compare({ enabled: userFields.enabled }, wanted, present);
  const password = plan.cloud.matching.has(user) ? undefined : passwordOf(user);
  if (password !== undefined) details.push('a new password');
  if (password !== undefined && present) asks.push('its former password and its tokens end');
  if (present !== undefined && details.length === 0) return;
  const [project] = rolesOf(user, undefined);
  plan.changes.push({
    ...{ action: present ? 'change' : 'create', kind: 'user', name: reference, details, asks },
    make: async (call) => {
      if (!present) await call('tenant-user-create', { name, iam, project });
      if (changed.enabled !== undefined)
        await call(changed.enabled ? 'user-enable' : 'user-disable', { name: reference });
      if (password !== undefined) await call('user-password', { name, password });
    },
  });
}

/** The projects in which the user has a role afterwards. */
const rolesOf = (wanted: User | undefined, present: User | undefined): string[] =>
  [...new Map([...(present?.roles ?? []), ...(wanted?.roles ?? [])])].flatMap(([project, role]) =>
    role === null ? [] : project,
  );

const roleChange = (
  { name, present }: Subject,
  project: string,
  role: TenantRole | null,
): Change => {
  const before = present?.roles?.get(project);
  return {
    action: role === null ? 'remove' : before ? 'change' : 'create',
    kind: 'role',
    name: `of ${name} in ${project}`,
    details: [[before, role].filter(Boolean).join(' -> ')],
    asks: [before, role].includes('admin')
      ? [`it ${role === 'admin' ? 'gains' : 'loses'} a role that administers the whole cloud`]
      : [],
    make: (call) =>
      role === null
        ? call('user-role', { name, project, role: 'none' })
        : call('tenant-role-set', { name, project, role }),
  };
};

function planRoles(plan: Plan, subject: Subject, { roles }: User): void {
  for (const [project, role] of roles ?? [])
    if (!plan.hasProject(project))
      plan.refuse(roles, project, `there is no project ${project}. Add it under projects`);
    else if (role !== (subject.present?.roles?.get(project) ?? null))
      plan.changes.push(roleChange(subject, project, role));
}

const losesRole = ({ prunes }: Plan, { wanted, present }: Subject, project: string): boolean =>
  present?.roles?.has(project) === true &&
  (wanted?.roles?.has(project) ? wanted.roles.get(project) === null : prunes);

function planKey(plan: Plan, subject: Subject, key: string, wanted: Key): void {
  const { name, iam, reference } = subject;
  const present = subject.present?.keys?.get(key);
  if (wanted.secretEnv && wanted.secretFile)
    plan.refuse(wanted, 'secretFile', 'give either secretEnv or secretFile');
  const [only, other] = rolesOf(
    subject.wanted,
    subject.wanted?.roles?.size ? undefined : subject.present,
  );
  const byDefault = iam ?? (other ? undefined : only);
  const moved = losesRole(plan, subject, present?.project ?? '') ? byDefault : undefined;
  const project = wanted.project ?? moved ?? present?.project ?? byDefault;
  if (project === undefined)
    plan.refuse(
      subject.wanted?.keys,
      key,
      `the key ${key} needs a project, since ${name} has not exactly one role`,
    );
  else if (!plan.hasProject(project))
    plan.refuse(wanted, 'project', `there is no project ${project}. Add it under projects`);
  const { name: keyName, expires } = keyFields;
  const fields = { name: keyName, expires, project: projectKeyFields.project };
  const { changed, details, asks } = plan.compare(
    fields,
    present ? { ...wanted, project } : wanted,
    present,
  );
  if (present && changed.project !== undefined) asks.push(`its clients get project ${project}`);
  const secret = plan.cloud.matching.has(wanted) ? undefined : secretOf(wanted);
  if (present && secret !== undefined) {
    details.push('a new secret');
    asks.push('clients with the former secret are refused');
  }
  if (present !== undefined && details.length === 0) return;
  const terms = { keyName: changed.name, expiresAtMs: changed.expires };
  const isUnknown = present === undefined && secret === undefined;
  plan.changes.push({
    ...{
      action: present ? 'change' : 'create',
      kind: 'key',
      name: `${key} of ${reference}`,
      details,
      asks,
    },
    warning: isUnknown
      ? 'nobody can use it until secretEnv or secretFile gives it a secret'
      : undefined,
    make: (call) => call('tenant-key-set', { name, iam, key, secret, project, ...terms }),
  });
}

function planPolicies(plan: Plan, { name, iam, reference, present }: Subject, { policies }: User) {
  for (const [policyName, wanted] of policies ?? []) {
    const line = plan.file.lineOf(policies, policyName);
    const change = findPolicyChange(plan, {
      wanted,
      present: present?.policies?.get(policyName),
      line,
    });
    if (change === undefined) continue;
    if (policyName.startsWith('bucket-') && !present?.policies?.has(policyName))
      plan.refuse(
        policies,
        policyName,
        'names that begin with bucket- belong to grants. Choose another',
      );
    plan.changes.push({
      ...{ action: change.action, kind: 'policy', name: `${policyName} of ${reference}` },
      make: (call) =>
        call('tenant-user-policy-set', { name, iam, policyName, policy: change.render() }),
    });
  }
}

/** Only of the users and in the projects that the file names, since others may have other files. */
function planOmitted(plan: Plan, subject: Subject): void {
  const { wanted, present, reference } = subject;
  const isNamed = (project = '') =>
    wanted !== undefined || plan.file.tenants.projects?.has(project);
  for (const [key, { project }] of present?.keys ?? [])
    if (isNamed(project) && !wanted?.keys?.has(key))
      plan.prune({
        ...{ action: 'remove', kind: 'key', name: `${key} of ${reference}` },
        asks: ['its secret is lost, and its clients are refused'],
        make: (call) => call('user-key-delete', { name: reference, key }),
      });
  for (const project of present?.roles?.keys() ?? [])
    if (isNamed(project) && !wanted?.roles?.has(project))
      plan.prune(roleChange(subject, project, null));
  for (const name of present?.policies?.keys() ?? [])
    if (wanted && !wanted.policies?.has(name)) plan.omitted.push(`policy ${name} of ${reference}`);
}
