/** The request and response types of the S3 API. */

import type { Clock } from '#common';
import type { BodySource, Container } from '#objects';
import type { Caller as AccessCaller } from '../../access/caller.ts';
import type { Ticket } from '../../admission/ticket.ts';
import type { Identity } from '../../authenticator.ts';
import type { Reply, Trace } from '../../exchange.ts';
import type { PayloadPlan } from '../body/payload.ts';
import type { Session } from '../iam/session-tokens.ts';
import type { RequestHead } from './request-head.ts';

export interface Caller {
  readonly accessKey: string;
  readonly identity: Identity;
  readonly account: string;
  /** Set for temporary keys. */
  readonly session?: Session;
  /** Nothing that the key has signed is older than this. */
  readonly generatedMs?: number | undefined;
}

export interface S3Request extends Pick<AccessCaller, 'rules' | 'accountStates'> {
  readonly head: RequestHead;
  readonly query: ReadonlyMap<string, string>;
  readonly bucket: string;
  readonly key: string;
  /** Undefined for an unsigned request. */
  readonly caller: Caller | undefined;
  readonly payload: PayloadPlan;
  /** How the request was signed; undefined for an unsigned request. */
  readonly signature: SignatureDetails | undefined;
  /** The lock in a request document, keyed by the equivalent header names. */
  readonly requestLock?: Readonly<Record<string, string>>;
  /** Tags that come in a form rather than in a header. */
  readonly requestTags?: readonly (readonly [string, string])[];
  /** The arrival time, in milliseconds since 1970. */
  readonly nowMs: number;
  readonly clock: Clock;
  readonly clientIp: string;
  readonly secure: boolean;
  /** The path prefix if one address serves several APIs; otherwise empty. */
  readonly prefix: string;
  readonly requestId: string;
  /** The response's `x-amz-id-2`. */
  readonly hostId: string;
  readonly trace: RequestTrace;
  readonly ticket: Ticket;
  /** The setting of that name. */
  readonly followsMinio?: boolean;
  /** How long a day of lifecycle rules lasts. */
  readonly dayMs: number;
  /** The raw body. Read it through `openBody` or `readDocument`. */
  readonly wire: BodySource;
}

export interface RequestTrace extends Trace {
  operation: string;
  container?: Container;
  /** For the audit log: the form of an IAM or STS request, and what an operation adds. */
  form?: Buffer;
  details?: Readonly<Record<string, string>>;
  /** Set by the admin API, whose path does not name what it changes. */
  resource?: { readonly resourceType: string; readonly resourceName: string | undefined };
  isUnchanged?: true;
}

export interface SignatureDetails {
  readonly version: 'AWS4-HMAC-SHA256' | 'AWS';
  readonly kind: 'REST-HEADER' | 'REST-QUERY-STRING' | 'POST';
  readonly ageMs: number;
  /** When a presigned URL or a form was signed, by its signer's clock. Version 2 does not say. */
  readonly signedMs?: number;
}

export type Headers = Readonly<Record<string, string>>;

export interface S3Reply extends Reply {
  readonly headers: Headers;
}
