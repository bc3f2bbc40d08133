/** Limits of the API port. The data plane imports this file, and no other of this module. */
import type { AdmissionBounds } from './admission.ts';

export interface PipelineBounds {
  /** A streaming connection is closed after this long without traffic. */
  readonly streamIdleMs: number;
  /** How long an unread body is drained before its connection is closed. */
  readonly drainMs: number;
}

export interface ApiBounds extends PipelineBounds, AdmissionBounds {
  readonly bodyBytesMax: number;
  readonly headerBytesMax: number;
  readonly requestTimeoutMs: number;
  readonly keepAliveMs: number;
}

export const apiBounds: ApiBounds = {
  // Keystone's limit (oslo.middleware's max_request_body_size).
  bodyBytesMax: 114_688,
  inFlightMax: 256,
  waitingMax: 2_048,
  streamsMax: 172,
  streamIdleMs: 60_000,
  drainMs: 10_000,
  connectionsMax: 2_304,
  headerBytesMax: 32_768,
  requestTimeoutMs: 30_000,
  // Longer than any client keeps an idle connection for reuse.
  keepAliveMs: 72_000,
};

export function isBelow(url: string, prefix: string): boolean {
  if (!url.startsWith(prefix)) return false;
  const next = url.charAt(prefix.length);
  return next === '' || next === '/' || next === '?';
}
