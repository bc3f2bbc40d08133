/** Who logs in: an access key with its secret, or a user's ID with an SSH key. */
import { hash, timingSafeEqual } from 'node:crypto';
import ssh2, { type AuthContext, type PublicKeyAuthContext } from 'ssh2';
import { accessKeyOfSshKey, digestOfSshKey } from '#common/crypto/ssh-keys';
import type { Caller } from '../s3/request/request.ts';
import { findKey, type KeySources, type ResolvedKey } from '../s3/sigv4/find-key.ts';
import { Refusal, unless } from './refusal.ts';

const digest = (secret: string) => hash('sha256', secret, 'buffer');

const findUsableKey = async (accessKey: string, keys: KeySources) =>
  await Promise.try(() => findKey(accessKey, undefined, keys)).catch(unless('denied'));

/** A public key without a signature is only the question whether the key would be accepted. */
export async function checkLogin(
  attempt: AuthContext,
  keys: KeySources,
): Promise<ResolvedKey | undefined> {
  if (attempt.method === 'password') {
    const key = await findUsableKey(attempt.username, keys);
    return key && timingSafeEqual(digest(key.secret), digest(attempt.password)) ? key : undefined;
  }
  if (attempt.method !== 'publickey') return undefined;
  const accessKey = accessKeyOfSshKey(digestOfSshKey(attempt.key.data), attempt.username);
  const key = await findUsableKey(accessKey, keys);
  return key && isSigned(attempt) ? key : undefined;
}

function isSigned({ key, blob, signature, hashAlgo }: PublicKeyAuthContext): boolean {
  const isSha1 = key.algo === 'ssh-dss' || (key.algo === 'ssh-rsa' && !hashAlgo?.match(/256|512/));
  const parsed = ssh2.utils.parseKey(key.data);
  if (isSha1 || parsed instanceof Error || parsed.type !== key.algo) return false;
  // `verify` returns an error instead of throwing it.
  return (
    signature === undefined ||
    (blob !== undefined && parsed.verify(blob, signature, hashAlgo) === true)
  );
}

/** The caller's present rights. A key with a new secret is another key. */
export async function findCaller(login: ResolvedKey, keys: KeySources): Promise<Caller> {
  const key = await findUsableKey(login.caller.accessKey, keys);
  if (key?.secret === login.secret) return key.caller;
  throw new Refusal('denied', 'The key of this session was suspended or deleted, or has expired');
}
