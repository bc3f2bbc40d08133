/** What a stored credential holds, and what an S3 access key opens. */
import { createHash } from 'node:crypto';
import { type Fact, type Facts, findFact } from '../facts/facts.ts';
import type { Sealer } from '../sealing.ts';
import type { Context, Resolver } from './context.ts';

export interface KeyPair {
  readonly accessKey: string;
  readonly secretKey: string;
}

/** What a key pair's blob holds. */
export interface StoredKeyPair extends KeyPair {
  /** The application credential that made it, and whose limits it keeps. */
  readonly applicationCredentialId: string | undefined;
}

/** An S3 key: its secret, and whose it is, in which project, with which roles. */
export interface S3Access extends Context {
  readonly secretKey: string;
}

interface Sealing {
  readonly sealer: Sealer;
}

type Sealed = Pick<Fact<'credential'>, 'id' | 'sealed_blob'>;

export const credentialIdOf = (accessKey: string) =>
  createHash('sha256').update(accessKey).digest('hex');

export const purposeOf = (id: string) => `credential ${id}`;

/** Nothing when there is no such key, or its user or project may not be used any more. */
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
  // S3 requests are not what access rules speak of: a key of a credential that has some opens nothing.
  if (context.applicationCredential?.accessRules !== undefined) return undefined;
  return { ...context, secretKey };
}

/** What a credential holds, opened. */
export const secretOf = ({ sealer }: Sealing, row: Sealed): string =>
  sealer.open(purposeOf(row.id), row.sealed_blob);

/** The pair in an EC2 credential; nothing when its blob is not one. */
export const keyPairOf = (sealing: Sealing, row: Sealed): StoredKeyPair | undefined =>
  pairIn(secretOf(sealing, row));

export function pairIn(blob: string): StoredKeyPair | undefined {
  let value: unknown;
  try {
    value = JSON.parse(blob);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
  if (typeof value !== 'object' || value === null) return undefined;
  const accessKey: unknown = Reflect.get(value, 'access');
  const secretKey: unknown = Reflect.get(value, 'secret');
  const bound: unknown = Reflect.get(value, 'app_cred_id');
  if (typeof accessKey !== 'string' || typeof secretKey !== 'string') return undefined;
  if (accessKey === '' || secretKey === '') return undefined;
  // A binding that cannot be read binds to nothing that exists, rather than to nothing at all.
  const applicationCredentialId = bound === undefined || bound === null ? undefined : String(bound);
  return { accessKey, secretKey, applicationCredentialId };
}
