/** An S3 request for tests that need no server. */
import { Readable } from 'node:stream';
import { VirtualClock } from '#common';
import { freeTicket } from '../../admission/ticket.ts';
import type { S3Request } from '../request/request.ts';

export function requestOf(
  fields: Partial<S3Request> = {},
  headers: Readonly<Record<string, string>> = {},
  method = 'PUT',
): S3Request {
  return {
    head: { method, path: '/b/k', query: '', headers: new Map(Object.entries(headers)) },
    query: new Map(),
    bucket: 'b',
    key: 'k',
    caller: undefined,
    payload: { kind: 'unsigned' },
    signature: undefined,
    nowMs: 0,
    clock: new VirtualClock(),
    clientIp: '192.0.2.1',
    secure: false,
    prefix: '',
    requestId: 'r',
    hostId: 'h',
    trace: { operation: 'PutObject' },
    ticket: freeTicket,
    dayMs: 86_400_000,
    wire: Readable.from([]),
    ...fields,
  };
}
