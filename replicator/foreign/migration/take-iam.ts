/**
 * Creates MinIO's policies, groups, users and service accounts through the admin API.
 *
 * Invariant: no key ever has more rights than it had in MinIO. A user is enabled last, and stays
 * disabled if one of its policies with a Deny was left.
 */
import type { ItemLedger } from './item-ledger.ts';
import type { IamExport, MinioServiceAccount, MinioUser } from './minio-configuration.ts';
import { adminPath, type OwnApi } from './own-api.ts';

export interface IamParts {
  readonly iam: IamExport;
  readonly ledger: ItemLedger;
  readonly api: OwnApi;
  /** The access key of MinIO's root user, whose service accounts become the administrator's. */
  readonly rootKey: string;
}

/** The key with which the sites of MinIO's site replication call each other. */
const replicatorKey = 'site-replicator-0';
const builtIn = ['readonly', 'readwrite', 'writeonly', 'diagnostics', 'consoleAdmin'];
const inUse = (kind: string) => `Pileus already has a ${kind} of this name, which was not changed.`;

export async function takeIam(parts: IamParts): Promise<void> {
  const { iam, ledger, api } = parts;
  const conflictOf = (kind: string, path: string) => async () =>
    (await api.find(path)) === undefined ? undefined : inUse(kind);
  for (const [name, text] of iam.policies) await takePolicy(parts, name, text);
  for (const [name, group] of iam.groups)
    await ledger.take({
      ...{ kind: 'group', name, content: { ...group, members: [] } },
      findConflict: conflictOf('group', adminPath('group', { group: name })),
      apply: () => takeGroup(parts, name),
    });
  for (const [name, user] of iam.users)
    await ledger.take({
      ...{ kind: 'user', name, content: [user, groupsOf(iam, name).map(([group]) => group)] },
      findConflict: conflictOf('user', adminPath('user-info', { accessKey: name })),
      apply: () => takeUser(parts, name, user),
    });
  for (const [name, account] of iam.serviceAccounts) {
    if (name === replicatorKey) continue;
    await ledger.take({
      ...{ kind: 'service account', name, content: account },
      findConflict: conflictOf('key', adminPath('info-service-account', { accessKey: name })),
      apply: () => takeServiceAccount(parts, name, account),
    });
  }
  for (const name of iam.external)
    await ledger.leave('user', name, 'It is a user or group of LDAP, which Pileus does not ask.');
}

const groupsOf = ({ groups }: IamExport, user: string) =>
  [...groups].filter(([, { members }]) => members.includes(user));

async function takePolicy({ api, ledger }: IamParts, name: string, text: string): Promise<void> {
  const present = await api.find(adminPath('info-canned-policy', { name, v: '2' }));
  const { Policy, CreateDate } = JSON.parse(present ?? '{}');
  const isEqual = present !== undefined && termsOf(JSON.stringify(Policy)) === termsOf(text);
  const path = adminPath('add-canned-policy', { name });
  await ledger.take({
    ...{ kind: 'policy', name, content: text },
    // Only a built-in policy has no date. MinIO lets it be replaced.
    findConflict: async () => (CreateDate === undefined ? undefined : inUse('policy')),
    apply: async () =>
      isEqual ? [] : ((await api.change({ method: 'PUT', path, body: text })) ?? []),
  });
}

