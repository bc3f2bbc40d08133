/** Decrypts stored credentials, and resolves S3 access keys. */

import { createHash } from 'node:crypto';
import { type Clock, parseIsoTime } from '#common';
import { type Chain, type CredentialRecord, checkChain } from '#common/credentials';
import type { AtRestCipher } from '../at-rest-cipher.ts';
import { type Fact, type Facts, findFact } from '../facts/facts.ts';
import { objectIn } from '../json-object.ts';
import type { Context, Resolver } from './context.ts';
import { queryOfParent } from './parents.ts';

export interface KeyPair {
  readonly accessKey: string;
  readonly secretKey: string;
}

export interface StoredKeyPair extends KeyPair {
  /** The application credential that created the key, whose restrictions apply to it. */
  readonly applicationCredentialId: string | undefined;
  readonly expiresAtUs: number | undefined;
}

export interface S3Access extends Context {
  readonly secretKey: string;
}

interface Sealing {
  readonly sealer: AtRestCipher;
}

type EncryptedCredential = Pick<Fact<'credential'>, 'id' | 'sealed_blob'>;

export const credentialIdOf = (accessKey: string) =>
  createHash('sha256').update(accessKey).digest('hex');

/** Only a key of the type `ec2` opens anything, also for a member of an earlier release. */
export const suspendedKeyType = 'ec2-suspended';
export const keyTypes = ['ec2', suspendedKeyType];

export const purposeOf = (id: string) => `credential ${id}`;

/** Undefined if the key is unknown, suspended or expired, or its user or project is unusable. */
export async function findS3Access(
  from: Sealing & { readonly facts: Facts; readonly clock: Clock },
  contexts: Resolver,
  accessKey: string,
): Promise<S3Access | undefined> {
  const row = await findFact(from.facts, 'credential', credentialIdOf(accessKey));
  const pair = row && keyTypes.includes(row.type) ? keyPairOf(from, row) : undefined;
  if (row?.project_id == null || pair === undefined) return undefined;
  const { holder: context } = await checkKey(from.clock, contexts, recordOfKey(row, pair));
  if (context === undefined) return undefined;
  const { secretKey, expiresAtUs } = pair;
  if (expiresAtUs === undefined) return { ...context, secretKey };
  const earlierUs = Math.min(expiresAtUs, context.expiresAtUs ?? expiresAtUs);
  return { ...context, secretKey, expiresAtUs: earlierUs };
}

export function recordOfKey(
  row: Pick<Fact<'credential'>, 'type' | 'user_id' | 'project_id'> & { readonly extra?: string },
  { applicationCredentialId, expiresAtUs }: StoredKeyPair,
): CredentialRecord {
  const bound = applicationCredentialId !== undefined && { applicationCredentialId };
  const suspendedBy = suspenderOf(row);
  return {
    parent: { userId: row.user_id, projectId: row.project_id ?? '', ...bound },
    ...(expiresAtUs !== undefined && { expiresAtMs: expiresAtUs / 1000 }),
    ...(suspendedBy && { suspendedBy }),
  };
}

/**
 * A suspension without the holder's mark, as after a merge of regions, is an administrator's
 * suspension.
 */
export function suspenderOf(row: {
  readonly type: string;
  readonly extra?: string;
}): CredentialRecord['suspendedBy'] {
  if (row.type !== suspendedKeyType) return undefined;
  return objectIn(row.extra ?? '{}')?.suspended_by === 'holder' ? 'holder' : 'administrator';
}

/** The key's `extra` with the holder's mark, or without it. */
export const withSuspender = (extra: string, by: CredentialRecord['suspendedBy']): string =>
  JSON.stringify({ ...objectIn(extra), suspended_by: by === 'holder' ? by : undefined });

export function checkKey(
  clock: Clock,
  contexts: Resolver,
  record: CredentialRecord,
): Promise<Chain<Context>> {
  return checkChain(record, {
    nowMs: clock.latestUs() / 1000,
    findHolder: async (parent) => {
      const context = await contexts.resolve(queryOfParent(parent));
      // Access rules cannot describe S3 requests, so such a credential's key grants no access.
      return context?.applicationCredential?.accessRules === undefined ? context : undefined;
    },
  });
}

export const secretOf = ({ sealer }: Sealing, row: EncryptedCredential): string =>
  sealer.open(purposeOf(row.id), row.sealed_blob);

export const keyPairOf = (sealing: Sealing, row: EncryptedCredential): StoredKeyPair | undefined =>
  pairIn(secretOf(sealing, row));

export function pairIn(blob: string): StoredKeyPair | undefined {
  const fields = objectIn(blob) ?? {};
  const { access: accessKey, secret: secretKey, app_cred_id: bound, expires_at: expiry } = fields;
  if (typeof accessKey !== 'string' || typeof secretKey !== 'string') return undefined;
  if (accessKey === '' || secretKey === '') return undefined;
  // A malformed binding or expiry must fail closed, instead of leaving the key unrestricted.
  const applicationCredentialId = bound === undefined || bound === null ? undefined : String(bound);
  const expiresAtUs = expiry == null ? undefined : (parseIsoTime(String(expiry)) ?? 0);
  return { accessKey, secretKey, applicationCredentialId, expiresAtUs };
}
