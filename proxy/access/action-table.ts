/**
 * The actions that each role and each kind of ACL entry allows. Policies name their own actions.
 */

export type Action = `${'s3' | 'swift' | 'iam' | 'sts' | 'admin' | 'volume'}:${string}`;

const reading = 's3:Get* s3:ListAllMyBuckets s3:ListBucket* s3:ListTagsForResource';
const uploading =
  's3:PutObject s3:DeleteObject s3:AbortMultipartUpload s3:ListMultipartUploadParts';
const owning = `s3:* iam:* sts:* admin:* swift:GetAccountAcl swift:PutAccountAcl
  swift:PutAccountMetadata swift:GetContainerAcl swift:PutContainerMetadata swift:GetSigningKey
  swift:PutSigningKey`;

const table = {
  'cloud administrator': '*',
  'project owner': owning,
  'project reader': reading,
  'account ACL admin': owning,
  'account ACL read-write': `${reading} ${uploading} s3:DeleteObjectVersion s3:CreateBucket
    s3:DeleteBucket swift:PutContainerMetadata`,
  'account ACL read-only': reading,
  'container ACL read': 's3:GetObject s3:GetObjectAttributes s3:GetObjectTagging',
  'container ACL list': 's3:ListBucket s3:ListBucketMultipartUploads s3:GetBucketLocation',
  'container ACL write': `${uploading} s3:PutObjectTagging s3:DeleteObjectTagging s3:RestoreObject`,
  'bucket ACL READ': 's3:ListBucket s3:ListBucketVersions s3:ListBucketMultipartUploads',
  'bucket ACL WRITE': uploading,
  'bucket ACL READ_ACP': 's3:GetBucketAcl',
  'bucket ACL WRITE_ACP': 's3:PutBucketAcl',
  // Each version has an ACL of its own.
  'object ACL READ':
    's3:GetObject s3:GetObjectVersion s3:GetObjectAttributes s3:GetObjectVersionAttributes',
  'object ACL READ_ACP': 's3:GetObjectAcl s3:GetObjectVersionAcl',
  'object ACL WRITE_ACP': 's3:PutObjectAcl s3:PutObjectVersionAcl',
  'signing key': 's3:GetObject s3:PutObject s3:DeleteObject s3:ListBucket',
  'volume export': 'volume:Connect',
} as const;

export type ActionSet = keyof typeof table;

/** Names may end with a wildcard. */
export const actionsOf = (set: ActionSet): readonly string[] => table[set].split(/\s+/);

export const isActionSet = (name: string): name is ActionSet => Object.hasOwn(table, name);

const patterns = new Map(
  Object.entries(table).map(([set, names]) => {
    const alternatives = names.replaceAll('*', '.*').replace(/\s+/g, '|');
    return [set, new RegExp(`^(?:${alternatives})$`, 'i')];
  }),
);

export const includes = (set: ActionSet, action: string): boolean =>
  patterns.get(set)?.test(action) === true;

/** For the actions of Swift and MinIO, the actions of S3 and IAM whose Deny also applies. */
const equivalents = {
  'swift:GetContainerAcl': 's3:GetBucketAcl',
  'swift:PutContainerMetadata': 's3:PutBucketTagging',
  'admin:CreateUser': 'iam:CreateUser iam:CreateAccessKey',
  'admin:DeleteUser': 'iam:DeleteUser iam:DeleteAccessKey',
  'admin:ListUsers': 'iam:ListUsers',
  'admin:GetUser': 'iam:GetUser',
  'admin:EnableUser': 'iam:UpdateAccessKey',
  'admin:DisableUser': 'iam:UpdateAccessKey',
  'admin:AddUserToGroup': 'iam:CreateGroup iam:AddUserToGroup',
  'admin:RemoveUserFromGroup': 'iam:DeleteGroup iam:RemoveUserFromGroup',
  'admin:GetGroup': 'iam:GetGroup',
  'admin:ListGroups': 'iam:ListGroups',
  'admin:EnableGroup': 'iam:UpdateGroup',
  'admin:DisableGroup': 'iam:UpdateGroup',
  'admin:CreatePolicy': 'iam:CreatePolicy iam:CreatePolicyVersion',
  'admin:DeletePolicy': 'iam:DeletePolicy',
  'admin:GetPolicy': 'iam:GetPolicy',
  'admin:ListUserPolicies': 'iam:ListPolicies',
  'admin:AttachUserOrGroupPolicy':
    'iam:AttachUserPolicy iam:AttachGroupPolicy iam:DetachUserPolicy iam:DetachGroupPolicy',
  'admin:UpdatePolicyAssociation':
    'iam:AttachUserPolicy iam:AttachGroupPolicy iam:DetachUserPolicy iam:DetachGroupPolicy',
  'admin:CreateServiceAccount': 'iam:CreateAccessKey',
  'admin:UpdateServiceAccount': 'iam:CreateAccessKey iam:UpdateAccessKey',
  'admin:RemoveServiceAccount': 'iam:DeleteAccessKey',
  'admin:ListServiceAccounts': 'iam:ListAccessKeys',
  'admin:ConfigUpdate': '',
  'admin:ServerInfo': '',
  'admin:DataUsageInfo': '',
  'admin:GetBucketQuota': '',
  'admin:SetBucketQuota': '',
} as const;

type WithoutPrefix<Name> = Name extends `admin:${infer Rest}` ? Rest : never;
export type AdminAction = WithoutPrefix<keyof typeof equivalents>;

const equivalentLists = new Map(
  Object.entries(equivalents).map(([action, names]) => [action, names.split(' ').filter(Boolean)]),
);

export const equivalentsOf = (action: Action): readonly string[] =>
  equivalentLists.get(action) ?? [];
