/** `mc admin group`. A group is created with its first members. */
import { Type } from 'typebox';
import { withGroup } from '../../iam/actions/group-actions.ts';
import { checkName } from '../../iam/checks.ts';
import { nameOfArn } from '../../iam/policy-arns.ts';
import { withReferent } from '../../iam/store.ts';
import {
  type AdminCall,
  type AdminInput,
  type AdminOperations,
  ensureEntity,
  getGroup,
  getUser,
  isDisabled,
  newHolder,
  plain,
  statusOf,
  timeOf,
} from './admin-call.ts';
import { AdminFailure } from './admin-failure.ts';

const Change = Type.Object({
  group: Type.String(),
  members: Type.Optional(Type.Union([Type.Array(Type.String(), { maxItems: 5_000 }), Type.Null()])),
  isRemove: Type.Optional(Type.Boolean()),
});

async function membersOf({ accounts, account }: AdminCall, group: string): Promise<string[]> {
  const members: string[] = [];
  for await (const { name, groups } of accounts.store.users.all(account))
    if (groups?.includes(group) === true) members.push(name);
  return members;
}

async function readChange(call: AdminInput) {
  const { group: name, members: listed, isRemove = false } = await call.json(Change);
  const members = listed ?? [];
  call.audit(name, { [isRemove ? 'removed' : 'added']: members.join(',') });
  return { name, members, isRemove };
}

/** Removing no member deletes the group. */
async function updateMembers(call: AdminCall): Promise<void> {
  const { users, groups } = call.accounts.store;
  const { name, members, isRemove } = await readChange(call);
  for (const member of members) await getUser(call, member);
  const { id } = isRemove
    ? await getGroup(call, name)
    : await ensureEntity(groups, call.account, newHolder(call, 'AGPA', checkName(name)));
  for (const member of members)
    await users.change(call.account, member, ({ groups: before = [], ...user }) => {
      const next = isRemove ? before.filter((one) => one !== name) : withGroup(before, name);
      return withReferent({ ...user, groups: next }, name, id);
    });
  if (!isRemove || members.length > 0) return;
  if ((await membersOf(call, name)).length > 0)
    throw new AdminFailure(
      'XMinioAdminGroupNotEmpty',
      `The specified group is not empty: ${name}. Remove its members first.`,
    );
  await groups.remove(call.account, name, () => {});
  call.audit(name, { deleted: 'true' });
}

export const groupOperations: AdminOperations = {
  'PUT update-group-members': {
    name: 'UpdateGroupMembers',
    action: {
      either: ['AddUserToGroup', 'RemoveUserFromGroup'],
      isSecond: async (call) => (await readChange(call)).isRemove,
    },
    parameters: {},
    changes: ['group'],
    run: updateMembers,
  },
  'PUT set-group-status': {
    name: 'SetGroupStatus',
    action: {
      either: ['EnableGroup', 'DisableGroup'],
      isSecond: (call) => isDisabled(call.parameter('status')),
    },
    parameters: plain('status', 'group'),
    changes: ['group', 'group'],
    run: async (call) => {
      const disabled = isDisabled(call.parameter('status'));
      const { name } = await getGroup(call, call.parameter('group'));
      const { groups } = call.accounts.store;
      await groups.change(call.account, name, (present) => ({ ...present, disabled }));
    },
  },
  'GET group': {
    name: 'GetGroup',
    action: 'GetGroup',
    parameters: plain('group'),
    run: async (call) => {
      const group = await getGroup(call, call.parameter('group'));
      return {
        name: group.name,
        status: statusOf(group),
        members: await membersOf(call, group.name),
        policy: group.attached.map(nameOfArn).sort().join(','),
        updatedAt: timeOf(group.createdMs),
      };
    },
  },
  'GET groups': {
    name: 'ListGroups',
    action: 'ListGroups',
    parameters: {},
    run: async (call) => {
      const names: string[] = [];
      for await (const { name } of call.accounts.store.groups.all(call.account)) names.push(name);
      return names;
    },
  },
};
