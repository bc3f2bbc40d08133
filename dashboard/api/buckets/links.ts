/** Share links are temporary URLs that the server issues, each for one user and one object. */

import { addressOf } from '../access.ts';
import { call } from '../http.ts';
import type { ObjectRef } from './objects.ts';
import { accessChanges } from './permissions.ts';
import { objectPath } from './requests.ts';

export async function shareLink({ bucket, key }: ObjectRef, until: Date): Promise<string> {
  const endpoint = await addressOf('object-store');
  const { link } = await call<{ link: { query: string } }>(
    `/api/control/v1/buckets/${encodeURIComponent(bucket)}/links`,
    { method: 'POST', body: { object: key, expires_at: until.toISOString() } },
  );
  accessChanges.value++;
  return `${endpoint}/${objectPath(bucket, key)}?${link.query}`;
}

/** A link's ID begins with its account. */
export async function endLink(id: string): Promise<void> {
  await call(`/api/control/v1/links/${id.slice(id.indexOf('/') + 1)}`, { method: 'DELETE' });
  accessChanges.value++;
}
