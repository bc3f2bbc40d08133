/**
 * Whether a key that Pileus has migrated could do less in MinIO by now, or has another secret
 * there. The ledger has only digests, so a change counts as a loss unless it is shown to be a mere
 * gain.
 */
import { allowsLess } from './canonical-form.ts';
import type { ItemLedger } from './item-ledger.ts';
import type { IamExport } from './minio-configuration.ts';
import { jsonObject, parseJson } from './minio-configuration.ts';
import type { OwnApi } from './own-api.ts';
import { adminPath } from './own-api.ts';
import { takenPolicy } from './source-address.ts';

export interface IamParts {
  readonly iam: IamExport;
  readonly ledger: ItemLedger;
  readonly api: OwnApi;
  /** The access key of MinIO's root user, whose service accounts become the administrator's. */
  readonly rootKey: string;
  readonly hasTrustedProxies: boolean;
}

/** In a longer list, only the addition of the last entries is recognized. */
const gainsMax = 5;

export const groupsOf = ({ groups }: IamParts['iam'], user: string) =>
  [...groups].filter(([, { members }]) => members.includes(user));

export const denies = ({ iam }: IamParts, policy: string): boolean =>
  /"Effect":\s*"Deny"/i.test(iam.policies.get(policy) ?? '');

export async function hasUserLost(parts: IamParts, name: string): Promise<boolean> {
  const { iam, ledger } = parts;
  const user = iam.users.get(name);
  if (user === undefined) return true;
  const groups = groupsOf(iam, name);
  const isHarmless = (policy: string) => !denies(parts, policy);
  const formerUsers = () =>
    beforeGains(user.policies, isHarmless).flatMap((policies) =>
      beforeGains(groups, ([, group]) => group.policies.every(isHarmless)).map((former) => [
        { ...user, policies },
        former.map(([group]) => group),
      ]),
    );
  if (ledger.isOutdated('user', name) && !ledger.wasOneOf('user', name, formerUsers())) return true;
  for (const [group, present] of groups) {
    // A disabled group is disabled in Pileus too.
    if (!present.isEnabled || !ledger.isOutdated('group', group)) continue;
    const former = beforeGains(present.policies, isHarmless);
    const contents = former.map((policies) => ({ ...present, policies, members: [] }));
    if (!ledger.wasOneOf('group', group, contents)) return true;
  }
  for (const policy of [user, ...groups.map(([, group]) => group)].flatMap((one) => one.policies))
    if (ledger.isOutdated('policy', policy) && (await isNarrower(parts, policy))) return true;
  return false;
}

export async function hasKeyLost({ iam, ledger, api }: IamParts, accessKey: string) {
  const account = iam.serviceAccounts.get(accessKey);
  if (account === undefined) return true;
  const path = adminPath('info-service-account', { accessKey });
  if ((await api.find(path)) === undefined) return false;
  const { name = '', description = '' } = jsonObject(await api.read({ path, decrypts: true }));
  return !ledger.wasOneOf('service account', accessKey, [{ ...account, name, description }]);
}

/** Compares with the policy in Pileus, where the operator may have repeated the change. */
async function isNarrower({ iam, api, hasTrustedProxies }: IamParts, name: string) {
  const stored = await api.find(adminPath('info-canned-policy', { name, v: '2' }));
  const source = iam.policies.get(name);
  const { text = '{}' } = source === undefined ? {} : takenPolicy(source, hasTrustedProxies);
  return allowsLess(parseJson(text), jsonObject(parseJson(stored ?? '{}').Policy));
}

/** What a list may have been before harmless entries were added. */
function beforeGains<T>(list: readonly T[], isHarmless: (entry: T) => boolean): (readonly T[])[] {
  let lists = [list];
  for (const gained of list.filter(isHarmless).slice(-gainsMax))
    lists = lists.flatMap((one) => [one, one.filter((entry) => entry !== gained)]);
  return lists;
}
