/** Decrypts stored credentials, and resolves S3 access keys. */
import { createHash } from 'node:crypto';
import { type Clock, parseIsoTime } from '#common';
import type { AtRestCipher } from '../at-rest-cipher.ts';
import { type Fact, type Facts, findFact } from '../facts/facts.ts';
import { objectIn } from '../json-object.ts';
import type { Context, Resolver } from './context.ts';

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
  const pair = row?.type === 'ec2' ? keyPairOf(from, row) : undefined;
  if (row?.project_id == null || pair === undefined) return undefined;
  const { applicationCredentialId, secretKey, expiresAtUs } = pair;
  if (expiresAtUs !== undefined && expiresAtUs <= from.clock.latestUs()) return undefined;
  const context = await contexts.resolve({
    userId: row.user_id,
    scope: { kind: 'project', projectId: row.project_id },
    ...(applicationCredentialId === undefined ? {} : { applicationCredentialId }),
  });
  if (context === undefined) return undefined;
  // Access rules cannot describe S3 requests, so such a credential's key grants no access.
  if (context.applicationCredential?.accessRules !== undefined) return undefined;
  if (expiresAtUs === undefined) return { ...context, secretKey };
  const earlierUs = Math.min(expiresAtUs, context.expiresAtUs ?? expiresAtUs);
  return { ...context, secretKey, expiresAtUs: earlierUs };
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
