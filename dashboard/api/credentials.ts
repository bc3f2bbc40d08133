/** The credentials of all kinds that reach the project, without their secrets. */

import type { p } from '../i18n/pages.ts';
import { accessChanges } from './buckets/permissions.ts';
import { call } from './http.ts';

export interface HeldCredential {
  readonly kind: keyof typeof p.access.kinds;
  readonly id: string;
  readonly name: string | null;
  /** Another user's ID is empty, unless an administrator asks. */
  readonly holder: { readonly kind: string; readonly id: string; readonly name: string | null };
  readonly project: string;
  readonly bucket: string | null;
  readonly object: string | null;
  readonly volume: string | null;
  readonly state: keyof typeof p.access.states;
  readonly expires_at: string | null;
  readonly last_used_at: string | null;
}

export type CredentialScope = { readonly [Name in 'bucket' | 'volume' | 'user']?: string };

export async function listCredentials(scope: CredentialScope): Promise<readonly HeldCredential[]> {
  const path = `/api/control/v1/credentials?${new URLSearchParams(scope)}`;
  return (await call<{ credentials: readonly HeldCredential[] }>(path)).credentials;
}

export async function resumeKey(access_key: string): Promise<void> {
  await call('/api/control/v1/cloud/keys/resume', { method: 'POST', body: { access_key } });
  accessChanges.value++;
}
