/** Looks up the access key of a Keystone user, an IAM user or an STS session. */
import { type AccessKey, type Authenticator, accountOf } from '../../authenticator.ts';
import { keyDigest } from '../../request-log/filter.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import type { Caller } from '../request/request.ts';

export interface AccountKeys {
  findUserKey(accessKey: string): Promise<AccessKey | undefined>;
  /** Fails `InvalidToken` or `ExpiredToken`. */
  openSession(
    accessKey: string,
    token: string,
  ): Promise<AccessKey & Required<Pick<Caller, 'session'>>>;
}

export interface KeySources {
  readonly authenticator: Pick<Authenticator, 's3Secret'> &
    Partial<Pick<Authenticator, 'validateToken'>>;
  readonly accounts?: AccountKeys;
}

export interface ResolvedKey {
  readonly secret: string;
  readonly caller: Caller;
}

/** Cached for as long as the authenticator caches the key. */
const derived = new WeakMap<AccessKey, ResolvedKey>();

export function findKey(
  accessKey: string,
  token: string | undefined,
  sources: KeySources,
): ResolvedKey | Promise<ResolvedKey> {
  if (token !== undefined) return loadKey(accessKey, token, sources);
  const known = sources.authenticator.s3Secret(accessKey);
  if (known === undefined || known instanceof Promise)
    return loadKey(accessKey, undefined, sources, known);
  let key = derived.get(known);
  if (key?.caller.accessKey !== accessKey) {
    key = { secret: known.secret, caller: callerOf(accessKey, known.identity) };
    derived.set(known, key);
  }
  return key;
}

async function loadKey(
  accessKey: string,
  token: string | undefined,
  sources: KeySources,
  pending?: ReturnType<Authenticator['s3Secret']>,
): Promise<ResolvedKey> {
  const { accounts } = sources;
  if (token !== undefined) {
    if (accounts === undefined) throw new S3Failure('InvalidToken');
    const { secret, identity, session } = await accounts.openSession(accessKey, token);
    return { secret, caller: { ...callerOf(accessKey, identity), session } };
  }
  const known = (await pending) ?? (await accounts?.findUserKey(accessKey));
  if (known === undefined)
    throw new S3Failure('InvalidAccessKeyId', { details: { AWSAccessKeyId: accessKey } });
  const { secret, identity, generatedMs } = known;
  return { secret, caller: { ...callerOf(accessKey, identity), generatedMs } };
}

/** For the request log: the access key with which a request failed to authenticate. */
export function claimedKeyOf(error: unknown): string | undefined {
  if (!(error instanceof S3Failure)) return undefined;
  const key = error.invalidKey ?? error.details.AWSAccessKeyId;
  if (key === undefined) return undefined;
  return error.s3Code === 'SignatureDoesNotMatch' ? key : keyDigest(key);
}

function callerOf(accessKey: string, identity: Caller['identity']): Caller {
  if (identity.projectId === undefined)
    throw new S3Failure('AccessDenied', {
      message:
        'The access key is not scoped to a project. Create one with `openstack ec2 credentials create`.',
    });
  return { accessKey, identity, account: accountOf(identity.projectId) };
}
