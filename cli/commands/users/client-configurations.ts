/** The commands that set up the common S3 clients for a new key. */
import { shellWord } from '#common/system/environment';
import type { CloudInfo } from '#core/control/calls/call-results';

interface NewKey {
  readonly name: string;
  readonly s3: CloudInfo['s3'];
  readonly bucket: string | undefined;
}

export function renderClients({ name, s3, bucket }: NewKey, info: CloudInfo): string {
  const { endpoints, ca, s3_region: region = 'us-east-1' } = info;
  const [key, secret, endpoint] = [s3.access_key, s3.secret_key, endpoints.s3].map(shellWord);
  const place = (start: string) => shellWord(start + (bucket ?? ''));
  const remote = name.replace(/\W/g, '-').replace(/^[^a-z]/i, 's3$&');
  // restic and mc take the first segment of a path for the bucket.
  const hasPath = new URL(endpoints.s3).pathname !== '/';
  const trust = (variable: string) => (ca === undefined ? '' : ` ${variable}=${shellWord(ca)}`);
  return [
    '# AWS CLI and SDKs',
    `export AWS_ACCESS_KEY_ID=${key} AWS_SECRET_ACCESS_KEY=${secret}`,
    `export AWS_ENDPOINT_URL=${endpoint} AWS_DEFAULT_REGION=${region}${trust('AWS_CA_BUNDLE')}`,
    `aws --endpoint-url ${endpoint} s3 ls ${place('s3://')}`,
    '# rclone',
    `rclone config create ${remote} s3 provider=Other endpoint=${endpoint} region=${region} access_key_id=${key} secret_access_key=${secret}`,
    ...(hasPath ? [] : ['# mc', `mc alias set ${remote} ${endpoint} ${key} ${secret}`]),
    ...(hasPath || bucket === undefined
      ? []
      : [
          '# restic, with the variables above',
          `export RESTIC_REPOSITORY=${place(`s3:${endpoints.s3}/`)}${trust('RESTIC_CACERT')}`,
        ]),
  ].join('\n');
}
