/** API coverage of S3, with the boto3 tests that call each operation. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { queryActions, s3Routes } from '../../proxy/s3/index.ts';

export interface S3Row {
  readonly operation: string;
  readonly state: string;
  /** The parts of a supported operation that are refused or differ. */
  readonly note: string;
  readonly tests: string;
}

const notes: Readonly<Record<string, string>> = {
  AbortMultipartUpload: '`x-amz-if-match-initiated-time` is refused: directory buckets only',
  CreateSession: 'directory buckets only',
  DeleteBucketAnalyticsConfiguration: 'reports that none is configured',
  DeleteBucketIntelligentTieringConfiguration: 'reports that none is configured',
  DeleteBucketMetricsConfiguration: 'reports that none is configured',
  GetBucketAccelerateConfiguration: 'reports that none is configured',
  GetBucketAnalyticsConfiguration: 'reports that none is configured',
  GetBucketIntelligentTieringConfiguration: 'reports that none is configured',
  GetBucketMetricsConfiguration: 'reports that none is configured',
  PutBucketReplication:
    'runs with the rights of the project, not of `Role`; Replication Time Control, metrics and replica modification sync answer 501',
  ListBucketAnalyticsConfigurations: 'always empty',
  ListBucketIntelligentTieringConfigurations: 'always empty',
  ListBucketMetricsConfigurations: 'always empty',
  GetObjectTorrent: 'discontinued by Amazon',
  PutBucketAcl: 'grants to email addresses are refused: 405',
  PutObjectAcl: 'grants to email addresses are refused: 405',
  PutBucketAccelerateConfiguration: '`Enabled` is refused: there are no edge locations',
  PutBucketInventoryConfiguration:
    'CSV only; into buckets of the same project; written at once and then daily or weekly',
  PutBucketLifecycleConfiguration:
    "transitions move data to the storage policy in `proxy.classPolicies`; MinIO's extra actions are refused",
  PutObjectLockConfiguration: 'event holds are refused',
  PutObjectRetention: 'event holds are refused',
  PutBucketLogging: '`TargetGrants` are refused',
  PutBucketNotification: 'targets are those of `pileus target list`; EventBridge is refused',
  PutBucketRequestPayment: '`Requester` is refused',
  PutBucketVersioning: "MinIO's excluded prefixes work; MFA delete is refused",
  PutBucketWebsite: 'served at an origin of its own',
  PutObject:
    'the storage classes are `STANDARD`, `REDUCED_REDUNDANCY`, `STANDARD_IA`, `ONEZONE_IA`, `INTELLIGENT_TIERING` and `GLACIER_IR`; `x-amz-write-offset-bytes` is refused',
  RenameObject: 'directory buckets only',
  RestoreObject: 'nothing is archived: 403 InvalidObjectState',
  SelectObjectContent: 'closed to new customers at Amazon',
};

const here = join(import.meta.dirname, '../../proxy/s3/testing/boto3');

function methodName(operation: string): string {
  return operation
    .replace(/([a-z0-9])([A-Z])/g, '$1_$2')
    .replace(/V2$/, '_v2')
    .toLowerCase();
}

function testsOf(operation: string, modules: ReadonlyMap<string, string>): string {
  const call = new RegExp(`\\b${methodName(operation)}\\b`);
  return [...modules].flatMap(([name, text]) => (call.test(text) ? [name] : [])).join(', ');
}

export function s3Rows(): readonly S3Row[] {
  const modules = new Map(
    fs
      .readdirSync(here)
      .filter((name) => name.endsWith('.py') && name !== 'harness.py')
      .sort()
      .map((name) => [name.replace('.py', ''), fs.readFileSync(join(here, name), 'utf8')]),
  );
  const served = new Map<string, boolean>();
  for (const { operation, run } of s3Routes)
    served.set(operation, served.get(operation) === true || run !== undefined);
  served.delete('QueryApi');
  return [...served]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([operation, works]) => ({
      operation,
      state: works ? 'works' : 'refused: 501 NotImplemented',
      note: notes[operation] ?? '',
      tests: works ? testsOf(operation, modules) : '',
    }));
}

export const s3Sections: readonly string[] = [
  `At the service's root (\`POST /\`), STS and IAM for the users of a project: ${[...queryActions].sort().join(' · ')}. Every other action is answered InvalidAction.`,
  '',
  'S3 Control: ListTagsForResource, TagResource and UntagResource work on buckets; its other operations return NotImplemented.',
  '',
  "MinIO's extensions: `/minio/health/live`, `ready`, `cluster` and `cluster/read` work, and so do auto-extract and `metadata=true`; [Moving from MinIO](operator/migrate.md#extensions-of-s3) lists the others. `?maintenance=true`, the metrics API and the event stream of `mc watch` return NotImplemented.",
  "MinIO's admin API, version 3: the calls of `mc admin user`, `group`, `policy`, `accesskey` and `info`, and of `mc quota`. `mc admin config` serves only the targets of notifications and of the audit log. Other calls and subsystems return NotImplemented.",
  'Not implemented: the notification events `s3:Replication:*`; STS with LDAP, client certificates or a plugin; service accounts of OpenID users.',
  '',
  'Answered NotImplemented: the parameters `PermissionsBoundary` and `PolicyArns`, and in policies the condition keys `aws:PrincipalTag`, `aws:RequestedRegion`, `aws:RequestTag`, `aws:ResourceTag`, `aws:TagKeys`, `aws:TokenIssueTime`, `s3:BucketTag`, `s3:InventoryAccessibleOptionalFields`, `s3:LocationConstraint`, `s3:ObjectCreationOperation` and `s3:TlsVersion` (except `NumericLessThan` 1.2).',
  'The last column names the modules of `proxy/s3/testing/boto3/` that call an operation; web sites, preflight requests, background work and hostile requests have `*.http.test.ts` of their own.',
];
