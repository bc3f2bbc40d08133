/** `mc admin policy`. MinIO's canned policies are IAM's managed policies. */
import { Type } from 'typebox';
import { withAttached } from '../../iam/actions/policy-actions.ts';
import { checkMinioPolicy, checkName } from '../../iam/checks.ts';
import { builtInArn, builtInNames, managedPolicy } from '../../iam/managed-policies.ts';
import {
  defaultText,
  findNamed,
  type NamedPolicy,
  nameOfArn,
  policyArn,
} from '../../iam/policy-arns.ts';
import { type Group, type Policy, withReferent } from '../../iam/store.ts';
import { asWritten } from '../policies.ts';
import {
  type AdminCall,
  type AdminOperations,
  checkSameCase,
  getGroup,
  getUser,
  plain,
  timeOf,
} from './admin-call.ts';
import { AdminFailure, invalidArgument } from './admin-failure.ts';

/** `mc` reads the whole list at once. */
const listedLengthMax = 16 * 1024 * 1024;

const documentOf = (text: string): unknown => JSON.parse(asWritten(text));

async function getPolicy({ accounts, account }: AdminCall, name: string): Promise<NamedPolicy> {
  const policy = await findNamed(accounts.store, account, name);
  if (policy !== undefined) return policy;
  throw new AdminFailure('XMinioAdminNoSuchPolicy', `The canned policy does not exist: ${name}`);
}

/** For an existing policy this replaces the default version. */
async function addPolicy(call: AdminCall): Promise<void> {
  const { accounts, account } = call;
  const { policies } = accounts.store;
  const name = checkName(call.parameter('name'));
  const text = await checkMinioPolicy(call, await call.text(), account);
  const { nowMs } = call;
  const policy = await policies.findOrCreate(account, name, {
    ...{ name, id: accounts.newId('ANPA'), path: '/', description: '' },
    ...{ createdMs: nowMs, updatedMs: nowMs, used: 1, last: 1 },
    versions: [{ number: 1, createdMs: nowMs, text }],
  });
  checkSameCase(policy.name, name);
  if (defaultText(policy) !== text)
    await policies.change(account, name, (present) => {
      const number = present.last + 1;
      // Joined regions identify a version by this time.
      const createdMs = Math.max(nowMs, ...present.versions.map((one) => one.createdMs + 1));
      const others = present.versions.filter((one) => one.number !== present.used);
      const versions = [...others, { number, createdMs, text }];
      return { ...present, versions, used: number, last: number, updatedMs: nowMs };
    });
  if (builtInNames.includes(name)) await replaceBuiltIn(call, policy);
}

/** MinIO lets a built-in policy be overwritten, also for the policy's present holders. */
async function replaceBuiltIn({ accounts, account }: AdminCall, policy: Policy): Promise<void> {
  const [from, to] = [builtInArn(policy.name), policyArn(account, policy)];
  const replace = <Holder extends Group>(holder: Holder): Holder => {
    const attached = [...new Set(holder.attached.map((arn) => (arn === from ? to : arn)))];
    return withReferent({ ...holder, attached }, to, policy.id);
  };
  const { users, groups } = accounts.store;
  for await (const { name, attached } of users.all(account))
    if (attached.includes(from)) await users.change(account, name, replace);
  for await (const { name, attached } of groups.all(account))
    if (attached.includes(from)) await groups.change(account, name, replace);
}

async function removePolicy(call: AdminCall): Promise<void> {
  const { users, groups, roles, policies } = call.accounts.store;
  const name = call.parameter('name');
  const policy = await findNamed(call.accounts.store, call.account, name);
  // As in MinIO, deleting a policy twice is no error.
  if (policy === undefined) return;
  if (policy.own === undefined) throw invalidArgument(`The policy ${name} is built in, and stays.`);
  for (const holders of [users, groups, roles])
    for await (const holder of holders.all(call.account))
      if (holder.attached.includes(policy.arn))
        throw new AdminFailure(
          'XMinioIAMPolicyInUse',
          `The policy cannot be removed, as it is in use. Detach ${name} from ${holder.name} first.`,
        );
  await policies.remove(call.account, name, () => {});
}

interface Association {
  readonly holder: string;
  readonly isGroup: boolean;
  readonly names: readonly string[];
  readonly mode: 'attach' | 'detach' | 'set';
}

/** Returns the names of the policies that were attached or detached. */
async function associate(call: AdminCall, { holder, isGroup, names, mode }: Association) {
  const { users, groups } = call.accounts.store;
  await (isGroup ? getGroup : getUser)(call, holder);
  const added: NamedPolicy[] = [];
  if (mode !== 'detach') for (const name of names) added.push(await getPolicy(call, name));
  let changed: string[] = [];
  const change = <Holder extends Group>(present: Holder): Holder => {
    const before = present.attached;
    const isKept = (arn: string) =>
      mode === 'attach' || (mode === 'detach' && !names.includes(nameOfArn(arn)));
    let next = { ...present, attached: before.filter(isKept) };
    for (const { arn, own } of added) {
      next = { ...next, attached: withAttached(next.attached, arn) };
      if (own !== undefined) next = withReferent(next, arn, own.id);
    }
    const isChanged = (arn: string) => before.includes(arn) !== next.attached.includes(arn);
    changed = [...before, ...next.attached].filter(isChanged).map(nameOfArn);
    return changed.length === 0 ? present : next;
  };
  if (isGroup) await groups.change(call.account, holder, change);
  else await users.change(call.account, holder, change);
  return changed;
}

const AssociationRequest = Type.Object({
  policies: Type.Array(Type.String(), { minItems: 1, maxItems: 100 }),
  user: Type.Optional(Type.String()),
  group: Type.Optional(Type.String()),
});

