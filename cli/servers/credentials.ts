/** Who `pileus server` acts as: the user of a loaded `openrc`, or the folder's administrator. */
import { Failure } from '#common/failure';
import { authOf } from '#common/volume-client/application-credentials';
import type { DataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { askPassword } from '../password-input.ts';

export interface Credentials {
  readonly identityUrl: string;
  /** The body of Keystone's login. */
  readonly auth: object;
  readonly caFile?: string | undefined;
  readonly region?: string | undefined;
}

export async function adminCredentials(folder: DataFolder): Promise<Credentials> {
  const { endpoints, admin, ca } = await call(folder, 'info');
  const credentials = await credentialsIn({
    OS_AUTH_URL: endpoints.identity,
    OS_USERNAME: admin.username,
    OS_PASSWORD: admin.password,
    OS_PROJECT_NAME: admin.project,
    OS_USER_DOMAIN_NAME: admin.domain,
    OS_PROJECT_DOMAIN_NAME: admin.domain,
    OS_CACERT: ca,
  });
  const { token } = await call(folder, 'user-admin-token');
  if (token === undefined) return credentials;
  const identity = { methods: ['token'], token: { id: token } };
  return { ...credentials, auth: { ...credentials.auth, identity } };
}

export async function credentialsIn(env: NodeJS.ProcessEnv): Promise<Credentials> {
  const required = (name: string): string => {
    if (env[name]) return env[name];
    const message = `${name} is not set. Load an openrc that sets it; clouds.yaml is not read`;
    throw new Failure('invalid', 'bad-environment', message);
  };
  const place = {
    identityUrl: required('OS_AUTH_URL').replace(/(\/v3)?\/*$/, '/v3'),
    caFile: env.OS_CACERT || undefined,
    region: env.OS_REGION_NAME || undefined,
  };
  if (env.OS_AUTH_TYPE === 'v3applicationcredential') {
    const application_credential = {
      id: required('OS_APPLICATION_CREDENTIAL_ID'),
      secret: required('OS_APPLICATION_CREDENTIAL_SECRET'),
    };
    return { ...place, auth: authOf(application_credential) };
  }
  const domainOf = (owner: string) =>
    env[`OS_${owner}_DOMAIN_NAME`]
      ? { name: env[`OS_${owner}_DOMAIN_NAME`] }
      : { id: env[`OS_${owner}_DOMAIN_ID`] || 'default' };
  const project = env.OS_PROJECT_ID
    ? { id: env.OS_PROJECT_ID }
    : { name: required('OS_PROJECT_NAME'), domain: domainOf('PROJECT') };
  const name = required('OS_USERNAME');
  const password =
    !env.OS_PASSWORD && process.stdin.isTTY
      ? await askPassword(process.stdin, process.stderr)
      : required('OS_PASSWORD');
  const user = { name, domain: domainOf('USER'), password };
  const identity = { methods: ['password'], password: { user } };
  return { ...place, auth: { identity, scope: { project } } };
}
