/** The AWS managed policies and MinIO's built-in policies, which every account has. */
import { asMinioPolicy } from '../minio/policies.ts';

const documentOf = (...Statement: readonly object[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement });

const document = (Action: readonly string[]) =>
  documentOf({ Effect: 'Allow', Action, Resource: '*' });

const allow = (...Action: string[]) => ({ Effect: 'Allow', Action });
const onBuckets = (...actions: string[]) => ({
  ...allow(...actions),
  Resource: ['arn:aws:s3:::*'],
});

const diagnostics =
  'BandwidthMonitor ConsoleLog OBDInfo Profiling Prometheus ServerInfo ServerTrace TopLocksInfo';

const builtIn: Readonly<Record<string, string>> = {
  consoleAdmin: documentOf(allow('admin:*'), allow('kms:*'), onBuckets('s3:*')),
  diagnostics: documentOf(onBuckets(...diagnostics.split(' ').map((name) => `admin:${name}`))),
  readonly: documentOf(onBuckets('s3:GetBucketLocation', 's3:GetObject')),
  readwrite: documentOf(onBuckets('s3:*')),
  writeonly: documentOf(onBuckets('s3:PutObject')),
};

export const builtInNames: readonly string[] = Object.keys(builtIn);

const prefix = 'arn:aws:iam::aws:policy/';

export const builtInArn = (name: string): string => `${prefix}minio/${name}`;
export const administratorArn = `${prefix}AdministratorAccess`;

const ofAws: Readonly<Record<string, string>> = {
  [administratorArn]: document(['*']),
  [`${prefix}AmazonS3FullAccess`]: document(['s3:*']),
  [`${prefix}AmazonS3ReadOnlyAccess`]: document(['s3:Get*', 's3:List*']),
  [`${prefix}IAMFullAccess`]: document(['iam:*']),
  [`${prefix}IAMReadOnlyAccess`]: document(['iam:Get*', 'iam:List*']),
};

/** The managed policies that ListPolicies shows. */
export const managedArns: readonly string[] = Object.keys(ofAws);

const policies = new Map([
  ...Object.entries(ofAws),
  ...Object.entries(builtIn).map(
    ([name, text]) => [builtInArn(name), asMinioPolicy(text)] as const,
  ),
]);

export function managedPolicy(arn: string): string | undefined {
  return policies.get(arn);
}

/** The creation date of these policies. */
export const managedSinceMs = Date.UTC(2026, 0, 1);
