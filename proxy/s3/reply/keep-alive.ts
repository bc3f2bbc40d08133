/**
 * Keeps the connection of a slow request alive, as Amazon does: the status 200 and the XML
 * declaration are sent first, then whitespace, and finally the result or an error document.
 */

import { Buffer } from 'node:buffer';
import type { Clock, Logger } from '#common';
import type { Trace } from '../../exchange.ts';
import type { Headers, S3Reply, S3Request } from '../request/request.ts';
import { declaration } from '../xml/write.ts';
import { errorDocument, renderedError } from './render-error.ts';

/** Below the usual read timeouts of 30 and 60 s. Only an earlier response can name the version. */
const firstMs = 20_000;
const everyMs = 10_000;

/**
 * `work` yields a document. `known` are the headers that do not depend on the document. Clients
 * look for an error document only after a copy, and would mistake it for an empty result elsewhere,
 * so with `no error document` a late failure aborts the response.
 */
export async function keepingAlive(
  request: Pick<S3Request, 'head' | 'requestId' | 'hostId'> & { readonly trace?: Trace },
  { clock, log }: { readonly clock: Clock; readonly log: Logger },
  known: Headers | 'no error document',
  work: Promise<S3Reply>,
): Promise<S3Reply> {
  const ended = Promise.allSettled([work]);
  const endsWithin = (ms: number) =>
    new Promise<boolean>((resolve) => {
      const timer = clock.after(ms, () => resolve(false));
      void ended.then(() => {
        timer.cancel();
        resolve(true);
      });
    });
  if (await endsWithin(firstMs)) return await work;
  const { head, requestId, hostId, trace } = request;
  if (trace !== undefined) trace.work = ended;
  const headers = typeof known === 'object' ? known : undefined;
  const document = work.then(
    ({ body }) => String(body),
    (err: unknown) => {
      log.warn({ err, requestId }, 'a request failed after its response had started');
      if (headers === undefined) return undefined;
      return errorDocument(renderedError(err), { resource: head.path, requestId, hostId });
    },
  );
  async function* body(): AsyncIterable<Buffer> {
    yield Buffer.from(declaration);
    while (!(await endsWithin(everyMs))) yield Buffer.from(' ');
    const text = await document;
    if (text === undefined) await work;
    else yield Buffer.from(text.slice(declaration.length));
  }
  return { status: 200, headers: { 'content-type': 'application/xml', ...headers }, body: body() };
}
