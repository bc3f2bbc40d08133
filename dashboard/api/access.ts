/** The user's application credentials, S3 access keys and password. */

import { dateOf } from '../i18n/index.ts';
import { Collection, type Named } from '../live/collection.ts';
import { call } from './http.ts';
import { currentSession, sessionIdOf } from './session.ts';

const user = () => `/api/identity/v3/users/${sessionIdOf('user')}`;

export interface ApplicationCredential extends Named {
  readonly project_id: string;
  readonly expires_at: string | null;
  /** Returned only on creation. */
  readonly secret?: string;
}

export interface S3Key {
  readonly id: string;
  readonly access: string;
  readonly secret: string;
  readonly tenant_id: string;
  readonly name: string | null;
  /** Null for a key of release 0.3 or earlier. */
  readonly created_at: string | null;
  readonly expires_at: string | null;
  readonly last_used_at: string | null;
  readonly is_suspended: boolean;
  readonly suspended_by?: 'holder' | 'administrator';
  readonly credential_id: string;
}

export const isExpired = ({ expires_at }: S3Key): boolean =>
  expires_at !== null && dateOf(expires_at).getTime() <= Date.now();

/** The key for client configurations: the one that stays valid longest. */
export const findUsableKey = (keys: readonly S3Key[] = []): S3Key | undefined =>
  keys.find((key) => key.expires_at === null && !key.is_suspended) ??
  keys
    .filter((key) => !isExpired(key) && !key.is_suspended)
    .sort((one, other) => String(other.expires_at).localeCompare(String(one.expires_at)))[0];

export const applicationCredentials = new Collection<ApplicationCredential>(
  async () =>
    (
      await call<{ application_credentials: readonly ApplicationCredential[] }>(
        `${user()}/application_credentials`,
      )
    ).application_credentials,
);

/** An SSH key is an access key that is named after its fingerprint. */
export const fingerprintOf = (accessKey: string): string | undefined =>
  /^ssh-[\w-]{43}\./.test(accessKey)
    ? `SHA256:${accessKey.slice(4, 47).replaceAll('-', '+').replaceAll('_', '/')}`
    : undefined;

export const s3Keys = new Collection<S3Key>(() => listKeys(false));
export const sshKeys = new Collection<S3Key>(() => listKeys(true));

async function listKeys(areSsh: boolean): Promise<S3Key[]> {
  const { credentials } = await call<{ credentials: readonly Omit<S3Key, 'id'>[] }>(
    `${user()}/credentials/OS-EC2`,
  );
  return credentials
    .filter(({ tenant_id }) => tenant_id === sessionIdOf('project'))
    .filter(({ access }) => (fingerprintOf(access) !== undefined) === areSsh)
    .map((key) => ({ id: key.access, ...key }));
}

export async function createCredential(
  name: string,
  expiry: string,
): Promise<ApplicationCredential> {
  const body = { application_credential: { name, expires_at: expiry || null } };
  const path = `${user()}/application_credentials`;
  const created = await call<{ application_credential: ApplicationCredential }>(path, {
    method: 'POST',
    body,
  });
  applicationCredentials.touch();
  return created.application_credential;
}

export async function createS3Key(name = '', expiry = '', publicKey = ''): Promise<S3Key> {
  const body = {
    tenant_id: sessionIdOf('project'),
    ...(name && { name }),
    ...(expiry && { expires_at: expiry }),
    ...(publicKey && { ssh_public_key: publicKey }),
  };
  const created = await call<{ credential: Omit<S3Key, 'id'> }>(`${user()}/credentials/OS-EC2`, {
    method: 'POST',
    body,
  });
  (publicKey ? sshKeys : s3Keys).touch();
  return { id: created.credential.access, ...created.credential };
}

export const deleteCredential = (id: string, keepalive = false): Promise<void> =>
  call(`${user()}/application_credentials/${id}`, { method: 'DELETE', keepalive });

export async function setS3KeySuspended(key: S3Key, isSuspended: boolean): Promise<void> {
  const body = { credential: { type: isSuspended ? 'ec2-suspended' : 'ec2' } };
  await call(`/api/identity/v3/credentials/${key.credential_id}`, { method: 'PATCH', body });
  (fingerprintOf(key.access) ? sshKeys : s3Keys).touch();
}

export const deleteS3Key = (id: string, keepalive = false): Promise<void> =>
  call(`${user()}/credentials/OS-EC2/${encodeURIComponent(id)}`, { method: 'DELETE', keepalive });

/** Revokes the user's tokens, and so ends the session. */
export const changePassword = (change: {
  readonly original_password: string;
  readonly password: string;
}): Promise<void> =>
  call(`${user()}/password`, { method: 'POST', body: { user: change }, mayBeRefused: true });

interface CatalogEntry {
  readonly type: string;
  readonly endpoints: readonly { readonly interface: string; readonly url: string }[];
}

export async function addressOf(type: string): Promise<string> {
  if (type === 's3' && currentSession.value) return currentSession.value.s3.endpoint;
  const { catalog } = await call<{ catalog: readonly CatalogEntry[] }>(
    '/api/identity/v3/auth/catalog',
  );
  const endpoints = catalog.find((entry) => entry.type === type)?.endpoints ?? [];
  const url = endpoints.find((one) => one.interface === 'public')?.url ?? '';
  const shared = type === 'object-store' ? currentSession.value?.sharedUrl : undefined;
  return shared === undefined ? url : shared + url.slice(url.lastIndexOf('/') + 1);
}
