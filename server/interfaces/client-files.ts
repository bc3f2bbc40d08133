/** Writes `openrc` and `clouds.yaml` into the data folder. */
import { stringify } from 'yaml';
import type { CloudInfo } from '#core/control/calls/call-results';
import { type DataFolder, writeIfChanged } from '#membership/folder/data-folder';

const region = 'RegionOne';

/** `s3Region` is the setting `s3.region`. While that is empty, S3 accepts any region. */
export function writeClientFiles(folder: DataFolder, info: CloudInfo, s3Region = ''): void {
  writeIfChanged(folder.files, folder.path('openrc'), renderOpenrc(info, s3Region));
  writeIfChanged(folder.files, folder.path('clouds.yaml'), renderCloudsYaml(info));
}

/** `admin` may be any user. Only the operator's file names the data folder. */
export function renderOpenrc(
  info: Pick<CloudInfo, 'endpoints' | 'admin' | 's3' | 'ca'> & { readonly data?: string },
  s3Region = '',
): string {
  const { endpoints, admin, s3 } = info;
  const variables: Record<string, string> = {
    OS_AUTH_URL: endpoints.identity,
    OS_IDENTITY_API_VERSION: '3',
    // Otherwise Ironic's plugin makes `openstack project cleanup` demand its newest microversion.
    OS_BAREMETAL_API_VERSION: '1',
    OS_USERNAME: admin.username,
    // Without this variable, clients prompt for the password.
    OS_PASSWORD: admin.password,
    OS_PROJECT_NAME: admin.project,
    OS_USER_DOMAIN_NAME: admin.domain,
    OS_PROJECT_DOMAIN_NAME: admin.domain,
    OS_REGION_NAME: region,
    AWS_ACCESS_KEY_ID: s3.access_key,
    AWS_SECRET_ACCESS_KEY: s3.secret_key,
    AWS_DEFAULT_REGION: s3Region || region,
    AWS_ENDPOINT_URL: endpoints.s3,
    ...(info.data === undefined ? {} : { PILEUS_DATA: info.data }),
    ...(info.ca === undefined ? {} : { OS_CACERT: info.ca, AWS_CA_BUNDLE: info.ca }),
  };
  return Object.entries(variables)
    .map(([name, value]) => (value === '' ? `unset ${name}\n` : `export ${name}=${quote(value)}\n`))
    .join('');
}

/** Quotes any text as one shell word. */
const quote = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

export function renderCloudsYaml(info: CloudInfo): string {
  const { endpoints, admin } = info;
  const auth = {
    auth_url: endpoints.identity,
    username: admin.username,
    ...(admin.password === '' ? {} : { password: admin.password }),
    project_name: admin.project,
    user_domain_name: admin.domain,
    project_domain_name: admin.domain,
  };
  return stringify({
    clouds: {
      pileus: {
        auth,
        region_name: region,
        identity_api_version: '3',
        ...(info.ca === undefined ? {} : { cacert: info.ca }),
      },
    },
  });
}
