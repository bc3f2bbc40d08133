/** The name, creation date, expiry, last use and suspension of EC2 keys. */
import { inParallel, isFailure, isoMicros } from '#common';
import type { IdentityCore } from '../../core.ts';
import { keyPairOf, suspendedKeyType, suspenderOf } from '../../rules/s3-keys.ts';
import type { CredentialRow } from '../../tables.ts';
import { parseExtra } from '../fields.ts';

/** Times are in ISO 8601. Keys of earlier releases have no creation date. */
export interface KeyDetails {
  readonly name: string | null;
  readonly created_at: string | null;
  readonly expires_at: string | null;
  readonly last_used_at: string | null;
  readonly is_suspended: boolean;
  readonly suspended_by?: 'holder' | 'administrator' | undefined;
}

const readsInFlightMax = 8;

const textOf = (value: unknown) => (typeof value === 'string' ? value : null);
const timeOf = (us: number | undefined) => (us === undefined ? null : isoMicros(us));

/** In the order of `rows`. */
export async function describeKeys(
  core: IdentityCore,
  rows: readonly CredentialRow[],
): Promise<KeyDetails[]> {
  const details: KeyDetails[] = [];
  let isStoreUp = true;
  const findLastUseMs = (accessKey: string, createdMs: number) =>
    core.s3Keys?.findLastUseMs(accessKey, createdMs).catch((error: unknown) => {
      if (!isFailure(error, 'unreachable') && !isFailure(error, 'busy')) throw error;
      // A key must be found and revoked also while the storage is down.
      core.log.warn({ err: error }, 'the last use of access keys cannot be read');
      isStoreUp = false;
      return undefined;
    });
  await inParallel([...rows.entries()], readsInFlightMax, async ([at, row]) => {
    const pair = keyPairOf(core, row);
    const extra = parseExtra(row.extra);
    const created = textOf(extra.created_at);
    const createdMs = Date.parse(created ?? '') || 0;
    const usedMs = pair && isStoreUp ? await findLastUseMs(pair.accessKey, createdMs) : undefined;
    details[at] = {
      name: textOf(extra.name),
      created_at: created,
      expires_at: timeOf(pair?.expiresAtUs),
      last_used_at: timeOf(usedMs && usedMs * 1000),
      is_suspended: row.type === suspendedKeyType,
      ...(row.type === suspendedKeyType && { suspended_by: suspenderOf(row) }),
    };
  });
  return details;
}
