/**
 * How a service of this server asks another one: in the process, by the other's API, with the token of whoever asks. Such a request
 * needs no socket, and it takes no place at the gate: the request that makes it has one already, and would wait for those who wait for it.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { OutgoingHttpHeaders } from 'node:http';
import type { FastifyInstance } from 'fastify';
import { Failure } from '#common';
import { childKey } from './creations/child-keys.ts';

export interface NeighbourRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** With the service's prefix, and the query. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | Buffer;
}

export interface NeighbourReply {
  readonly status: number;
  readonly text: string;
  readonly bytes?: Buffer;
  readonly headers: Readonly<OutgoingHttpHeaders>;
}

export type AskNeighbour = (request: NeighbourRequest) => Promise<NeighbourReply>;

const asking = new AsyncLocalStorage<true>();

/** Whether what is being served was asked for by another request or operation of this process. */
export const isFromNeighbour = (): boolean => asking.getStore() === true;

/** For routes whose bodies do not stream. */
export function neighbourCalls(app: FastifyInstance): AskNeighbour {
  return (request) => {
    const own = 'idempotency-key' in request.headers || request.method !== 'POST';
    const key = own ? undefined : childKey(request.path, request.body);
    const headers = {
      ...request.headers,
      ...(key === undefined ? {} : { 'idempotency-key': key }),
    };
    return asking.run(true, () => inject(app, { ...request, headers }));
  };
}

/** A request that another listener of this process has taken: its client's address, and all limits that hold for clients. */
export interface ClientRequest extends NeighbourRequest {
  readonly from: string;
}

export type AskForClient = (request: ClientRequest) => Promise<NeighbourReply>;

export const clientCalls =
  (app: FastifyInstance): AskForClient =>
  (request) =>
    inject(app, request, request.from);

async function inject(
  app: FastifyInstance,
  { method, path, headers, body }: NeighbourRequest,
  from?: string,
): Promise<NeighbourReply> {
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
    // Operations that are under way when the program ends go on at its next start.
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
