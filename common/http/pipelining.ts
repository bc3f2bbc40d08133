/**
 * Node's HTTP server passes on each request as soon as it is parsed, and keeps only the responses
 * in order. A GET that a client pipelines behind a PUT could then read the old state, which RFC
 * 9112 §9.3.2 forbids.
 */
import type { RequestListener } from 'node:http';

/** Node keeps reading while requests wait, so a client that exceeds this is disconnected. */
export const pipelinedMax = 1_024;

const waiting = new WeakMap<object, number>();

/** Calls `listener` for a request once the response before it on its connection has been sent. */
export function inConnectionOrder(listener: RequestListener): RequestListener {
  return (request, response) => {
    // Node gives the socket to one response at a time.
    if (response.socket !== null) return listener(request, response);
    const { socket } = request;
    const count = (waiting.get(socket) ?? 0) + 1;
    waiting.set(socket, count);
    if (count > pipelinedMax) socket.destroy();
    response.once('socket', () => {
      waiting.set(socket, (waiting.get(socket) ?? 1) - 1);
      // After Node has finished handing the socket over.
      queueMicrotask(() => {
        if (!socket.destroyed) listener(request, response);
      });
    });
  };
}
