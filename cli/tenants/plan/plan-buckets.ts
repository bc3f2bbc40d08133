/** The changes of buckets, and of their grants and policies. */
import { parseCode } from '../../commands/buckets/erasure.ts';
import { resources } from '../../commands/buckets/quota.ts';
import type { Call } from '../connection.ts';
import { bucketSettings, ruleFields } from '../file/declarations.ts';
import type { Values } from '../file/forms.ts';
import { type Change, inSequence, type Make } from './order.ts';
import type { Difference, Plan } from './plan.ts';
import { findPolicyChange, storedText } from './plan-policy.ts';
import { planPublic, type BucketSubject as Subject } from './plan-public.ts';

type Settings = Difference<typeof bucketSettings>;

export function planBuckets(plan: Plan): void {
  const { projects } = plan.cloud;
  const owners = new Map<string, string>();
  for (const [project, { buckets }] of projects)
    for (const name of buckets?.keys() ?? []) owners.set(name, project);
  for (const [project, { buckets }] of plan.file.tenants.projects ?? []) {
    const existing = projects.get(project)?.buckets;
    for (const [container, wanted] of buckets ?? []) {
      const subject = { project, container, wanted, present: existing?.get(container) };
      if (subject.present === undefined && owners.has(container))
        plan.refuse(
          buckets,
          container,
          `bucket ${container} belongs to project ${owners.get(container)}, and cannot move. Choose another name`,
        );
      owners.set(container, owners.get(container) ?? project);
      planBucket(plan, subject);
      planGrants(plan, subject);
    }
    for (const [container, present] of existing ?? []) {
      if (buckets?.has(container)) continue;
      plan.omitted.push(`bucket ${container}`);
      planGrants(plan, { project, container, wanted: {}, present });
    }
  }
}

function planBucket(plan: Plan, subject: Subject): void {
  const { project, container, wanted, present } = subject;
  const named = { project, container };
  refuseContradictions(plan, subject);
  const line = plan.file.lineOf(wanted, 'policy');
  const policy = findPolicyChange(plan, {
    wanted: wanted.policy,
    present: present?.policy,
    line,
    bucket: container,
  });
  const settings: Settings = plan.compare(bucketSettings, wanted, present);
  const { changed, details, asks } = settings;
  const { blocks, narrow, widen, ...access } = planPublic(plan, subject, policy);
  details.push(...access.details);
  asks.push(...access.asks);
  const lifecycleRules = planRules(plan, subject, settings);
  const tags = [...(wanted.tags ?? [])].filter(([key, value]) => present?.tags?.get(key) !== value);
  details.push(...tags.map(([key, value]) => `tag ${key}: ${value}`));
  if (changed.erasure) plan.codes.set(changed.erasure, plan.file.lineOf(wanted, 'erasure'));
  const more = {
    ...(tags.length > 0 && { tags }),
    ...(lifecycleRules.length > 0 && { lifecycleRules }),
  };
  const create: Make = (call) => {
    const text = storedText(plan, policy?.document ?? null) ?? undefined;
    const { quota: quotaBytes, objects: quotaObjects, erasure } = changed;
    const code = erasure && parseCode(erasure);
    return call('bucket-create', {
      ...named,
      quotaBytes,
      quotaObjects,
      code,
      blocks,
      policy: text,
    });
  };
  const set: Make = (call) => setBucket(call, subject, { changed, more });
  if (present === undefined || details.length > 0)
    plan.changes.push({
      ...{ action: present ? 'change' : 'create', kind: 'bucket', name: container, details, asks },
      steps: present ? { prepare: set, narrow, widen } : { widen: inSequence(create, set, widen) },
    });
  if (policy === undefined) return;
  const isOpened = wanted.public !== 'off' && wanted.publicAccessBlock === undefined;
  const pivot: Make = (call) =>
    call('tenant-policy-set', { ...named, policy: storedText(plan, policy.document), isOpened });
  const isAdmitting = isOpened || !blocks.includes('RestrictPublicBuckets');
  plan.changes.push({
    ...{ action: policy.action, kind: 'policy', name: `of bucket ${container}` },
    warning: policy.warning,
    asks: [
      ...(policy.isPublic && isAdmitting ? ['it admits anyone'] : []),
      ...(policy.isByAddress ? ['it admits anyone from the addresses that it names'] : []),
    ],
    // A new bucket is created with its policy.
    steps: present ? { pivot } : { widen: inSequence() },
  });
}

function refuseContradictions(plan: Plan, { wanted, present }: Subject): void {
  const isLocked = wanted.objectLock ?? present?.objectLock;
  if (isLocked && (wanted.versioning ?? 'on') !== 'on')
    plan.refuse(wanted, 'versioning', 'a bucket with Object Lock needs versioning: on');
  if ((wanted.erasure ?? present?.erasure) && (wanted.disks ?? present?.disks) === 'ssd')
    plan.refuse(wanted, wanted.disks ? 'disks' : 'erasure', 'an erasure code excludes disks: ssd');
  const hasVersions = [wanted.versioning, present?.versioning].some((one = 'off') => one !== 'off');
  if (wanted.expireVersionsDays && !isLocked && !hasVersions)
    plan.refuse(wanted, 'expireVersionsDays', 'expireVersionsDays needs versioning: on');
  if (new Set([...(wanted.tags?.keys() ?? []), ...(present?.tags?.keys() ?? [])]).size > 50)
    plan.refuse(wanted, 'tags', 'a bucket can have at most 50 tags');
}

