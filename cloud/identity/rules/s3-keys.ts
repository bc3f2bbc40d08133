/** Decrypts stored credentials, and resolves S3 access keys. */
import { createHash } from 'node:crypto';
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

export const purposeOf = (id: string) => `credential ${id}`;

/** Undefined if the key is unknown, or its user or project is no longer usable. */
export async function findS3Access(
  from: Sealing & { readonly facts: Facts },
  contexts: Resolver,
  accessKey: string,
): Promise<S3Access | undefined> {
  const row = await findFact(from.facts, 'credential', credentialIdOf(accessKey));
  const pair = row?.type === 'ec2' ? keyPairOf(from, row) : undefined;
  if (row?.project_id == null || pair === undefined) return undefined;
  const { applicationCredentialId, secretKey } = pair;
  const context = await contexts.resolve({
    userId: row.user_id,
    scope: { kind: 'project', projectId: row.project_id },
    ...(applicationCredentialId === undefined ? {} : { applicationCredentialId }),
  });
  if (context === undefined) return undefined;
  // Access rules cannot describe S3 requests, so such a credential's key grants no access.
  if (context.applicationCredential?.accessRules !== undefined) return undefined;
  return { ...context, secretKey };
}

export const secretOf = ({ sealer }: Sealing, row: EncryptedCredential): string =>
  sealer.open(purposeOf(row.id), row.sealed_blob);

export const keyPairOf = (sealing: Sealing, row: EncryptedCredential): StoredKeyPair | undefined =>
  pairIn(secretOf(sealing, row));

export function pairIn(blob: string): StoredKeyPair | undefined {
  const { access: accessKey, secret: secretKey, app_cred_id: bound } = objectIn(blob) ?? {};
  if (typeof accessKey !== 'string' || typeof secretKey !== 'string') return undefined;
  if (accessKey === '' || secretKey === '') return undefined;
  // A malformed binding must fail closed, instead of leaving the key unbound.
  const applicationCredentialId = bound === undefined || bound === null ? undefined : String(bound);
  return { accessKey, secretKey, applicationCredentialId };
}
