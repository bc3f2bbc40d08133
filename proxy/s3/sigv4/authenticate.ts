/**
 * Authenticates Signature Version 4 in the header or a presigned query, or a Keystone token.
 *
 * 1. Parse the access key, scope, signed headers and signature.
 * 2. Check the time against the scope's date, and the clock or the presigned lifetime.
 * 3. Require `x-amz-*` headers and a replica's mark to be signed, so that none can be added.
 * 4. Look up the secret, sign the canonical request, and compare in constant time.
 */

import { hash } from 'node:crypto';
import { accountOf } from '../../authenticator.ts';
import { equalSignatures } from '../body/chunk-signature.ts';
import { planPayload } from '../body/payload.ts';
import { replicaHeader } from '../replication/incoming-replica.ts';
import { invalidRequest, S3Failure } from '../reply/s3-failure.ts';
import { withHoistedHeaders } from '../request/hoisted-headers.ts';
import type { Caller } from '../request/request.ts';
import type { RequestHead } from '../request/request-head.ts';
import { authenticateV2, authenticateV2Header } from '../sigv2/authenticate-v2.ts';
import type { Authenticated, AuthenticateOptions } from './authenticated.ts';
import { canonicalRequest } from './canonical-request.ts';
import { anonymousPayload, checkSkew, signatureDetailsOf } from './claims.ts';
import {
  type CredentialScope,
  type PresignedClaim,
  parseAuthorization,
  parsePresigned,
  type SignatureClaim,
  splitAuthorization,
} from './credential.ts';
import { findKey } from './find-key.ts';
import { amzDateOf, isoTime, parseAmzDate, parseHttpDate } from './request-time.ts';
import type { SigningKey, SigningKeys, VerifiedClaim } from './signing-key.ts';

export async function authenticate(
  head: RequestHead,
  query: ReadonlyMap<string, string>,
  options: AuthenticateOptions,
): Promise<Authenticated> {
  // An empty header counts as absent.
  const authorization = head.headers.get('authorization') || undefined;
  const presigned = query.has('X-Amz-Signature') || query.has('X-Amz-Algorithm');
  const presignedV2 = query.has('Signature') && query.has('AWSAccessKeyId');
  // Browsers and git-lfs send a site's own credentials along when they follow a link on its host.
  const isIgnored =
    options.followsMinio === true &&
    (presigned || presignedV2) &&
    !authorization?.startsWith('AWS');
  if (authorization !== undefined && !isIgnored) {
    if (presigned)
      throw new S3Failure('InvalidArgument', {
        message:
          'Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, Signature query string parameter or the Authorization header should be specified',
        details: { ArgumentName: 'Authorization', ArgumentValue: '' },
      });
    if (authorization.startsWith('AWS ')) return authenticateV2Header(head, authorization, options);
    return authenticateHeader(head, authorization, options);
  }
  if (presigned) return authenticatePresigned(head, query, options);
  if (presignedV2) return authenticateV2(head, query, options);
  const token = head.headers.get('x-auth-token');
  const caller = token ? await callerWith(token, options) : undefined;
  return { caller, payload: anonymousPayload(head), head, signature: undefined };
}

/** Authenticates a Keystone token. A token with access rules is rejected. */
async function callerWith(token: string, { authenticator }: AuthenticateOptions): Promise<Caller> {
  const identity = await authenticator.validateToken?.(token);
  if (identity?.projectId === undefined) throw new S3Failure('InvalidToken');
  return { accessKey: '', identity, account: accountOf(identity.projectId) };
}

async function authenticateHeader(
  head: RequestHead,
  authorization: string,
  options: AuthenticateOptions,
): Promise<Authenticated> {
  const { claim, proven, beginning } = readClaim(authorization, options.keys);
  const contentSha256 = head.headers.get('x-amz-content-sha256');
  if (contentSha256 === undefined && options.followsMinio !== true)
    throw invalidRequest('Missing required header for this request: x-amz-content-sha256');
  const { ms, amzDate } = headerTime(head);
  const nowMs = options.clock.nowUs() / 1000;
  checkSkew({ requestMs: ms, nowMs, clockSkewMaxS: options.clockSkewMaxS });
  if (!amzDate.startsWith(claim.credential.date))
    throw new S3Failure('AuthorizationHeaderMalformed', {
      message:
        'The authorization header is malformed; Invalid credential date. Date is not the same as X-Amz-Date.',
    });
  checkScope(claim.credential, options.region);
  checkAmzHeadersSigned(head, claim.signedHeaders);
  const token = head.headers.get('x-amz-security-token');
  const found = findKey(claim.credential.accessKey, token, options);
  const { secret, caller } = found instanceof Promise ? await found : found;
  const key = proven?.secret === secret ? proven.key : options.keys.get(claim.credential, secret);
  // Without the header, curl signs the hash of an empty body, and MinIO does not check the body.
  prove(head, { claim, amzDate, payloadHash: contentSha256 ?? hash('sha256', ''), key });
  if (proven?.key !== key && beginning !== undefined)
    options.keys.rememberProven(beginning, { claim, secret, key });
  const signing = { key, amzDate, scope: claim.scope, seed: claim.signature };
  return {
    caller,
    payload: planPayload(contentSha256 ?? 'UNSIGNED-PAYLOAD', signing),
    head,
    signature: signatureDetailsOf('AWS4-HMAC-SHA256', 'REST-HEADER', nowMs - ms),
  };
}

interface ReadClaim {
  readonly claim: SignatureClaim;
  /** The cached result of an earlier header with the same prefix. */
  readonly proven?: VerifiedClaim | undefined;
  readonly beginning?: string;
}

