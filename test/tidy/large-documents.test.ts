/**
 * Every route of the data plane has a worst case, which `test/external/large-documents` sends under
 * a memory limit, or is listed here with the reason why it needs none.
 */
import { expect, test } from 'vitest';
import { queryActions } from '../../proxy/s3/iam/query-api.ts';
import { adminOperations } from '../../proxy/s3/minio/admin/admin-api.ts';
import { controlRoutes, routes } from '../../proxy/s3/routes.ts';
import { routeNames } from '../../proxy/swift/dispatch/declarations.ts';
import { worstCases } from '../support/memory/worst-cases.ts';

const of = (api: string, names: string) => names.split(/\s+/).map((name) => `${api} ${name}`);

const exempt: Readonly<Record<string, readonly string[]>> = {
  'takes no document, and returns a small one': [
    ...of(
      's3',
      `HeadBucket HeadObject GetBucketAccelerateConfiguration GetBucketEncryption
      GetBucketAnalyticsConfiguration ListBucketAnalyticsConfigurations GetBucketLocation
      GetBucketIntelligentTieringConfiguration ListBucketIntelligentTieringConfigurations
      GetBucketMetricsConfiguration ListBucketMetricsConfigurations GetObjectLockConfiguration
      GetBucketOwnershipControls GetBucketPolicy GetBucketPolicyStatus GetPublicAccessBlock
      GetBucketRequestPayment GetBucketVersioning GetObjectLegalHold GetObjectRetention
      GetObjectTagging DeleteBucketAnalyticsConfiguration DeleteBucketCors DeleteBucketEncryption
      DeleteBucketIntelligentTieringConfiguration DeleteBucketInventoryConfiguration
      DeleteBucketLifecycle DeleteBucketMetricsConfiguration DeleteBucketOwnershipControls
      DeleteBucketPolicy DeletePublicAccessBlock DeleteBucketReplication DeleteBucketTagging
      DeleteBucketWebsite DeleteBucket DeleteObjectTagging AbortMultipartUpload DeleteObject
      CreateMultipartUpload UntagResource`,
    ),
    ...of(
      'swift',
      `PutAccount DeleteAccount PutContainer PostContainer DeleteContainer PostObject
      DeleteObject`,
    ),
    ...of(
      'admin',
      `RemoveUser SetUserStatus GetUserInfo SetGroupStatus RemoveCannedPolicy SetPolicy
      InfoCannedPolicy DeleteServiceAccount InfoServiceAccount InfoAccessKey GetBucketQuota
      HelpConfigKV`,
    ),
  ],
  'streams an object, as in test/external/memory-limits': of(
    's3',
    'UploadPart UploadPartCopy CopyObject',
  ),
  'returns stored settings, like s3 GetBucketLifecycleConfiguration but less': of(
    's3',
    `GetBucketAcl GetBucketInventoryConfiguration ListBucketInventoryConfigurations GetBucketLogging
      GetBucketNotification GetBucketReplication GetBucketTagging GetBucketWebsite GetObjectAcl
      GetObjectAttributes ListTagsForResource`,
  ),
  'takes a body of the size of admin AddCannedPolicy': of(
    'admin',
    `AddUser UpdateGroupMembers AttachPolicy DetachPolicy AddServiceAccount UpdateServiceAccount
      SetBucketQuota SetConfigKV DelConfigKV`,
  ),
  'is built like admin ListUsers': of(
    'admin',
    `GetGroup ListGroups ListPolicyEntities ListServiceAccounts ListAccessKeys ServerInfo
      DataUsageInfo GetConfigKV`,
  ),
  'is built like iam ListUsers': of('iam', 'GetGroup ListGroups ListEntitiesForPolicy'),
  'takes the form of s3 QueryApi, and concerns one entity or none': of(
    'iam',
    `GetCallerIdentity GetSessionToken AssumeRole AssumeRoleWithWebIdentity CreateUser GetUser
      UpdateUser DeleteUser CreateAccessKey ListAccessKeys UpdateAccessKey DeleteAccessKey
      GetAccessKeyLastUsed ListGroupsForUser GetLoginProfile DeleteLoginProfile ListMFADevices
      ListSSHPublicKeys ListServiceSpecificCredentials ListSigningCertificates CreateGroup
      UpdateGroup DeleteGroup AddUserToGroup RemoveUserFromGroup CreateRole GetRole UpdateRole
      UpdateAssumeRolePolicy DeleteRole ListInstanceProfilesForRole CreatePolicy GetPolicy
      DeletePolicy CreatePolicyVersion GetPolicyVersion ListPolicyVersions SetDefaultPolicyVersion
      DeletePolicyVersion ListAccountAliases ListInstanceProfiles ListOpenIDConnectProviders
      ListSAMLProviders ListServerCertificates ListVirtualMFADevices PutUserPolicy GetUserPolicy
      DeleteUserPolicy ListUserPolicies AttachUserPolicy DetachUserPolicy ListAttachedUserPolicies
      PutGroupPolicy GetGroupPolicy DeleteGroupPolicy ListGroupPolicies AttachGroupPolicy
      DetachGroupPolicy ListAttachedGroupPolicies PutRolePolicy GetRolePolicy DeleteRolePolicy
      ListRolePolicies AttachRolePolicy DetachRolePolicy ListAttachedRolePolicies TagUser UntagUser
      ListUserTags TagRole UntagRole ListRoleTags TagPolicy UntagPolicy ListPolicyTags`,
  ),
};

const s3Routes = [...routes, ...controlRoutes].filter(({ run }) => run !== undefined);

test('every route has a worst case, or a reason why it needs none', () => {
  const served = [
    ...s3Routes.map(({ operation }) => `s3 ${operation}`),
    ...routeNames.map((name) => `swift ${name}`),
    ...queryActions.map((name) => `iam ${name}`),
    ...Object.values(adminOperations).map(({ name }) => `admin ${name}`),
  ];
  const tested = new Set(Object.keys(worstCases).map((name) => name.replace(/:.*/, '')));
  expect([...tested, ...Object.values(exempt).flat()].sort()).toEqual(served.sort());
});

test('a route of S3 with a limit on its entries is declared as a listing', () => {
  for (const { operation, declaration } of s3Routes) {
    if (typeof declaration !== 'object') continue;
    const limit = Object.keys(declaration.parameters).find((name) => name.startsWith('max-'));
    expect([operation, declaration.pageSize]).toEqual([operation, limit]);
  }
});