const associating = (mode: 'attach' | 'detach') => async (call: AdminCall) => {
  const { policies: names, user = '', group = '' } = await call.json(AssociationRequest);
  call.audit(names.join(','), { user, group });
  if ((user === '') === (group === '')) throw invalidArgument('Name either a user or a group.');
  const changed = await associate(call, { holder: user || group, isGroup: !user, names, mode });
  if (changed.length === 0)
    throw new AdminFailure(
      'XMinioAdminPolicyChangeAlreadyApplied',
      'The specified policy change is already in effect.',
    );
  const field = mode === 'attach' ? 'policiesAttached' : 'policiesDetached';
  return { [field]: changed, updatedAt: timeOf(call.nowMs) };
};

/** Without a filter, the holders of every attached policy. */
async function listEntities(call: AdminCall) {
  const holders = async (all: AsyncIterable<Group & { readonly groups?: string[] }>) => {
    const found = [];
    for await (const { name, attached, groups = [] } of all)
      found.push({ name, policies: attached.map(nameOfArn).sort(), groups });
    return found;
  };
  const users = await holders(call.accounts.store.users.all(call.account));
  const groups = await holders(call.accounts.store.groups.all(call.account));
  const groupMappings = (names: readonly string[]) =>
    groups
      .filter(({ name, policies }) => names.includes(name) && policies.length > 0)
      .map(({ name, policies }) => ({ group: name, policies }));
  const shown = users.filter(({ name }) => !name.includes(':'));
  const attached = [...new Set([...shown, ...groups].flatMap(({ policies }) => policies))].sort();
  const having = (all: typeof users, policy: string) =>
    all.filter(({ policies }) => policies.includes(policy)).map(({ name }) => name);
  const isFiltered = ['user', 'group', 'policy'].some((name) => call.values(name).length > 0);
  return {
    timestamp: timeOf(call.nowMs),
    userMappings: shown
      .filter(({ name }) => call.values('user').includes(name))
      .map(({ name, policies, groups }) => ({
        ...{ user: name, policies },
        memberOfMappings: groupMappings(groups),
      })),
    groupMappings: groupMappings(call.values('group')),
    policyMappings: attached
      .filter((policy) => !isFiltered || call.values('policy').includes(policy))
      .map((policy) => ({ policy, users: having(shown, policy), groups: having(groups, policy) })),
  };
}

async function listPolicies(call: AdminCall) {
  const texts = new Map(builtInNames.map((name) => [name, managedPolicy(builtInArn(name)) ?? '']));
  let length = 0;
  for await (const policy of call.accounts.store.policies.all(call.account)) {
    texts.set(policy.name, defaultText(policy));
    length += defaultText(policy).length;
    if (length > listedLengthMax)
      throw invalidArgument('The policies are too many for one list. Use `aws iam list-policies`.');
  }
  return Object.fromEntries([...texts].map(([name, text]) => [name, documentOf(text)]));
}

const ofPolicy = ['policy', 'name'] as const;
const association = { changes: ['policy'], encrypts: 'both' } as const;

export const policyOperations: AdminOperations = {
  'PUT add-canned-policy': {
    name: 'AddCannedPolicy',
    action: 'CreatePolicy',
    parameters: plain('name'),
    changes: ofPolicy,
    run: addPolicy,
  },
  'DELETE remove-canned-policy': {
    name: 'RemoveCannedPolicy',
    action: 'DeletePolicy',
    parameters: plain('name'),
    changes: ofPolicy,
    run: removePolicy,
  },
  'GET list-canned-policies': {
    name: 'ListCannedPolicies',
    action: 'ListUserPolicies',
    parameters: {},
    run: listPolicies,
  },
  'GET info-canned-policy': {
    name: 'InfoCannedPolicy',
    action: 'GetPolicy',
    parameters: plain('name', 'v'),
    run: async (call) => {
      const PolicyName = call.parameter('name');
      const { text, own } = await getPolicy(call, PolicyName);
      const dates = own && { CreateDate: timeOf(own.createdMs), UpdateDate: timeOf(own.updatedMs) };
      const Policy = documentOf(text);
      return call.parameter('v') === '2' ? { PolicyName, Policy, ...dates } : Policy;
    },
  },
  'POST idp/builtin/policy/attach': {
    name: 'AttachPolicy',
    action: 'UpdatePolicyAssociation',
    parameters: {},
    ...association,
    run: associating('attach'),
  },
  'POST idp/builtin/policy/detach': {
    name: 'DetachPolicy',
    action: 'UpdatePolicyAssociation',
    parameters: {},
    ...association,
    run: associating('detach'),
  },
  'GET idp/builtin/policy-entities': {
    name: 'ListPolicyEntities',
    action: 'ListUserPolicies',
    parameters: plain('user', 'group', 'policy'),
    encrypts: 'response',
    run: listEntities,
  },
  /** `mc admin policy set`, of releases before 2023. */
  'PUT set-user-or-group-policy': {
    name: 'SetPolicy',
    action: 'AttachUserOrGroupPolicy',
    parameters: plain('userOrGroup', 'policyName', 'isGroup'),
    changes: ['policy', 'policyName'],
    run: async (call) => {
      const [holder, list] = [call.parameter('userOrGroup'), call.parameter('policyName')];
      const isGroup = call.parameter('isGroup') === 'true';
      call.audit(list, { [isGroup ? 'group' : 'user']: holder });
      const names = list.split(',').flatMap((name) => name.trim() || []);
      await associate(call, { holder, isGroup, names, mode: 'set' });
    },
  },
};
