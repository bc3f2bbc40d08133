/** Subrequests: internal requests that a stage sends through the later stages. */

import { Buffer } from 'node:buffer';
import type { Caller, Grant } from '../access/caller.ts';
import type { Exchange } from '../exchange.ts';
import { SubRequestBody } from '../sub-request-body.ts';
import type { Query, SwiftPath } from './swift-path.ts';
import type { InternalRights, SwiftRequest } from './swift-request.ts';
import { titleCase } from './text.ts';

export interface SubRequest {
  readonly method: string;
  readonly path: SwiftPath;
  readonly query?: Query;
  /** Lowercase names. No header is inherited. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Buffer | AsyncIterable<Buffer>;
  readonly length?: number;
  readonly caller?: Caller;
  readonly internal?: InternalRights;
}

const noQuery: Query = new Map();

export function subRequest(request: SwiftRequest, sub: SubRequest): SwiftRequest {
  const body = new SubRequestBody(sub.body ?? Buffer.alloc(0), sub.length);
  const headers: Record<string, string> = { ...sub.headers };
  delete headers['content-length'];
  delete headers['transfer-encoding'];
  if (body.length === undefined) headers['transfer-encoding'] = 'chunked';
  else headers['content-length'] = String(body.length);
  const rawHeaders = Object.entries(headers).flatMap(([name, value]) => [titleCase(name), value]);
  const exchange: Exchange = {
    ...request.exchange,
    method: sub.method,
    headers,
    rawHeaders,
    body,
  };
  return {
    exchange,
    path: sub.path,
    query: sub.query ?? noQuery,
    caller: sub.caller ?? request.caller,
    found: {},
    ...(sub.internal === undefined ? {} : { internal: sub.internal }),
  };
}

export function headersOf({ headers }: Exchange): Record<string, string> {
  const own: Record<string, string> = {};
  for (const [name, value] of Object.entries(headers))
    if (typeof value === 'string')
      Object.defineProperty(own, name, {
        value,
        enumerable: true,
        writable: true,
        configurable: true,
      });
  return own;
}

/** Gives the caller full access to one account or container, and no other. */
export function granted(caller: Caller, grant: Grant): Caller {
  return { ...caller, grant };
}