/** What a rule in the file omits stays, since a rule without its prefix would delete more. */
function planRules(
  plan: Plan,
  { container, wanted, present }: Subject,
  { details, asks }: Settings,
) {
  for (const id of present?.lifecycle?.keys() ?? [])
    if (!wanted.lifecycle?.has(id))
      plan.omitted.push(`lifecycle rule ${id} of bucket ${container}`);
  return [...(wanted.lifecycle ?? [])].flatMap(([id, rule]) => {
    const before = present?.lifecycle?.get(id) ?? undefined;
    const isUndescribed =
      !before && plan.cloud.undescribed.includes(`bucket ${container}: lifecycle rule ${id}`);
    if (rule === null) {
      if (!before && !isUndescribed) return [];
      details.push(`without rule ${id}`);
      return { id };
    }
    if (isUndescribed)
      plan.refuse(
        wanted.lifecycle,
        id,
        `rule ${id} has settings that the file cannot describe. Choose another ID, or remove it first with none`,
      );
    const {
      prefix = '',
      expireDays = null,
      expireVersionsDays = null,
      expireUploadsDays = null,
    } = { ...before, ...rule };
    const days = { expireDays, expireVersionsDays, expireUploadsDays };
    const given = Object.entries(days).filter(([, count]) => count !== null);
    if (given.length === 0)
      plan.refuse(
        wanted.lifecycle,
        id,
        `rule ${id} has no days, and would do nothing. To remove it, write none`,
      );
    // With another prefix, the rule deletes other objects.
    const difference = plan.compare(
      ruleFields,
      { prefix, ...days },
      before?.prefix === prefix ? before : undefined,
    );
    if (difference.details.length === 0) return [];
    if (before?.prefix && prefix === '') difference.details.unshift('without its prefix');
    details.push(`rule ${id} (${difference.details.join(', ')})`);
    asks.push(...difference.asks.map((one) => `by rule ${id}, ${one}`));
    return { id, prefix, ...Object.fromEntries(given) };
  });
}

async function setBucket(
  call: Call,
  { project, container, present }: Subject,
  { changed, more }: { readonly changed: Values<typeof bucketSettings>; readonly more: object },
): Promise<void> {
  const named = { project, container };
  const { quota: quotaBytes, objects: quotaObjects, erasure, versioning } = changed;
  const limits = { ...named, quotaBytes, quotaObjects };
  // An erasure code is refused while the bucket has chosen SSDs.
  if (erasure !== undefined && present?.disks === 'ssd')
    await call('bucket-set', { ...named, disks: changed.disks });
  if (present && erasure !== undefined)
    await call('bucket-create', { ...limits, code: parseCode(erasure) });
  else if (present && (quotaBytes ?? quotaObjects) !== undefined)
    await call('bucket-quota', limits);
  const rates = {
    [resources.requests]: changed.requests,
    [resources.bandwidth]: changed.bandwidth,
  };
  if ((changed.requests ?? changed.bandwidth) !== undefined)
    await call('quota-set', { name: project, bucket: container, limits: rates });
  // Only versioning that was on can be suspended.
  if (versioning === 'suspended' && present?.versioning !== 'on')
    await call('bucket-set', { ...named, versioning: true });
  const daysOf = (days: number | null | undefined) => (days === null ? 0 : days);
  const options = {
    versioning: versioning && versioning === 'on',
    objectLock: changed.objectLock ?? undefined,
    expireDays: daysOf(changed.expireDays),
    expireVersionsDays: daysOf(changed.expireVersionsDays),
    ...{ encryption: changed.encryption, disks: changed.disks },
    ...{ corsOrigins: changed.cors, ...more },
  };
  if (Object.values(options).some((one) => one !== undefined))
    await call('bucket-set', { ...named, ...options });
}

function planGrants(plan: Plan, { project, container, wanted, present }: Subject): void {
  const change = (user: string, right: string | null): Change => {
    const before = present?.grants?.get(user);
    const make: Make = (call) =>
      call('tenant-grant-set', { project, container, user, right: right ?? 'none' });
    return {
      action: right === null ? 'remove' : before ? 'change' : 'create',
      kind: 'grant',
      name: `of bucket ${container} to ${user}`,
      details: [[before, right].filter(Boolean).join(' -> ')],
      steps: { [right === null || before === 'write' ? 'narrow' : 'widen']: make },
    };
  };
  const named = new Set<string>();
  for (const [typed, right] of wanted.grants ?? []) {
    const user = findUser(plan, project, typed);
    if (user === undefined) {
      if (right !== null)
        plan.refuse(
          wanted.grants,
          typed,
          `there is no user ${typed}. Add it under users or iamUsers, or name an IAM user of another project as PROJECT:NAME`,
        );
    } else if (named.has(user))
      plan.refuse(wanted.grants, typed, `${user} has two grants. Remove one`);
    else if (right !== (present?.grants?.get(user) ?? null)) plan.changes.push(change(user, right));
    if (user !== undefined) named.add(user);
  }
  for (const user of present?.grants?.keys() ?? [])
    if (!named.has(user)) plan.prune(change(user, null));
  for (const entry of plan.cloud.otherAcls.get(present ?? {}) ?? [])
    plan.omitted.push(`${entry} of bucket ${container}`);
}

/** The file's own users come first, so that a user of the same name elsewhere gets nothing. */
function findUser({ file, cloud }: Plan, project: string, typed: string): string | undefined {
  const [, scope = project, name = typed] = /^(.+):([^:]+)$/s.exec(typed) ?? [];
  for (const { users, projects } of [file.tenants, cloud]) {
    if (users?.has(typed)) return typed;
    if (projects?.get(scope)?.iamUsers?.has(name)) return `${scope}:${name}`;
  }
  return typed === cloud.administrator ? typed : undefined;
}