function readClaim(authorization: string, keys: SigningKeys): ReadClaim {
  const split = splitAuthorization(authorization);
  if (split === undefined) return { claim: parseAuthorization(authorization) };
  const { beginning, signature } = split;
  const proven = keys.findProven(beginning);
  if (proven === undefined) return { claim: parseAuthorization(authorization), beginning };
  return { claim: { ...proven.claim, signature }, proven, beginning };
}

async function authenticatePresigned(
  head: RequestHead,
  query: ReadonlyMap<string, string>,
  options: AuthenticateOptions,
): Promise<Authenticated> {
  const claim = parsePresigned(query);
  checkPresignedTime(claim, options);
  checkScope(claim.credential, options.region);
  checkAmzHeadersSigned(head, claim.signedHeaders);
  const payloadHash =
    claim.payloadHash ?? head.headers.get('x-amz-content-sha256') ?? 'UNSIGNED-PAYLOAD';
  const token = head.headers.get('x-amz-security-token') ?? query.get('X-Amz-Security-Token');
  const { secret, caller } = await findKey(claim.credential.accessKey, token, options);
  const key = options.keys.get(claim.credential, secret);
  const { amzDate } = claim;
  prove(head, { claim, amzDate, payloadHash, withoutQuery: 'X-Amz-Signature', key });
  const signing = { key, amzDate, scope: claim.scope, seed: claim.signature };
  const payload = planPayload(payloadHash, signing);
  const signedMs = parseAmzDate(amzDate) ?? 0;
  const ageMs = options.clock.nowUs() / 1000 - signedMs;
  return {
    caller,
    payload,
    head: withHoistedHeaders(head, query),
    signature: { ...signatureDetailsOf('AWS4-HMAC-SHA256', 'REST-QUERY-STRING', ageMs), signedMs },
  };
}

function headerTime(head: RequestHead): { readonly ms: number; readonly amzDate: string } {
  const amzDate = head.headers.get('x-amz-date');
  if (amzDate !== undefined) {
    const ms = parseAmzDate(amzDate);
    if (ms !== undefined) return { ms, amzDate };
  } else {
    const date = head.headers.get('date');
    const ms = date === undefined ? undefined : (parseHttpDate(date) ?? parseAmzDate(date));
    if (ms !== undefined) return { ms, amzDate: amzDateOf(ms) };
  }
  throw new S3Failure('AccessDenied', {
    message: 'AWS authentication requires a valid Date or x-amz-date header',
  });
}

function checkPresignedTime(claim: PresignedClaim, options: AuthenticateOptions): void {
  const startMs = parseAmzDate(claim.amzDate);
  if (startMs === undefined)
    throw new S3Failure('AuthorizationQueryParametersError', {
      message: "X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\"",
    });
  const { date } = claim.credential;
  if (!claim.amzDate.startsWith(date))
    throw new S3Failure('AuthorizationQueryParametersError', {
      message: `Invalid credential date "${date}". This date is not the same as X-Amz-Date: "${claim.amzDate.slice(0, 8)}".`,
    });
  const nowMs = options.clock.nowUs() / 1000;
  const endMs = startMs + claim.expiresS * 1000;
  if (startMs - nowMs > options.clockSkewMaxS * 1000)
    throw new S3Failure('AccessDenied', {
      message: 'Request is not valid yet',
      details: { 'X-Amz-Date': claim.amzDate, ServerTime: isoTime(nowMs) },
    });
  if (nowMs > endMs)
    throw new S3Failure('AccessDenied', {
      message: 'Request has expired',
      details: {
        'X-Amz-Expires': String(claim.expiresS),
        Expires: isoTime(endMs),
        ServerTime: isoTime(nowMs),
      },
    });
}

function checkScope(credential: CredentialScope, region: string): void {
  if (region === '' || credential.region === region) return;
  throw new S3Failure('AuthorizationHeaderMalformed', {
    message: `The authorization header is malformed; the region '${credential.region}' is wrong; expecting '${region}'`,
    details: { Region: region },
    headers: { 'x-amz-bucket-region': region },
  });
}

function checkAmzHeadersSigned(head: RequestHead, signedHeaders: readonly string[]): void {
  let unsigned: string[] | undefined;
  // The body's hash ends the canonical request, so its header need not be signed.
  for (const name of head.headers.keys())
    if (
      (name.startsWith('x-amz-') || name === replicaHeader) &&
      name !== 'x-amz-content-sha256' &&
      !signedHeaders.includes(name)
    ) {
      unsigned ??= [];
      unsigned.push(name);
    }
  if (unsigned !== undefined)
    throw new S3Failure('AccessDenied', {
      message: 'There were headers present in the request which were not signed',
      details: { HeadersNotSigned: unsigned.join(', ') },
    });
}

interface ToProve {
  readonly claim: SignatureClaim;
  readonly amzDate: string;
  readonly payloadHash: string;
  readonly key: SigningKey;
  readonly withoutQuery?: string;
}

function prove(head: RequestHead, { claim, amzDate, payloadHash, key, withoutQuery }: ToProve) {
  const { signedHeaders, signedText, scope } = claim;
  const canonical = canonicalRequest(head, {
    signedHeaders,
    signedText,
    payloadHash,
    withoutQuery,
  });
  const digest = hash('sha256', Buffer.from(canonical, 'latin1'));
  const stringToSign = `AWS4-HMAC-SHA256\n${amzDate}\n${scope}\n${digest}`;
  if (!equalSignatures(key.sign(stringToSign), claim.signature))
    throw new S3Failure('SignatureDoesNotMatch', {
      details: {
        AWSAccessKeyId: claim.credential.accessKey,
        StringToSign: stringToSign,
        SignatureProvided: claim.signature,
        CanonicalRequest: canonical,
      },
    });
}
