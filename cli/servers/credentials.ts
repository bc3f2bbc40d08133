/** Who `pileus server` acts as: the user of a loaded `openrc`, or the folder's administrator. */
import { Failure, isFailure } from '#common/failure';
import { authOf } from '#common/volume-client/application-credentials';
import { type DataFolder, dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { askPassword } from '../password-input.ts';

export interface Credentials {
  readonly identityUrl: string;
  /** The body of Keystone's login. */
  readonly auth: object;
  /** The body of a second login, if the password alone is refused. Undefined if there is none. */
  readonly withSecondFactor?: (isEnrolled: boolean) => Promise<object | undefined>;
  readonly caFile?: string | undefined;
  readonly region?: string | undefined;
}

export async function adminCredentials(folder: DataFolder): Promise<Credentials> {
  const { endpoints, admin, ca } = await call(folder, 'info');
  return await credentialsIn({
    PILEUS_DATA: folder.root,
    OS_AUTH_URL: endpoints.identity,
    OS_USERNAME: admin.username,
    OS_PASSWORD: admin.password,
    OS_PROJECT_NAME: admin.project,
    OS_USER_DOMAIN_NAME: admin.domain,
    OS_PROJECT_DOMAIN_NAME: admin.domain,
    OS_CACERT: ca,
  });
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
  const scope = { project };
  const identity = { methods: ['password'], password: { user } };
  const withSecondFactor = async (isEnrolled: boolean) => {
    const id = await findFolderToken(env);
    if (id !== undefined) return { identity: { methods: ['token'], token: { id } }, scope };
    if (!isEnrolled) return undefined;
    const totp = { user: { name, domain: user.domain, passcode: await passcodeOf(name, env) } };
    return { identity: { ...identity, methods: ['password', 'totp'], totp }, scope };
  };
  return { ...place, auth: { identity, scope }, withSecondFactor };
}

/** The data folder takes the place of its administrator's second factor. */
async function findFolderToken(env: NodeJS.ProcessEnv): Promise<string | undefined> {
  if (!env.PILEUS_DATA) return undefined;
  const folder = dataFolder(env.PILEUS_DATA);
  // On another machine, the openrc names a folder that is not there.
  const info = await call(folder, 'info').catch((error: unknown) => {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    return undefined;
  });
  const isOwn =
    info !== undefined &&
    env.OS_AUTH_URL === info.endpoints.identity &&
    env.OS_USERNAME === info.admin.username &&
    env.OS_USER_DOMAIN_NAME === info.admin.domain;
  return isOwn ? (await call(folder, 'user-admin-token')).token : undefined;
}

async function passcodeOf(user: string, env: NodeJS.ProcessEnv): Promise<string> {
  if (env.OS_PASSCODE) return env.OS_PASSCODE;
  if (process.stdin.isTTY) return await askPassword(process.stdin, process.stderr, 'Passcode');
  const message = `The user ${user} has a second factor. Set OS_PASSCODE, or log in with an application credential`;
  throw new Failure('denied', 'passcode-missing', message);
}
