/**
 * Creates MinIO's policies, groups, users and service accounts through the admin API.
 *
 * Invariant: no key ever has more rights than it had in MinIO. A user is enabled last, and stays
 * disabled if one of its policies with a Deny, or a disabled group, was skipped. A user or key is
 * also disabled if its rights come from something that has changed in MinIO since it was migrated.
 */

import {
  findGroupConflict,
  findKeyConflict,
  findPolicy,
  findPolicyConflict,
  findUserConflict,
} from './collisions.ts';
import type { IamParts } from './lost-rights.ts';
import { denies, groupsOf, hasKeyLost, hasUserLost } from './lost-rights.ts';
import {
  builtInPolicies,
  type MinioServiceAccount,
  type MinioUser,
  parseJson,
  replicatorKey,
} from './minio-configuration.ts';
import { adminPath, type OwnApi, type OwnRequest } from './own-api.ts';
import { takenPolicy } from './source-address.ts';

/** A key's policy only narrows its owner's rights, so this policy leaves no rights. */
const noRights = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Deny', Action: ['s3:*'], Resource: ['arn:aws:s3:::*'] }],
});
const restrictedNote =
  'It is disabled, because it has a new secret or fewer rights at the source. Repeat that change, and enable it.';
const rootOffNote =
  "MinIO refuses its root user (root_access=off). The administrator's key of Pileus cannot be turned off, so give it a new secret if it has root's.";

export async function takeIam(parts: IamParts): Promise<void> {
  const { iam, ledger, api } = parts;
  const known = new Set([...iam.users.keys()].filter((name) => ledger.isTaken('user', name)));
  for (const [name, text] of iam.policies) await takePolicy(parts, name, text);
  for (const [name, group] of iam.groups)
    await ledger.take({
      ...{ kind: 'group', name, content: { ...group, members: [] } },
      findConflict: () => findGroupConflict(api, name),
      apply: () => takeGroup(parts, name),
    });
  for (const [name, user] of iam.users)
    await ledger.take({
      ...{ kind: 'user', name, content: [user, groupsOf(iam, name).map(([group]) => group)] },
      findConflict: () => findUserConflict(api, name),
      apply: () => takeUser(parts, name, user),
    });
  for (const [name, account] of iam.serviceAccounts) {
    if (name === replicatorKey) continue;
    await ledger.take({
      ...{ kind: 'service account', name, content: account },
      findConflict: () => findKeyConflict(api, name),
      apply: () => takeServiceAccount(parts, name, account),
    });
  }
  for (const name of iam.external)
    await ledger.leave('user', name, 'It is a user or group of LDAP, which Pileus does not ask.');
  if (iam.isRootOff) await ledger.leave('user', '(root)', rootOffNote);
  await revokeAccess(parts, known);
}

/** Disables what MinIO has disabled, deleted or restricted since it was migrated. */
async function revokeAccess(parts: IamParts, known: ReadonlySet<string>): Promise<void> {
  const { iam, ledger, api } = parts;
  // After a refusal, the item keeps the note that asks the operator to repeat the change.
  const send = async (request: OwnRequest) => (await api.change(request)) === undefined;
  const status = 'disabled';
  const disableUser = (accessKey: string) =>
    send({ method: 'PUT', path: adminPath('set-user-status', { accessKey, status }) });
  const disableKey = (accessKey: string) => {
    const path = adminPath('update-service-account', { accessKey });
    return send({ method: 'POST', path, body: '{"newStatus":"off"}', encrypts: true });
  };
  const isUserOn = (name: string) => iam.users.get(name)?.isEnabled === true;
  const isKeyOn = (name: string) => iam.serviceAccounts.get(name)?.isEnabled === true;
  await ledger.revoke('user', async (name) => !isUserOn(name) && (await disableUser(name)));
  await ledger.revoke(
    'user',
    async (name) =>
      known.has(name) &&
      isUserOn(name) &&
      (await hasUserLost(parts, name)) &&
      (await disableUser(name)),
    { note: restrictedNote, all: true },
  );
  await ledger.revoke('group', async (group) => {
    // Disabling a deleted group would lock out former members for good.
    if (iam.groups.get(group)?.isEnabled !== false) return false;
    return await send({ method: 'PUT', path: adminPath('set-group-status', { group, status }) });
  });
  await ledger.revoke(
    'service account',
    async (name) => !isKeyOn(name) && (await disableKey(name)),
  );
  await ledger.revoke(
    'service account',
    async (name) => isKeyOn(name) && (await hasKeyLost(parts, name)) && (await disableKey(name)),
    { note: restrictedNote },
  );
}

