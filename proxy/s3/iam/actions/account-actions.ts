/** IAM: account-level actions, and empty listings of unsupported resource types. */
import { element, optionalElement, wrap } from '../../xml/write.ts';
import { timeText } from '../checks.ts';
import { IamFailure } from '../iam-failure.ts';
import { findListedKey } from '../key-records.ts';
import { findKeyUse } from '../key-uses.ts';
import type { Action, Query } from '../query.ts';

async function count(entities: AsyncIterable<unknown>): Promise<number> {
  let found = 0;
  for await (const _ of entities) found++;
  return found;
}

function entry(key: string, value: number): string {
  return wrap('entry', element('key', key) + element('value', value));
}

async function summary({ accounts, caller }: Query): Promise<string> {
  const { users, groups, roles, policies } = accounts.store;
  const { account } = caller;
  const entries =
    entry('Users', await count(users.all(account))) +
    entry('Groups', await count(groups.all(account))) +
    entry('Roles', await count(roles.all(account))) +
    entry('Policies', await count(policies.all(account))) +
    entry('AccessKeysPerUserQuota', 2) +
    entry('GroupsPerUserQuota', 10) +
    entry('VersionsPerPolicyQuota', 5) +
    entry('MFADevices', 0) +
    entry('AccountMFAEnabled', 0);
  return wrap('SummaryMap', entries);
}

/** Clients list these resources before they delete a user or a role. They are always empty. */
const none: Readonly<Record<string, string>> = {
  ListAccountAliases: 'AccountAliases',
  ListInstanceProfiles: 'InstanceProfiles',
  ListInstanceProfilesForRole: 'InstanceProfiles',
  ListMFADevices: 'MFADevices',
  ListOpenIDConnectProviders: 'OpenIDConnectProviderList',
  ListSAMLProviders: 'SAMLProviderList',
  ListSSHPublicKeys: 'SSHPublicKeys',
  ListServerCertificates: 'ServerCertificateMetadataList',
  ListServiceSpecificCredentials: 'ServiceSpecificCredentials',
  ListSigningCertificates: 'Certificates',
  ListVirtualMFADevices: 'VirtualMFADevices',
};

const noPassword: Action = (query) => {
  throw new IamFailure(
    'NoSuchEntity',
    `Login Profile for User ${query.get('UserName')} cannot be found.`,
  );
};

export const accountActions: Readonly<Record<string, Action>> = {
  ...Object.fromEntries(
    Object.entries(none).map(([name, list]): [string, Action] => [
      name,
      () => wrap(list, '') + element('IsTruncated', false),
    ]),
  ),
  GetAccountSummary: summary,
  GetLoginProfile: noPassword,
  DeleteLoginProfile: noPassword,
  GetAccessKeyLastUsed: lastUse,
};

/** Of Keystone keys, only the caller's own is known here. */
async function lastUse({ accounts, caller, get, region = 'us-east-1' }: Query): Promise<string> {
  const accessKey = get('AccessKeyId');
  const listed = await findListedKey(accounts.store, accessKey);
  const isOwn = caller.session === undefined && accessKey === caller.accessKey;
  if (!isOwn && listed?.account !== caller.account)
    throw new IamFailure(
      'AccessDenied',
      'The access key does not exist in this account. Check AccessKeyId.',
    );
  const use = await findKeyUse(accounts.store.records, accessKey, listed?.key.createdMs);
  const inner =
    optionalElement('LastUsedDate', use && timeText(use.atMs)) +
    element('Region', use === undefined ? 'N/A' : region) +
    element('ServiceName', use?.service ?? 'N/A');
  const userName = listed === undefined || isOwn ? caller.identity.userName : listed.user.name;
  return element('UserName', userName) + wrap('AccessKeyLastUsed', inner);
}
