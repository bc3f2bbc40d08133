/**
 * In-process calls from one service to another's API, with the caller's token. They bypass
 * admission: the calling request already holds a slot, so queuing could deadlock.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { OutgoingHttpHeaders } from 'node:http';
import type { FastifyInstance } from 'fastify';
import { Failure } from '#common';
import { childKey } from './creations/child-keys.ts';

export interface InProcessRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** Includes the service's prefix and the query string. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | Buffer;
}

export interface InProcessReply {
  readonly status: number;
  readonly text: string;
  readonly bytes?: Buffer;
  readonly headers: Readonly<OutgoingHttpHeaders>;
}

export type InProcessCall = (request: InProcessRequest) => Promise<InProcessReply>;

const inProcessCall = new AsyncLocalStorage<true>();

/** Whether the current request was made by another request or operation of this process. */
export const isInProcessCall = (): boolean => inProcessCall.getStore() === true;

/** Not for streaming routes. */
export function inProcessCalls(app: FastifyInstance): InProcessCall {
  return (request) => {
    const own = 'idempotency-key' in request.headers || request.method !== 'POST';
    const key = own ? undefined : childKey(request.path, request.body);
    const headers = {
      ...request.headers,
      ...(key === undefined ? {} : { 'idempotency-key': key }),
    };
    return inProcessCall.run(true, () => inject(app, { ...request, headers }));
  };
}

/** A request from another listener of this process. All limits for clients apply to it. */
export interface ClientRequest extends InProcessRequest {
  readonly from: string;
}

export type CallForClient = (request: ClientRequest) => Promise<InProcessReply>;

export const clientCalls =
  (app: FastifyInstance): CallForClient =>
  (request) =>
    inject(app, request, request.from);

async function inject(
  app: FastifyInstance,
  { method, path, headers, body }: InProcessRequest,
  from?: string,
): Promise<InProcessReply> {
  try {
    const reply = await app.inject({
      method,
      url: path,
      headers,
      ...(body === undefined ? {} : { payload: body }),
      ...(from === undefined ? {} : { remoteAddress: from }),
    });
    return {
      status: reply.statusCode,
      text: reply.payload,
      bytes: reply.rawPayload,
      headers: reply.headers,
    };
  } catch (error) {
    // Operations that are interrupted by a shutdown resume at the next start.
    const isClosed =
      error instanceof Error && 'code' in error && error.code === 'FST_ERR_REOPENED_CLOSE_SERVER';
    if (!isClosed) throw error;
    throw new Failure(
      'closed',
      'services-closed',
      'The API services are shutting down. Retry after the restart',
      { cause: error },
    );
  }
}
