/** Who can do what in a bucket, as the server's own decision on access has it. */

import { call, unless } from '../http.ts';
import { currentSession } from '../session.ts';

export interface AccessRow {
  readonly who: readonly { readonly kind: string; readonly name: string }[];
  readonly effect: 'allow' | 'deny';
  readonly actions: readonly string[];
  /** Empty for all objects. */
  readonly objects: readonly string[];
  readonly why: string;
}

interface AccessList {
  readonly rows: readonly AccessRow[];
  readonly is_complete: boolean;
}

/** Null for a user who may not see the list. */
export async function accessListOf(bucket: string): Promise<AccessList | null> {
  if (!currentSession.value?.may.includes('bucket_access:list')) return null;
  const path = `/api/control/v1/buckets/${encodeURIComponent(bucket)}/access`;
  const answer = await unless(403, call<{ access: AccessList }>(path, { mayBeRefused: true }));
  return answer?.access ?? null;
}
