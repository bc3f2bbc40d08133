/** What each call of IAM and STS declares: its action, its resource, and its parameters. */
import type { Action } from '../../../access/action-table.ts';

export type EntityKind = 'User' | 'Group' | 'Role' | 'Policy';

export interface Declaration {
  /** With `none`, every caller with an access key may make the call. */
  readonly action: Action | 'none';
  /** The resource is the entity that the call names. By default it is the whole project. */
  readonly on?: EntityKind;
  /** Without `UserName`, the call is about the caller. */
  readonly isOwnByDefault?: true;
  /** The action that each parameter also needs. A name that ends with `*` is a prefix. */
  readonly parameters: Readonly<Record<string, Action | 'none'>>;
}

type Table = Readonly<Record<string, Declaration>>;

/** The resource, the names of the plain parameters, and what else differs. */
type Row = readonly [on: EntityKind | undefined, parameters: string, more?: Partial<Declaration>];

const plain = (names: string): Declaration['parameters'] =>
  Object.fromEntries(names.split(' ').flatMap((name) => (name === '' ? [] : [[name, 'none']])));

/** In IAM, a call's action has the name of the call. */
function iam(rows: Readonly<Record<string, Row>>): Table {
  const declare = (name: string, [on, names, more]: Row): Declaration => ({
    action: `iam:${name}`,
    ...(on === undefined ? {} : { on }),
    ...more,
    parameters: { ...plain(names), ...more?.parameters },
  });
  return Object.fromEntries(Object.entries(rows).map(([name, row]) => [name, declare(name, row)]));
}

const paged = 'Marker MaxItems';
const own = { isOwnByDefault: true } as const;
const tagged = (kind: EntityKind) => ({ parameters: { 'Tags.*': `iam:Tag${kind}` } }) as const;

const policiesOf = (kind: EntityKind): Table =>
  iam({
    [`Put${kind}Policy`]: [kind, `${kind}Name PolicyName PolicyDocument`],
    [`Get${kind}Policy`]: [kind, `${kind}Name PolicyName`],
    [`Delete${kind}Policy`]: [kind, `${kind}Name PolicyName`],
    [`List${kind}Policies`]: [kind, `${kind}Name`],
    [`Attach${kind}Policy`]: [kind, `${kind}Name PolicyArn`],
    [`Detach${kind}Policy`]: [kind, `${kind}Name PolicyArn`],
    [`ListAttached${kind}Policies`]: [kind, `${kind}Name`],
  });

const tagsOf = (kind: EntityKind, name: string): Table =>
  iam({
    [`Tag${kind}`]: [kind, `${name} Tags.*`],
    [`Untag${kind}`]: [kind, `${name} TagKeys.*`],
    [`List${kind}Tags`]: [kind, name],
  });

export const iamDeclarations: Table = {
  ...iam({
    CreateUser: ['User', 'UserName Path', tagged('User')],
    GetUser: ['User', 'UserName', own],
    ListUsers: [undefined, `${paged} PathPrefix`],
    UpdateUser: ['User', 'UserName NewUserName NewPath'],
    DeleteUser: ['User', 'UserName'],
    CreateAccessKey: ['User', 'UserName', own],
    ListAccessKeys: ['User', 'UserName', own],
    UpdateAccessKey: ['User', 'UserName AccessKeyId Status', own],
    DeleteAccessKey: ['User', 'UserName AccessKeyId', own],
    GetAccessKeyLastUsed: ['User', 'AccessKeyId', own],
    ListGroupsForUser: ['User', `UserName ${paged}`],
    GetLoginProfile: ['User', 'UserName'],
    DeleteLoginProfile: ['User', 'UserName'],
    ListMFADevices: ['User', 'UserName'],
    ListSSHPublicKeys: ['User', 'UserName'],
    ListServiceSpecificCredentials: ['User', 'UserName'],
    ListSigningCertificates: ['User', 'UserName'],

    CreateGroup: ['Group', 'GroupName Path'],
    GetGroup: ['Group', `GroupName ${paged}`],
    ListGroups: [undefined, `${paged} PathPrefix`],
    UpdateGroup: ['Group', 'GroupName NewGroupName NewPath'],
    DeleteGroup: ['Group', 'GroupName'],
    AddUserToGroup: ['Group', 'GroupName UserName'],
    RemoveUserFromGroup: ['Group', 'GroupName UserName'],

    CreateRole: [
      'Role',
      'RoleName Path AssumeRolePolicyDocument MaxSessionDuration Description',
      tagged('Role'),
    ],
    GetRole: ['Role', 'RoleName'],
    ListRoles: [undefined, `${paged} PathPrefix`],
    UpdateRole: ['Role', 'RoleName MaxSessionDuration Description'],
    UpdateAssumeRolePolicy: ['Role', 'RoleName PolicyDocument'],
    DeleteRole: ['Role', 'RoleName'],
    ListInstanceProfilesForRole: ['Role', 'RoleName'],

    CreatePolicy: ['Policy', 'PolicyName Path PolicyDocument Description', tagged('Policy')],
    GetPolicy: ['Policy', 'PolicyArn'],
    ListPolicies: [undefined, `${paged} PathPrefix Scope OnlyAttached`],
    DeletePolicy: ['Policy', 'PolicyArn'],
    CreatePolicyVersion: ['Policy', 'PolicyArn PolicyDocument SetAsDefault'],
    GetPolicyVersion: ['Policy', 'PolicyArn VersionId'],
    ListPolicyVersions: ['Policy', 'PolicyArn'],
    SetDefaultPolicyVersion: ['Policy', 'PolicyArn VersionId'],
    DeletePolicyVersion: ['Policy', 'PolicyArn VersionId'],
    ListEntitiesForPolicy: ['Policy', 'PolicyArn'],

    GetAccountSummary: [undefined, ''],
    ListAccountAliases: [undefined, ''],
    ListInstanceProfiles: [undefined, ''],
    ListOpenIDConnectProviders: [undefined, ''],
    ListSAMLProviders: [undefined, ''],
    ListServerCertificates: [undefined, ''],
    ListVirtualMFADevices: [undefined, ''],
  }),
  ...policiesOf('User'),
  ...policiesOf('Group'),
  ...policiesOf('Role'),
  ...tagsOf('User', 'UserName'),
  ...tagsOf('Role', 'RoleName'),
  ...tagsOf('Policy', 'PolicyArn'),
};

const session = 'RoleArn RoleSessionName DurationSeconds Policy';

export const stsDeclarations = {
  GetCallerIdentity: { action: 'none', parameters: {} },
  // The session has no more permissions than the caller.
  GetSessionToken: { action: 'none', parameters: plain('DurationSeconds') },
  AssumeRole: { action: 'sts:AssumeRole', parameters: plain(session) },
  AssumeRoleWithWebIdentity: {
    action: 'sts:AssumeRoleWithWebIdentity',
    parameters: plain(`${session} WebIdentityToken`),
  },
} as const satisfies Table;

export function findDeclaration(name: string): Declaration | undefined {
  const tables: readonly Table[] = [iamDeclarations, stsDeclarations];
  return tables.find((table) => Object.hasOwn(table, name))?.[name];
}
