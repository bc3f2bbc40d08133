/** Checks and request details that both signature versions share. */
import { type PayloadPlan, planPayload } from '../body/payload.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import type { SignatureDetails } from '../request/request.ts';
import type { RequestHead } from '../request/request-head.ts';
import { isoTime } from './request-time.ts';

/** The body is unverified unless the request declares its hash. */
export function anonymousPayload(head: RequestHead): PayloadPlan {
  return planPayload(head.headers.get('x-amz-content-sha256') ?? 'UNSIGNED-PAYLOAD', undefined);
}

export function signatureDetailsOf(
  version: SignatureDetails['version'],
  kind: SignatureDetails['kind'],
  ageMs: number,
): SignatureDetails {
  return { version, kind, ageMs: Math.max(0, Math.floor(ageMs)) };
}

export interface Skew {
  readonly requestMs: number;
  readonly nowMs: number;
  readonly clockSkewMaxS: number;
}

export function checkSkew({ requestMs, nowMs, clockSkewMaxS }: Skew): void {
  if (Math.abs(nowMs - requestMs) <= clockSkewMaxS * 1000) return;
  throw new S3Failure('RequestTimeTooSkewed', {
    details: {
      RequestTime: isoTime(requestMs),
      ServerTime: isoTime(nowMs),
      MaxAllowedSkewMilliseconds: String(clockSkewMaxS * 1000),
    },
  });
}
