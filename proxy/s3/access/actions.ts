/** Policy actions, and the role, S3 ACL permission or Swift ACL that allows each. */

/** `look` reads bucket settings, `write` changes objects, and `own` covers all the rest. */
export type ActionClass = 'look' | 'list' | 'get' | 'write' | 'own';

export type AclPermission = 'READ' | 'WRITE' | 'READ_ACP' | 'WRITE_ACP';

export interface ActionRule {
  readonly need: ActionClass;
  /** The ACL permission that suffices, on the bucket or on the object. */
  readonly acl?: { readonly on: 'bucket' | 'object'; readonly permission: AclPermission };
}

export type Action = `s3:${string}`;

const bucketRead = { on: 'bucket', permission: 'READ' } as const;
const bucketWrite = { on: 'bucket', permission: 'WRITE' } as const;
const objectRead = { on: 'object', permission: 'READ' } as const;

const rules: Readonly<Record<string, ActionRule>> = {
  's3:ListBucket': { need: 'list', acl: bucketRead },
  's3:ListBucketVersions': { need: 'list', acl: bucketRead },
  's3:ListBucketMultipartUploads': { need: 'list', acl: bucketRead },
  's3:GetObject': { need: 'get', acl: objectRead },
  's3:GetObjectVersion': { need: 'get', acl: objectRead },
  's3:GetObjectAttributes': { need: 'get', acl: objectRead },
  's3:GetObjectVersionAttributes': { need: 'get', acl: objectRead },
  's3:GetObjectTagging': { need: 'get' },
  's3:GetObjectVersionTagging': { need: 'get' },
  's3:PutObject': { need: 'write', acl: bucketWrite },
  's3:DeleteObject': { need: 'write', acl: bucketWrite },
  's3:DeleteObjectVersion': { need: 'write', acl: bucketWrite },
  's3:AbortMultipartUpload': { need: 'write', acl: bucketWrite },
  's3:ListMultipartUploadParts': { need: 'write', acl: bucketWrite },
  's3:PutObjectTagging': { need: 'write' },
  's3:PutObjectVersionTagging': { need: 'write' },
  's3:DeleteObjectTagging': { need: 'write' },
  's3:DeleteObjectVersionTagging': { need: 'write' },
  's3:RestoreObject': { need: 'write' },
  's3:ListTagsForResource': { need: 'look' },
  's3:GetBucketAcl': { need: 'look', acl: { on: 'bucket', permission: 'READ_ACP' } },
  's3:PutBucketAcl': { need: 'own', acl: { on: 'bucket', permission: 'WRITE_ACP' } },
  's3:GetObjectAcl': { need: 'look', acl: { on: 'object', permission: 'READ_ACP' } },
  's3:GetObjectVersionAcl': { need: 'look', acl: { on: 'object', permission: 'READ_ACP' } },
  's3:PutObjectAcl': { need: 'own', acl: { on: 'object', permission: 'WRITE_ACP' } },
  's3:PutObjectVersionAcl': { need: 'own', acl: { on: 'object', permission: 'WRITE_ACP' } },
};

export function ruleOf(action: Action): ActionRule {
  const rule = rules[action];
  if (rule !== undefined) return rule;
  return { need: action.startsWith('s3:Get') ? 'look' : 'own' };
}