/** Says why a new user or key is disabled, if Pileus has an old form of what gives it rights. */
function outdatedNoteOf({ iam, ledger }: IamParts, user: string): string | undefined {
  const groups = groupsOf(iam, user);
  const policies = [iam.users.get(user), ...groups.map(([, group]) => group)].flatMap(
    (holder) => holder?.policies ?? [],
  );
  const outdated = [
    ['user', user] as const,
    ...groups.map(([name]) => ['group', name] as const),
    ...policies.map((name) => ['policy', name] as const),
  ].find(([kind, name]) => ledger.isOutdated(kind, name));
  return (
    outdated &&
    `It is disabled, because the ${outdated.join(' ')} changed at the source. Repeat that change, and enable it.`
  );
}

async function takePolicy(parts: IamParts, name: string, source: string): Promise<void> {
  const { api, ledger, hasTrustedProxies } = parts;
  await ledger.take({
    ...{ kind: 'policy', name, content: source },
    findConflict: () => findPolicyConflict(api, name, source),
    apply: async () => {
      const { text, notes } = takenPolicy(source, hasTrustedProxies);
      if (text === undefined) return notes.join(' ');
      const present = await findPolicy(api, name);
      if (present?.isBuiltIn && present.equals(text)) return notes;
      const path = adminPath('add-canned-policy', { name });
      return (await api.change({ method: 'PUT', path, body: text })) ?? notes;
    },
  });
}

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
    // MinIO's folder lacks the built-in policies, and MinIO ignores any other policy that is
    // missing.
    if (!isStored && !builtInPolicies.includes(policy)) continue;
    const conflict = isStored ? undefined : await findPolicyConflict(parts.api, policy, undefined);
    if (conflict !== undefined) {
      left.set(policy, conflict);
      continue;
    }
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
  const denying = left.keys().find((policy) => denies(parts, policy));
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
  let lacksDeny = left.keys().some((policy) => denies(parts, policy));
  for (const [group, { policies, isEnabled }] of groupsOf(iam, accessKey)) {
    const why = ledger.isTaken('group', group)
      ? await addMembers(api, group, [accessKey])
      : 'That group was left.';
    if (why === undefined) continue;
    notes.push(`It is not in the group ${group}. ${why}`);
    // A disabled group denies everything.
    lacksDeny ||= !isEnabled || policies.some((policy) => denies(parts, policy));
  }
  if (lacksDeny)
    return [...notes, 'It is disabled, because it would lack a Deny. Correct that, and enable it.'];
  if (!user.isEnabled) return notes;
  const outdated = outdatedNoteOf(parts, accessKey);
  if (outdated !== undefined) return [...notes, outdated];
  const enabling = adminPath('set-user-status', { accessKey, status: 'enabled' });
  return [...notes, (await api.change({ method: 'PUT', path: enabling })) ?? []].flat();
}

async function takeServiceAccount(
  parts: IamParts,
  accessKey: string,
  { parent, isEnabled, policy, ...terms }: MinioServiceAccount,
): Promise<string | readonly string[]> {
  const { api, iam, ledger, rootKey, hasTrustedProxies } = parts;
  // For a folder, the administrator's key stands for root's, and may have the name of a user.
  const isOfRoot = parent === rootKey && !iam.users.has(parent);
  if (!isOfRoot && !ledger.isTaken('user', parent))
    return `Its owner ${parent} is neither the root user nor a user that was taken.`;
  const { text, notes: ofPolicy } = takenPolicy(policy, hasTrustedProxies);
  const hasStatements = [parseJson(text ?? '').Statement ?? []].flat().length > 0;
  const isLockedOut = isOfRoot && isEnabled && iam.isRootOff === true;
  const notes = [...ofPolicy, ...(isLockedOut ? ['It is off, as root_access was in MinIO.'] : [])];
  const outdated = isEnabled && !isOfRoot ? outdatedNoteOf(parts, parent) : undefined;
  if (outdated !== undefined) notes.push(outdated);
  const body = JSON.stringify({
    ...terms,
    accessKey,
    ...(!isOfRoot && { targetUser: parent }),
    ...(policy !== '' && { policy: hasStatements ? text : noRights }),
    ...((!isEnabled || isLockedOut || outdated !== undefined) && { status: 'off' }),
  });
  const info = adminPath('info-service-account', { accessKey });
  // An interrupted attempt may have created the service account.
  if ((await api.find(info)) !== undefined) return notes;
  const path = adminPath('add-service-account');
  return (await api.change({ method: 'PUT', path, body, encrypts: true })) ?? notes;
}
