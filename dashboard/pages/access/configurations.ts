/** Configuration files of the usual clients, ready to be pasted. */

import type { ApplicationCredential } from '../../api/access.ts';
import type { AccessKey } from '../../api/iam.ts';
import { quote } from '../../components/command.tsx';

/** For a shell: `openstack`, Terraform and most other clients read these variables. */
export const openrcOf = ({ id, secret }: ApplicationCredential, identity: string): string =>
  Object.entries({
    OS_AUTH_TYPE: 'v3applicationcredential',
    OS_AUTH_URL: identity,
    OS_APPLICATION_CREDENTIAL_ID: id,
    OS_APPLICATION_CREDENTIAL_SECRET: secret ?? '',
    OS_REGION_NAME: 'RegionOne',
  })
    .map(([name, value]) => `export ${name}='${value}'`)
    .join('\n');

export const cloudsYamlOf = ({ id, secret }: ApplicationCredential, identity: string): string =>
  `clouds:
  pileus:
    auth_type: v3applicationcredential
    auth:
      auth_url: ${identity}
      application_credential_id: ${id}
      application_credential_secret: ${secret ?? ''}
    region_name: RegionOne`;

interface S3Target extends AccessKey {
  readonly endpoint: string;
  readonly region: string;
  readonly bucket: string | undefined;
}

/** Client name → its configuration and a first command. */
export function s3Configurations({
  access,
  secret,
  endpoint,
  region,
  bucket,
}: S3Target): Readonly<Record<string, string>> {
  const exports = `export AWS_ACCESS_KEY_ID=${quote(access)}
export AWS_SECRET_ACCESS_KEY=${quote(secret)}
export AWS_DEFAULT_REGION=${region}`;
  return {
    aws: `${exports}
export AWS_ENDPOINT_URL=${quote(endpoint)}
aws --endpoint-url "$AWS_ENDPOINT_URL" s3 ls ${quote(`s3://${bucket ?? ''}`)}`,
    rclone: `# ~/.config/rclone/rclone.conf
[pileus]
type = s3
provider = Other
endpoint = ${endpoint}
region = ${region}
access_key_id = ${access}
secret_access_key = ${secret}
force_path_style = true${bucket ? '\nno_check_bucket = true' : ''}`,
    // restic takes the first path segment for the bucket.
    ...(new URL(endpoint).pathname === '/' && {
      restic: `${exports}
export RESTIC_REPOSITORY=${quote(`s3:${endpoint}/${bucket ?? 'backups'}/restic`)}
restic init`,
    }),
    boto3: `import boto3

s3 = boto3.client(
    "s3",
    endpoint_url="${endpoint}",
    region_name="${region}",
    aws_access_key_id=${JSON.stringify(access)},
    aws_secret_access_key=${JSON.stringify(secret)},
)
print(${bucket ? `s3.list_objects_v2(Bucket=${JSON.stringify(bucket)})` : 's3.list_buckets()'})`,
  };
}
