/** What the request log says of unusual requests: why they failed, and what else they touched. */
import { Buffer } from 'node:buffer';
import { isFailure } from '#common';
import type { Refusal } from '../access/caller.ts';
import { arnOf } from '../access/decision.ts';
import { describeCaller, describeDecision } from '../access/explain/describe.ts';
import type { Ended, Exchange } from '../exchange.ts';
import { withoutSignatures } from '../s3/request/without-signatures.ts';
import type { RareFields } from './blocks.ts';

/** Clients choose most of a record, so each text is cut. No valid object name is longer. */
const textLengthMax = 1_024;

/** A link whose `?` was percent-encoded has its signature in the object's name. */
export const cut = (text: string): string =>
  withoutSignatures(text.length > textLengthMax ? text.slice(0, textLengthMax) : text);

/** The request ID that the client got. */
export const requestIdOf = ({ exchange, reply }: Ended): string | number =>
  reply.headers['x-amz-request-id'] ?? exchange.transactionId;

/** The query may hold a signature. */
export const pathOf = ({ url }: Exchange): string => cut(url.split('?', 1)[0] ?? '');

export function rareFieldsOf(ended: Ended): RareFields | undefined {
  const { trace, reply, isAborted } = ended;
  const { caller, others, deletions, isGranted } = trace;
  const isRefusal = isRefused(ended);
  // A missing object is an ordinary answer.
  const hasFailed = isRefusal || (reply.status >= 400 && reply.status !== 404);
  if (!(hasFailed || isAborted || isGranted || others || deletions || caller?.session))
    return undefined;
  return {
    ...(hasFailed && { path: pathOf(ended.exchange), reason: cut(errorOf(ended)) }),
    ...(isRefusal && (trace.refusal ? ofRefusal(trace.refusal, ended.exchange) : { refusal: {} })),
    ...(caller?.session && { session: caller.accessKey ?? '' }),
    ...(isGranted && { is_signed_link: true }),
    ...(isAborted && { is_aborted: true }),
    ...(others && {
      others: others.map(([does, bucket, key]) => [does, bucket, withoutSignatures(key)] as const),
    }),
    ...(deletions && {
      deletions: deletions.map(
        ([did, bucket, key, id]) => [did, bucket, withoutSignatures(key), id] as const,
      ),
    }),
  };
}

/** A bulk request succeeds although some of its parts are refused. */
const isRefused = ({ exchange: { method, failure }, trace, reply: { status } }: Ended): boolean =>
  status === 401 ||
  status === 403 ||
  (status === 400 && isFailure(failure, 'denied')) ||
  (trace.refusal !== undefined && method !== 'GET' && method !== 'HEAD');

function ofRefusal({ caller, action, resource, decision }: Refusal, { headers }: Exchange) {
  const isAnonymous = caller.identity === undefined && caller.grant === undefined;
  const hasBadToken = isAnonymous && (headers['x-auth-token'] ?? headers['x-storage-token']);
  const reason = cut(describeDecision(decision));
  return {
    refusal: {
      caller: cut(describeCaller(caller)),
      action,
      resource: cut(resource.bucket || resource.arn ? arnOf(resource) : resource.account),
    },
    reason: hasBadToken ? `the token is invalid or expired, and without one ${reason}` : reason,
  };
}

function errorOf({ exchange: { failure }, trace, reply: { body, status } }: Ended): string {
  if (trace.cause !== undefined) return trace.cause;
  const cause = isFailure(failure) ? `${failure.code}: ${failure.message}` : undefined;
  // The response to a failure of the server does not name its cause.
  if (status >= 500 && cause !== undefined) return cause;
  const text = typeof body === 'string' || Buffer.isBuffer(body) ? body.toString() : '';
  const shown = /<Message>([^<]*)/.exec(text)?.[1] ?? text.replace(/<[^<>]*>/g, ' ').trim();
  return shown || (cause ?? `status ${status}`);
}