/** Enough to tell a built-in policy from one that was changed. */
const termsOf = (text: string): string =>
  [...new Set(text.match(/"(Allow|Deny|Not\w+|Condition|\w+:[^"]*)"/g))].sort().join();

const denies = ({ iam }: IamParts, policy: string): boolean =>
  /"Effect":"Deny"/i.test(iam.policies.get(policy) ?? '');

/** Returns the policies that could not be attached, with the reason. */
async function attach(
  parts: IamParts,
  holder: { user: string } | { group: string },
  all: readonly string[],
) {
  const left = new Map<string, string>();
  for (const policy of all) {
    const isStored = parts.iam.policies.has(policy);
    if (isStored && !parts.ledger.isTaken('policy', policy)) {
      left.set(policy, 'That policy was left.');
      continue;
    }
    // MinIO's folder lacks the built-in policies, and MinIO ignores any other that is missing.
    if (!isStored && !builtIn.includes(policy)) continue;
    const body = JSON.stringify({ ...holder, policies: [policy] });
    const path = adminPath('idp/builtin/policy/attach');
    const request = { method: 'POST', path, body, encrypts: true } as const;
    const refusal = await parts.api.change(request, 'XMinioAdminPolicyChangeAlreadyApplied');
    if (refusal !== undefined) left.set(policy, refusal);
  }
  return left;
}

const lacking = (left: ReadonlyMap<string, string>): string[] =>
  [...left].map(([policy, reason]) => `It lacks the policy ${policy}. ${reason}`);

async function takeGroup(parts: IamParts, group: string): Promise<string | string[]> {
  const { api, iam } = parts;
  const { policies = [], isEnabled } = iam.groups.get(group) ?? {};
  const status = isEnabled ? 'enabled' : 'disabled';
  const refusal =
    (await addMembers(api, group, [])) ??
    (await api.change({ method: 'PUT', path: adminPath('set-group-status', { group, status }) }));
  if (refusal !== undefined) return refusal;
  const left = await attach(parts, { group }, policies);
  const denying = [...left.keys()].find((policy) => denies(parts, policy));
  if (denying === undefined) return lacking(left);
  return `It has no members, because it lacks the policy ${denying}, which denies something.`;
}

const addMembers = (api: OwnApi, group: string, members: readonly string[]) =>
  api.change({
    method: 'PUT',
    path: adminPath('update-group-members'),
    body: JSON.stringify({ group, members }),
  });

async function takeUser(parts: IamParts, accessKey: string, user: MinioUser) {
  const { api, iam, ledger } = parts;
  const body = JSON.stringify({ secretKey: user.secretKey, status: 'disabled' });
  const path = adminPath('add-user', { accessKey });
  const refusal = await api.change({ method: 'PUT', path, body, encrypts: true });
  if (refusal !== undefined) return refusal;
  const left = await attach(parts, { user: accessKey }, user.policies);
  const notes = lacking(left);
  const missed = [...left.keys()];
  for (const [group, { policies }] of groupsOf(iam, accessKey)) {
    const why = ledger.isTaken('group', group)
      ? await addMembers(api, group, [accessKey])
      : 'That group was left.';
    if (why === undefined) continue;
    notes.push(`It is not in the group ${group}. ${why}`);
    missed.push(...policies);
  }
  if (missed.some((policy) => denies(parts, policy)))
    return [...notes, 'It is disabled, because it would lack a Deny. Correct that, and enable it.'];
  if (!user.isEnabled) return notes;
  const enabling = adminPath('set-user-status', { accessKey, status: 'enabled' });
  return [...notes, (await api.change({ method: 'PUT', path: enabling })) ?? []].flat();
}

async function takeServiceAccount(
  { api, ledger, rootKey }: IamParts,
  accessKey: string,
  { parent, isEnabled, policy, ...terms }: MinioServiceAccount,
): Promise<string | string[]> {
  const isOfRoot = parent === rootKey;
  if (!isOfRoot && !ledger.isTaken('user', parent))
    return `Its owner ${parent} is neither the root user nor a user that was taken.`;
  const body = JSON.stringify({
    ...terms,
    accessKey,
    ...(!isOfRoot && { targetUser: parent }),
    ...(policy !== '' && { policy }),
    ...(!isEnabled && { status: 'off' }),
  });
  const info = adminPath('info-service-account', { accessKey });
  // An interrupted attempt may have created it.
  if ((await api.find(info)) !== undefined) return [];
  const path = adminPath('add-service-account');
  return (await api.change({ method: 'PUT', path, body, encrypts: true })) ?? [];
}
